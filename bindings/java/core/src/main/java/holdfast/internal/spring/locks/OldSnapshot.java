// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.MysqlStatus;
import holdfast.internal.jdbc.Shards;
import holdfast.internal.jdbc.WriteWatch;
import holdfast.internal.locks.GrantState;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * A transaction that has read before a lock, at an isolation level that hides later commits. If it is read-only, it can
 * have no guard that would notice one. So while it lasts, nothing may be written under that lock.
 */
public record OldSnapshot(GrantState grant) implements TransactionSynchronization {
    private static final String HAS_USED_TABLE = "SELECT COUNT(*) FROM pg_locks WHERE pid = pg_backend_pid() "
            + "AND locktype = 'relation' AND relation <> 'pg_locks'::regclass";

    /** Call it right after the lock was taken. */
    static void watch(GrantState grant) {
        if (!SpringThread.canObserveEnd() || !isPossible()) return;
        if (!Sessions.mayHaveRead() && !anyConnection(OldSnapshot::hasRead)) return;
        grant.hasOldSnapshot = true;
        TransactionSynchronizationManager.registerSynchronization(new OldSnapshot(grant));
    }

    /** Tells whether the thread's transaction is on MySQL, and may have a snapshot already. */
    static boolean existsOnMysql() {
        return anyConnection(OldSnapshot::hasReadOnMysql);
    }

    /** Call it after this place has committed under the transaction's lock. Later writes may rest on older values. */
    static void forbidFurtherWrites(String place) {
        WriteWatch writes = new WriteWatch();
        String text = "rolled back, because this transaction has written after " + place + ", whose commit under the "
                + "same lock its snapshot hides; remove REQUIRES_NEW, or give this transaction READ_COMMITTED";
        SpringThread.beforeCommit(() -> {
            if (writes.hasWritten()) throw HoldfastException.of("HF_ETRANSACTION", text);
        });
    }

    /** Tells whether the isolation level of the thread's transaction hides the commits after its first read. */
    static boolean isPossible() {
        return anyConnection(OldSnapshot::hidesCommits);
    }

    private static boolean anyConnection(Predicate<Connection> test) {
        List<Connection> connections = SpringThread.connections();
        AtomicBoolean isFound = new AtomicBoolean();
        SpringThread.keepingRoutes(() -> isFound.set(connections.stream().anyMatch(test)));
        return isFound.get();
    }

    private static boolean hasRead(Connection connection) {
        if (!Database.productOf(connection).equals("PostgreSQL")) return hasReadOnMysql(connection);
        return Shards.wraps(connection) || !"0".equals(new Database(connection).send(HAS_USED_TABLE));
    }

    /** Any use of a table counts, since the server does not tell whether that has opened the snapshot. */
    private static boolean hasReadOnMysql(Connection connection) {
        return isAtMysqlsDefault(connection) && MysqlStatus.mayHaveBegun(connection);
    }

    private static boolean isAtMysqlsDefault(Connection connection) {
        return Database.productOf(connection).matches("MySQL|MariaDB")
                && Database.call(connection::getTransactionIsolation) == Connection.TRANSACTION_REPEATABLE_READ;
    }

    private static boolean hidesCommits(Connection connection) {
        return Database.call(connection::getTransactionIsolation) >= Connection.TRANSACTION_REPEATABLE_READ;
    }

    static void forbidCommit(GrantState grant) {
        String text = "rolled back, because the read-only transaction around it still sees the values from before the "
                + "lock " + grant.names + "; lock outside that transaction, or give it READ_COMMITTED";
        SpringThread.forbidCommit(HoldfastException.of("HF_ETRANSACTION", text));
    }

    @Override
    public void beforeCompletion() {
        grant.hasOldSnapshot = false;
    }
}
