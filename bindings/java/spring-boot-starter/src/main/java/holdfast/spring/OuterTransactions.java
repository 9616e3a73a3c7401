// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.internal.spring.locks.SpringLocks;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Finds and suspends the transactions around a call. Spring leaves a transaction on its thread during the callbacks
 * after its end, but never commits what is written in it then.
 */
final class OuterTransactions {
    private static final TransactionDefinition NEVER =
            new DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_NEVER);
    private static final TransactionDefinition NOT_SUPPORTED =
            new DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_NOT_SUPPORTED);

    private final List<PlatformTransactionManager> managers = new CopyOnWriteArrayList<>();

    /** It leaves out a manager without callbacks, such as Kafka's, whose open transactions would seem completed. */
    void add(AbstractPlatformTransactionManager manager) {
        boolean hasCallbacks =
                manager.getTransactionSynchronization() != AbstractPlatformTransactionManager.SYNCHRONIZATION_NEVER;
        if (hasCallbacks) managers.add(manager);
    }

    static void noteBegin(PlatformTransactionManager manager) {
        if (!TransactionSynchronizationManager.isSynchronizationActive() || progress() != null) return;
        TransactionSynchronizationManager.registerSynchronization(new Progress(manager));
    }

    /** Tells whether the thread has a transaction that is known not to have completed. */
    static boolean isOpen() {
        Progress progress = progress();
        return progress != null && !progress.isCommitted;
    }

    /** Returns the manager of a transaction that has completed and is still on the thread, or null. */
    PlatformTransactionManager findCompleted() {
        if (TransactionSynchronizationManager.isSynchronizationActive()) {
            Progress progress = progress();
            return progress != null && progress.isCommitted ? progress.manager : null;
        }
        // In afterCompletion(), only the resources remain once an earlier callback has had a transaction of its own.
        if (TransactionSynchronizationManager.getResourceMap().isEmpty()) return null;
        return managers.stream()
                .filter(OuterTransactions::hasTransaction)
                .findFirst()
                .orElse(null);
    }

    static boolean hasTransaction(PlatformTransactionManager manager) {
        try {
            manager.commit(manager.getTransaction(NEVER));
            return false;
        } catch (IllegalTransactionStateException e) {
            return true;
        }
    }

    static Object suspend(PlatformTransactionManager manager, Callable<?> work) throws Exception {
        TransactionStatus suspension = manager.getTransaction(NOT_SUPPORTED);
        try {
            return SpringLocks.whileSuspended(work);
        } finally {
            manager.commit(suspension);
        }
    }

    private static Progress progress() {
        if (!TransactionSynchronizationManager.isSynchronizationActive()) return null;
        for (TransactionSynchronization each : TransactionSynchronizationManager.getSynchronizations()) {
            if (each instanceof Progress found) return found;
        }
        return null;
    }

    /** Learns of the commit before the application's callbacks do. */
    private static final class Progress implements TransactionSynchronization, PriorityOrdered {
        final PlatformTransactionManager manager;
        boolean isCommitted;

        Progress(PlatformTransactionManager manager) {
            this.manager = manager;
        }

        @Override
        public int getOrder() {
            return HIGHEST_PRECEDENCE;
        }

        @Override
        public void afterCommit() {
            isCommitted = true;
        }
    }
}
