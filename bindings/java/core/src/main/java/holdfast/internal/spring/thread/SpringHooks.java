// SPDX-License-Identifier: MIT
package holdfast.internal.spring.thread;

import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.transaction.ConfigurableTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionSynchronizationUtils;
import org.springframework.util.ClassUtils;

/** The code that an application has hooked into the commit of Spring's current transaction. */
public final class SpringHooks {
    private static final Set<String> MANAGERS = Set.of(
            "org.springframework.jdbc.datasource.DataSourceTransactionManager",
            "org.springframework.jdbc.support.JdbcTransactionManager",
            "org.springframework.orm.jpa.JpaTransactionManager");

    private SpringHooks() {}

    /** Tells whether the manager is known to run nothing between the last beforeCompletion() and its commit. */
    public static boolean commitsPlainly(PlatformTransactionManager manager) {
        if (!MANAGERS.contains(manager.getClass().getName())) return false;
        return ((ConfigurableTransactionManager) manager)
                .getTransactionExecutionListeners().stream()
                        .allMatch(listener -> listener.getClass().getName().startsWith("holdfast.spring."));
    }

    /** Tells whether the application has registered a beforeCompletion() of its own. */
    public static boolean hasBeforeCompletion() {
        return TransactionSynchronizationManager.getSynchronizations().stream()
                .map(callback -> ClassUtils.getMethod(callback.getClass(), "beforeCompletion"))
                .anyMatch(method -> !isOfLibrary(method.getDeclaringClass()));
    }

    private static boolean isOfLibrary(Class<?> type) {
        return Stream.of("org.springframework.", "org.mybatis.", "holdfast.").anyMatch(type.getName()::startsWith);
    }

    /** Tells all callbacks of this outcome, and removes them, because Spring is about to tell them of a commit. */
    public static void completeAs(int outcome) {
        List<TransactionSynchronization> callbacks = TransactionSynchronizationManager.getSynchronizations();
        TransactionSynchronizationManager.clearSynchronization();
        TransactionSynchronizationUtils.invokeAfterCompletion(callbacks, outcome);
        TransactionSynchronizationManager.initSynchronization();
    }
}
