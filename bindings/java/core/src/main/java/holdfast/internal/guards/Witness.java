// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.SqlErrors;
import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;

/**
 * Lets the server tell what has become of a transaction after its close.
 *
 * @param id the transaction's number on PostgreSQL, or the nonce of the row that holdfast_end has left on MySQL
 * @param catalog the database of that row, or null on PostgreSQL
 */
record Witness(String id, String catalog) {
    /** Fails unless this transaction of PostgreSQL is still open on the connection, and has not failed. */
    void requireCurrent(Database database) {
        if (!id.equals(database.send("SELECT txid_current() AS v"))) throw notCommitted();
    }

    /** Fails with HF_ETRANSACTION if the transaction has not committed, and with HF_EINDOUBT if that is unknown. */
    void requireCommitted(Connection own, DataSource dataSource) {
        boolean isCommitted;
        // Hibernate may have given the connection back to its pool.
        try (Connection other = own.isClosed() ? dataSource.getConnection() : null) {
            isCommitted = askInTransaction(other == null ? own : other);
        } catch (SQLException | RuntimeException e) {
            throw SqlErrors.inDoubt(e);
        }
        if (!isCommitted) throw notCommitted();
    }

    /** Outside a transaction, a proxy might send the question to a replica. */
    private boolean askInTransaction(Connection connection) throws SQLException {
        boolean wasAutoCommit = connection.getAutoCommit();
        if (wasAutoCommit) connection.setAutoCommit(false);
        try {
            Database database = new Database(connection);
            return database.isMysql ? askMysql(database) : askPostgresql(database);
        } finally {
            connection.rollback();
            if (wasAutoCommit) connection.setAutoCommit(true);
        }
    }

    private boolean askMysql(Database database) {
        try {
            database.inCatalog(catalog, () -> database.send("CALL holdfast_confirm('" + id + "')"));
            return true;
        } catch (HoldfastException e) {
            if (SqlErrors.isRefusal(e, "LK013")) return false;
            throw e;
        }
    }

    /** A replica may lag, so only its yes counts. FOR UPDATE locks nothing, but tells a proxy to choose the primary. */
    private boolean askPostgresql(Database database) {
        String place = "CASE WHEN pg_is_in_recovery() THEN ' on a replica' END";
        String status = database.send("SELECT concat(txid_status(" + id + "), " + place + ") AS v FOR UPDATE");
        return switch (String.valueOf(status)) {
            case "committed", "committed on a replica" -> true;
            case "aborted", "in progress" -> false;
            default -> throw Scope.unknown(status);
        };
    }

    private static HoldfastException notCommitted() {
        String text = "a callback or a wrapper of the connection has ended the transaction, or hidden its failure, "
                + "just before the commit; send each statement in the work, and do not catch its error";
        return HoldfastException.of("HF_ETRANSACTION", text);
    }
}
