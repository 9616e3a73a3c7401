// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.MysqlStatus;
import holdfast.internal.jdbc.WriteWatch;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.function.Predicate;

/** Tells whether the thread's transaction sees only the data of its first read. */
final class OldSnapshot {
    private OldSnapshot() {}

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
        return anyConnection(Database::hidesCommits);
    }

    private static boolean anyConnection(Predicate<Connection> test) {
        return SpringThread.ask(() -> SpringThread.connections().stream().anyMatch(test));
    }

    /** Any use of a table counts, since the server does not tell whether that has opened the snapshot. */
    private static boolean hasReadOnMysql(Connection connection) {
        return isAtMysqlsDefault(connection) && MysqlStatus.mayHaveBegun(connection);
    }

    private static boolean isAtMysqlsDefault(Connection connection) {
        return Database.productOf(connection).matches("MySQL|MariaDB")
                && Database.call(connection::getTransactionIsolation) == Connection.TRANSACTION_REPEATABLE_READ;
    }
}
