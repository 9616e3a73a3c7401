// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Store;
import java.lang.annotation.Annotation;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.util.ReflectionUtils;

/** Tells from the classes of an application's beans, before they are created, whether it can do without a store. */
final class StoreDemand {
    private static final Set<String> USERS = Set.of(
            Store.class.getName(),
            "net.javacrumbs.shedlock.core.LockProvider",
            "net.javacrumbs.shedlock.spring.annotation.SchedulerLock",
            "org.springframework.integration.support.locks.LockRegistry");

    private boolean needsStore;

    private StoreDemand() {}

    /** A use of the store that the classes do not show still works, because it opens the store then. */
    static boolean isAbsent(ListableBeanFactory beans) {
        StoreDemand demand = new StoreDemand();
        for (String name : beans.getBeanDefinitionNames()) {
            try {
                Class<?> type = beans.getType(name, false);
                if (type != null && !isOfFramework(type)) demand.inspect(type);
            } catch (RuntimeException | LinkageError e) {
                // Spring reports a class that it cannot read, if that bean is ever created.
            }
        }
        return !demand.needsStore;
    }

    private static boolean isOfFramework(Class<?> type) {
        return Stream.of("org.springframework.", "holdfast.", "java.").anyMatch(type.getName()::startsWith);
    }

    private void inspect(Class<?> type) {
        for (Method method : Methods.annotatedIn(type)) {
            if (!Methods.hasTransactionLock(method) || isJob(method)) needsStore = true;
        }
        ReflectionUtils.doWithFields(type, field -> noteDependency(field.getType()));
        ReflectionUtils.doWithMethods(type, method -> {
            List.of(method.getParameterTypes()).forEach(this::noteDependency);
            for (Annotation each : method.getAnnotations()) noteDependency(each.annotationType());
        });
    }

    private void noteDependency(Class<?> type) {
        if (USERS.contains(type.getName())) needsStore = true;
    }

    private static boolean isJob(Method method) {
        Once once = AnnotatedElementUtils.findMergedAnnotation(method, Once.class);
        if (once == null) return false;
        return !once.every().isEmpty() || (once.keep().isEmpty() && Methods.has(method, Scheduled.class.getName()));
    }
}
