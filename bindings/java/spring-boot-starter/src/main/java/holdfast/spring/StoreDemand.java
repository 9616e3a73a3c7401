// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Store;
import java.lang.reflect.Method;
import java.util.List;
import java.util.stream.Stream;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.util.ReflectionUtils;

/** Tells from the classes of an application's beans, before they are created, whether it can do without a store. */
final class StoreDemand {
    private boolean hasTransactionLock;
    private boolean needsStore;

    private StoreDemand() {}

    /** A use of the store that the classes do not show still works, because it opens the store then. */
    static boolean hasOnlyTransactionLocks(ListableBeanFactory beans) {
        StoreDemand demand = new StoreDemand();
        for (String name : beans.getBeanDefinitionNames()) {
            try {
                Class<?> type = beans.getType(name, false);
                if (type != null && !isOfFramework(type)) demand.inspect(type);
            } catch (RuntimeException | LinkageError e) {
                // Spring reports a class that it cannot read, if that bean is ever created.
            }
        }
        return demand.hasTransactionLock && !demand.needsStore;
    }

    private static boolean isOfFramework(Class<?> type) {
        return Stream.of("org.springframework.", "holdfast.", "java.").anyMatch(type.getName()::startsWith);
    }

    private void inspect(Class<?> type) {
        for (Method method : Methods.annotatedIn(type)) {
            if (Methods.hasTransactionLock(method)) hasTransactionLock = true;
            if (!Methods.hasTransactionLock(method) || isJob(method)) needsStore = true;
        }
        ReflectionUtils.doWithFields(type, field -> noteDependency(field.getType()));
        ReflectionUtils.doWithMethods(
                type, method -> List.of(method.getParameterTypes()).forEach(this::noteDependency));
    }

    private void noteDependency(Class<?> type) {
        if (type == TransactionLocker.class) hasTransactionLock = true;
        if (type == Store.class) needsStore = true;
    }

    private static boolean isJob(Method method) {
        Once once = AnnotatedElementUtils.findMergedAnnotation(method, Once.class);
        if (once == null) return false;
        return !once.every().isEmpty() || (once.keep().isEmpty() && Methods.has(method, Scheduled.class.getName()));
    }
}
