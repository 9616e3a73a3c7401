// SPDX-License-Identifier: MIT
package holdfast.internal.spring.thread;

import java.util.function.Consumer;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;

/**
 * A callback that must hear of savepoints. Spring reports them since 6.2. With Spring 6.1, the starter reports those of
 * NESTED transactions through this interface.
 */
public interface SpringSavepoints extends TransactionSynchronization {
    /** Whether Spring itself calls the two methods below. */
    boolean ARE_REPORTED = ClassUtils.hasMethod(TransactionSynchronization.class, "savepointRollback", Object.class);

    @Override
    default void savepoint(Object savepoint) {}

    @Override
    void savepointRollback(Object savepoint);

    /** Tells each such callback of the thread's transaction, unless Spring does so. */
    static void report(Consumer<SpringSavepoints> event) {
        if (ARE_REPORTED || !TransactionSynchronizationManager.isSynchronizationActive()) return;
        for (TransactionSynchronization callback : TransactionSynchronizationManager.getSynchronizations()) {
            if (callback instanceof SpringSavepoints own) event.accept(own);
        }
    }
}
