// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;

/**
 * Tells whether the work of {@link Store#once} has written in the transaction around it. Then its mark must wait for
 * the commit. Other work, such as a payment through a gateway, is marked at once, or a rollback would repeat it.
 */
final class WriteWatch {
    private static final long UNKNOWN = -1;
    private static final String POSTGRESQL_ROWS = "SELECT 'rows', sum(n_tup_ins + n_tup_upd + n_tup_del) "
            + "FROM pg_stat_xact_all_tables "
            + "HAVING (SELECT setting FROM pg_settings WHERE name = 'track_counts') = 'on'";
    private static final String MYSQL_STATEMENTS =
            "SHOW SESSION STATUS WHERE Variable_name REGEXP '^Com_(insert|update|delete|replace|load)'";

    /** Null outside a transaction. */
    final OpenTransaction transaction = OpenTransaction.current();
    private final long before = transaction == null ? 0 : count();

    /** It is also true if the database cannot tell: once may repeat a work, but must not mark one that is undone. */
    boolean hasWritten() {
        if (transaction == null) return false;
        return before == UNKNOWN || transaction.hasUnsentWrites() || count() != before;
    }

    private long count() {
        if (transaction.connections().isEmpty()) return UNKNOWN;
        try {
            return transaction.connections().stream().mapToLong(WriteWatch::count).sum();
        } catch (HoldfastException e) {
            return UNKNOWN;
        }
    }

    /** The savepoint keeps a refusal from failing the application's transaction. */
    private static long count(Connection connection) {
        Database database = new Database(connection);
        Savepoint savepoint = new Savepoint(database);
        try {
            Long count = database.query(database.isMysql ? MYSQL_STATEMENTS : POSTGRESQL_ROWS, WriteWatch::sum);
            if (count == null) throw HoldfastException.of("HF_EUNSUPPORTED", "this database counts no writes");
            savepoint.release();
            return count;
        } catch (HoldfastException e) {
            savepoint.undo(e);
            throw e;
        }
    }

    private static long sum(ResultSet rows) throws SQLException {
        long sum = 0;
        do {
            sum += rows.getLong(2);
        } while (rows.next());
        return sum;
    }
}
