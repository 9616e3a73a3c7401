// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.annotation.Annotation;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Finds a bean that needs a store, from the beans' classes and before they are created. */
final class StoreDemand {
    /** The types that lead to the store, unless the application has replaced the starter's bean of that name. */
    private static final Map<String, String> USERS = Map.of(
            "holdfast.Store", "holdfastStore",
            "net.javacrumbs.shedlock.core.LockProvider", "holdfastLockProvider",
            "net.javacrumbs.shedlock.spring.annotation.SchedulerLock", "holdfastLockProvider",
            "org.springframework.integration.support.locks.LockRegistry", "holdfastLockRegistry");

    private StoreDemand() {}

    /** Returns null if there is none. {@link Runners} has the last word on each annotated method. */
    static Class<?> findUser(ListableBeanFactory beans) {
        for (String name : beans.getBeanDefinitionNames()) {
            try {
                Class<?> type = beans.getType(name, false);
                if (type != null && !isOfFramework(type) && needsStore(type, beans))
                    return ClassUtils.getUserClass(type);
            } catch (RuntimeException | LinkageError e) {
                // Spring reports a class that it cannot read, if that bean is ever created.
            }
        }
        return null;
    }

    private static boolean isOfFramework(Class<?> type) {
        return Stream.of("org.springframework.", "holdfast.", "java.").anyMatch(type.getName()::startsWith);
    }

    private static boolean needsStore(Class<?> type, ListableBeanFactory beans) {
        List<Class<?>> used = new ArrayList<>();
        ReflectionUtils.doWithFields(type, field -> used.add(field.getType()));
        ReflectionUtils.doWithMethods(type, method -> {
            used.addAll(List.of(method.getParameterTypes()));
            for (Annotation each : method.getAnnotations()) used.add(each.annotationType());
        });
        return Methods.annotatedIn(type).stream().anyMatch(each -> Methods.has(each, Locked.class.getName()))
                || used.stream()
                        .map(each -> USERS.get(each.getName()))
                        .anyMatch(bean -> bean != null && beans.containsBeanDefinition(bean));
    }
}
