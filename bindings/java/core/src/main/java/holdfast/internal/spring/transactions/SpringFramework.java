// SPDX-License-Identifier: MIT
package holdfast.internal.spring.transactions;

import holdfast.HoldfastException;
import holdfast.internal.base.Libraries;
import holdfast.internal.guards.LockedRows;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.spring.locks.InnerTransaction;
import holdfast.internal.spring.locks.JoinedLocks;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.sessions.SessionsReload;
import holdfast.internal.spring.thread.Routers;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.thread.SpringSeata;
import holdfast.internal.spring.thread.SpringThread;
import holdfast.internal.values.Refresh;
import java.sql.Connection;
import java.util.Collection;
import javax.sql.DataSource;

/** Answers the general classes in a program that has spring-tx. It asks the other libraries that the program has. */
public final class SpringFramework implements Framework {
    @Override
    public Managed transaction() {
        return SpringThread.canObserveEnd() ? new CurrentTransaction() : null;
    }

    @Override
    public Managed transactionOf(Connection connection) {
        return SpringThread.commits(connection) ? new CurrentTransaction() : null;
    }

    @Override
    public Connection follow(Connection connection) {
        LockedRows rows = Libraries.HAS_SPRING_JDBC ? SpringRows.of(connection) : null;
        return rows == null ? null : rows.database.connection;
    }

    @Override
    public void afterGuard(Connection connection, Collection<String> stamps) {
        InnerTransaction.afterGuard(connection, stamps);
    }

    @Override
    public void noteRefusedLocks(Connection connection, Collection<String> names) {
        if (SpringThread.canObserveEnd()) JoinedLocks.current().noteRefusedLocks(connection, names);
    }

    @Override
    public void requireNoTransaction(String call) {
        if (!SpringThread.hasTransaction()) return;
        String text = call + " cannot run inside a transaction of Spring, or in its afterCommit(); "
                + "call it outside @Transactional, or use SpringGuards";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }

    @Override
    public void beforeOnce(String key) {
        SpringSeata.checkMark(key);
    }

    @Override
    public Reload reload(Refresh refresh) {
        return SpringThread.hasTransaction() ? new SessionsReload(refresh) : Reload.NONE;
    }

    @Override
    public boolean occupiesConnection() {
        return Libraries.HAS_SPRING_JDBC && (SpringConnections.isAnyBound() || Sessions.occupyConnection());
    }

    @Override
    public DataSource targetOf(DataSource source) {
        return Libraries.HAS_SPRING_JDBC ? Routers.currentTarget(source) : source;
    }

    @Override
    public DataSource poolOf(DataSource source) {
        return Libraries.HAS_SPRING_JDBC ? Routers.currentPool(source) : source;
    }

    @Override
    public String adviceWithoutGuards() {
        return "; where guards are impossible, the starter's holdfast.guards.enabled=false "
                + "lets @Locked work without them";
    }
}
