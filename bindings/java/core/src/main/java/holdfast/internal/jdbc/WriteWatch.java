// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import holdfast.HoldfastException;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.List;

/**
 * Tells whether a step has written in the transaction around it. A lock or a store's mark for other work, such as a
 * payment through a gateway, need not follow that transaction.
 */
public final class WriteWatch {
    private static final long UNKNOWN = -1;
    private static final String POSTGRESQL_ROWS =
            "SELECT 'rows', sum(n_tup_ins + n_tup_upd + n_tup_del) FROM pg_stat_xact_all_tables";
    private static final String MYSQL_STATEMENTS =
            "SHOW SESSION STATUS WHERE Variable_name REGEXP '^Com_(insert|update|delete|replace|load)'";

    /** Null outside a transaction. */
    public final OpenTransaction transaction;

    private final Writes before;

    /** The count of a connection is UNKNOWN on another database, and in a transaction that has failed. */
    private record Writes(List<Long> counts, List<Object> unsent) {}

    public WriteWatch() {
        this(OpenTransaction.current());
    }

    public WriteWatch(OpenTransaction transaction) {
        this.transaction = transaction;
        before = writes();
    }

    public boolean hasWritten() {
        return transaction != null && !writes().equals(before);
    }

    private Writes writes() {
        if (transaction == null) return null;
        List<Long> counts = transaction.connections().stream()
                .map(WriteWatch::countOrUnknown)
                .toList();
        return new Writes(counts, transaction.unsentWrites());
    }

    private static long countOrUnknown(Connection connection) {
        try {
            return count(new Database(connection));
        } catch (HoldfastException e) {
            return UNKNOWN;
        }
    }

    /** On PostgreSQL, a savepoint keeps a refusal from failing the application's transaction. */
    private static long count(Database database) {
        if (database.isMysql) return sumOf(database, MYSQL_STATEMENTS);
        Savepoint savepoint = new Savepoint(database);
        try {
            long count = sumOf(database, POSTGRESQL_ROWS);
            savepoint.release();
            return count;
        } catch (HoldfastException e) {
            savepoint.undo(e);
            throw e;
        }
    }

    private static long sumOf(Database database, String query) {
        Long sum = database.query(query, WriteWatch::sum);
        return sum == null ? UNKNOWN : sum;
    }

    private static long sum(ResultSet rows) throws SQLException {
        long sum = 0;
        do {
            sum += rows.getLong(2);
        } while (rows.next());
        return sum;
    }
}
