// SPDX-License-Identifier: MIT
package holdfast.internal.transactions;

import holdfast.HoldfastException;
import holdfast.internal.guards.LockedRows;
import holdfast.internal.guards.OwnedScope;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.OpenTransaction;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.jdbc.SqlErrors;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Set;
import javax.sql.DataSource;

/** A transaction of {@code JdbcTransactions}. It owns its connection. */
public final class JdbcTransaction extends OwnedTransaction implements OpenTransaction {

    /** A data source may give one connection to several threads, whose transactions would end each other. */
    private static final Set<Connection> IN_USE =
            Collections.synchronizedSet(Collections.newSetFromMap(new IdentityHashMap<>()));

    private final Connection connection;
    private RuntimeException refusal;
    private LockedRows rows;
    private boolean wasAutoCommit;
    private Integer formerIsolation;
    private boolean isCommitted;

    public JdbcTransaction(Locks locks, Connection connection) {
        super(locks);
        this.connection = connection;
    }

    /** The isolation level may be null. A failure rolls nothing back, because an open transaction is not ours. */
    public void begin(Integer isolation) {
        if (!IN_USE.add(connection)) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION", "another thread has a transaction on this connection; use a pool");
        }
        try {
            Database.perform(() -> configure(isolation));
        } catch (RuntimeException e) {
            end();
            throw e;
        }
    }

    private void configure(Integer isolation) throws SQLException {
        if (isolation != null) {
            formerIsolation = connection.getTransactionIsolation();
            connection.setTransactionIsolation(isolation);
        }
        wasAutoCommit = connection.getAutoCommit();
        if (wasAutoCommit) connection.setAutoCommit(false);
    }

    @Override
    public Connection connection() {
        return connection;
    }

    @Override
    public LockedRows rows(DataSource dataSource) {
        if (rows == null) rows = new LockedRows(connection, dataSource);
        return rows;
    }

    @Override
    public void prepare(Reload reload) {
        OF_JDBC.set(this);
    }

    @Override
    public void commit(OwnedScope scope, byte[] stored) {
        if (refusal != null) throw refusal;
        if (scope != null) scope.close(stored, true);
        else if (rows != null) rows.requireProof();
        try {
            connection.commit();
        } catch (SQLException e) {
            if (SqlErrors.conflictOf(e) != null) throw SqlErrors.translate(e);
            if (!SqlErrors.isCertainRefusal(e)) throw SqlErrors.inDoubt(e);
            throw HoldfastException.of("HF_EREFUSED", "the commit has failed: " + SqlErrors.firstLine(e), e);
        }
        beginRelease();
        if (scope != null) scope.confirm();
        isCommitted = true;
        end();
    }

    @Override
    public boolean isCommitted() {
        return isCommitted;
    }

    @Override
    public void rollBack(Throwable reason) {
        try {
            if (!isCommitted) rollBackAndEnd();
        } catch (SQLException e) {
            reason.addSuppressed(e);
        }
    }

    @Override
    public void cancel() {
        quietly(this::rollBackAndEnd);
    }

    /** After a failed rollback the connection is aborted, because a return to autocommit would commit the work. */
    private void rollBackAndEnd() throws SQLException {
        try {
            if (!connection.getAutoCommit()) connection.rollback();
        } catch (SQLException e) {
            wasAutoCommit = false;
            quietly(() -> connection.abort(Runnable::run));
            throw e;
        } finally {
            end();
        }
    }

    private void end() {
        OF_JDBC.remove();
        if (rows != null) rows.end();
        if (wasAutoCommit) quietly(() -> connection.setAutoCommit(true));
        if (formerIsolation != null) quietly(() -> connection.setTransactionIsolation(formerIsolation));
        IN_USE.remove(connection);
        quietly(connection::close);
    }

    private static void quietly(Database.Action action) {
        try {
            action.run();
        } catch (SQLException e) {
            // The outcome of the transaction is settled, and the pool drops a broken connection.
        }
    }

    @Override
    public List<Connection> connections() {
        return List.of(connection);
    }

    @Override
    public List<Object> unsentWrites() {
        return List.of();
    }

    @Override
    public void failCommit(RuntimeException reason) {
        refusal = reason;
    }
}
