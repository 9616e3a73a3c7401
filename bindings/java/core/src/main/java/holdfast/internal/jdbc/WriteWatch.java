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
    public static final long UNKNOWN = -1;
    private static final String POSTGRESQL_ROWS =
            "SELECT sum(n_tup_ins + n_tup_upd + n_tup_del) FROM pg_stat_xact_all_tables WHERE ";
    private static final String IS_COUNTING = "current_setting('track_counts')::boolean";
    /** Druid's wall filter refuses that function. This form is slower, because it lists all settings. */
    private static final String IS_COUNTING_FOR_DRUID =
            "(SELECT setting FROM pg_settings WHERE name = 'track_counts') = 'on'";

    private static final String MYSQL_STATEMENTS =
            "SHOW SESSION STATUS WHERE Variable_name REGEXP '^Com_(insert|update|delete|replace|load)'";

    /** Null outside a transaction. */
    public final OpenTransaction transaction;

    private final Writes before;

    private record Writes(List<Long> counts, List<Object> unsent) {}

    public WriteWatch() {
        this(OpenTransaction.current());
    }

    public WriteWatch(OpenTransaction transaction) {
        this.transaction = transaction;
        before = writes();
    }

    /** Tells whether the writes could be counted at the start. It ignores other kinds of databases. */
    public boolean canTell() {
        return transaction == null || !before.counts.contains(UNKNOWN);
    }

    /** In doubt, the step has written. */
    public boolean hasWritten() {
        return transaction != null && !(canTell() && writes().equals(before));
    }

    private Writes writes() {
        if (transaction == null) return null;
        List<Long> counts = transaction.connections().stream()
                .map(WriteWatch::countIfSupported)
                .toList();
        return new Writes(counts, transaction.unsentWrites());
    }

    private static long countIfSupported(Connection connection) {
        try {
            return Database.canHaveGuards(connection) ? count(connection) : 0;
        } catch (HoldfastException e) {
            return UNKNOWN;
        }
    }

    /**
     * Returns a number that changes with each write. It is UNKNOWN on another database, and after a failure. While one
     * result is streamed, the connection can send nothing, so the number stands for that result.
     */
    public static long count(Connection connection) {
        try {
            Database database = new Database(connection);
            Object sum = database.isMysql
                    ? database.query(MYSQL_STATEMENTS, WriteWatch::sum)
                    : database.ask(POSTGRESQL_ROWS + (database.isBehindDruid() ? IS_COUNTING_FOR_DRUID : IS_COUNTING));
            return sum == null ? UNKNOWN : Long.parseLong(sum.toString());
        } catch (HoldfastException e) {
            return SqlErrors.openStreamOf(e) instanceof Long stream ? UNKNOWN - 1 - stream : UNKNOWN;
        }
    }

    /** Tells whether the connection's transaction may have written or locked a row. It opens no snapshot. */
    public static boolean mayHoldRows(Connection connection) {
        try {
            Database database = new Database(connection);
            if (database.isMysql) return MysqlStatus.mayHaveBegun(connection);
            if (Shards.wraps(connection)) return true;
            if (database.isIdle()) return false;
            return Database.hidesCommits(connection) || database.ask("SELECT txid_current_if_assigned()") != null;
        } catch (HoldfastException e) {
            return true;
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
