// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * A read-only transaction that has read before a lock, at an isolation level that hides later commits. It can have no
 * guard that would notice one. So while it lasts, nothing may be written under that lock.
 */
record OldSnapshot(Grant grant) implements TransactionSynchronization {
    /** Call it right after the lock was taken. */
    static void watch(Grant grant) {
        if (!SpringThread.canObserveEnd() || !Sessions.mayHaveRead() || !isPossible()) return;
        grant.hasOldSnapshot = true;
        TransactionSynchronizationManager.registerSynchronization(new OldSnapshot(grant));
    }

    /** Tells whether the isolation level of the thread's transaction hides the commits after its first read. */
    static boolean isPossible() {
        List<Connection> connections = SpringThread.current().connections();
        AtomicBoolean hides = new AtomicBoolean();
        SpringThread.keepingRoutes(() -> hides.set(connections.stream().anyMatch(OldSnapshot::hidesCommits)));
        return hides.get();
    }

    private static boolean hidesCommits(Connection connection) {
        return Database.call(connection::getTransactionIsolation) >= Connection.TRANSACTION_REPEATABLE_READ;
    }

    static void forbidCommit(Grant grant) {
        String text = "rolled back, because the read-only transaction around it still sees the values from before the "
                + "lock " + grant.names + "; lock outside that transaction, or give it READ_COMMITTED";
        SpringThread.forbidCommit(HoldfastException.of("HF_ETRANSACTION", text));
    }

    @Override
    public void beforeCompletion() {
        grant.hasOldSnapshot = false;
    }
}
