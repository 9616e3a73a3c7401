// SPDX-License-Identifier: MIT
package holdfast.internal.spring.thread;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Wrappers;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.List;
import javax.sql.DataSource;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.ConnectionProxy;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The connections of Spring's transaction on the calling thread. This class needs spring-jdbc. */
public final class SpringConnections {
    private SpringConnections() {}

    /** Returns the connection that the transaction has on this data source, or null if it has none. */
    public static Connection of(DataSource dataSource) {
        if (!SpringThread.hasTransaction()) return null;
        Object resource = TransactionSynchronizationManager.getResource(keyOf(dataSource));
        return resource instanceof ConnectionHolder holder && isInTransaction(holder) ? holder.getConnection() : null;
    }

    public static Connection require(DataSource dataSource) {
        Connection connection = of(dataSource);
        if (connection != null) return connection;
        throw HoldfastException.of(
                "HF_ETRANSACTION",
                "no transaction is open on this data source; call this inside a "
                        + "@Transactional method, and that method from another bean");
    }

    static List<Connection> all() {
        return SpringThread.resources(ConnectionHolder.class).stream()
                .filter(SpringConnections::isInTransaction)
                .map(ConnectionHolder::getConnection)
                .toList();
    }

    /** Runs a guard, and then lets a {@link RouteWatch} check the next statement on each connection. */
    public static void keepingRoutes(Runnable guard) {
        List<Runnable> watches = new ArrayList<>();
        for (Object key : TransactionSynchronizationManager.getResourceMap().keySet()) {
            if (key instanceof DataSource used && of(used) != null) watches.add(RouteWatch.beforeGuard(used, of(used)));
        }
        try {
            guard.run();
        } finally {
            watches.forEach(Runnable::run);
        }
    }

    /** Tells whether the transaction's first statement chooses its database. */
    public static boolean routesLazily() {
        return TransactionSynchronizationManager.getResourceMap().keySet().stream()
                .anyMatch(key ->
                        key instanceof DataSource used && of(used) != null && RouteWatch.isLazyRouter(used, of(used)));
    }

    /** PostgreSQL answers the commit of a failed transaction with a silent rollback. This makes that commit fail. */
    public static void checkBeforeCommit(Connection connection) {
        if (!Database.productOf(connection).equals("PostgreSQL")) return;
        TransactionSynchronizationManager.registerSynchronization(new HealthCheck(connection));
    }

    /** Spring keeps its callbacks in a set, so a connection is checked only once. */
    private record HealthCheck(Connection connection) implements TransactionSynchronization {
        @Override
        public void beforeCommit(boolean readOnly) {
            new Database(connection).requireNoFailure(false);
        }
    }

    /** Returns the data source on which the transaction has this connection, or null if it has not. */
    public static DataSource sourceOf(Connection connection) {
        List<DataSource> sources = new ArrayList<>();
        for (Object key : TransactionSynchronizationManager.getResourceMap().keySet()) {
            if (!(key instanceof DataSource used) || of(used) == null) continue;
            if (Wrappers.isSame(of(used), connection)) return used;
            sources.add(used);
        }
        // Looking through a lazy proxy fetches its connection, which a stranger's connection must not cause.
        if (!(connection instanceof ConnectionProxy)) return null;
        return sources.stream()
                .filter(used -> targetOf(of(used)) == targetOf(connection))
                .findFirst()
                .orElse(null);
    }

    /** It is also true for a connection that the thread has used outside a transaction. */
    public static boolean isAnyBound() {
        return !SpringThread.resources(ConnectionHolder.class).isEmpty();
    }

    static boolean commits(Connection connection) {
        return all().stream().anyMatch(bound -> bound == connection || targetOf(bound) == targetOf(connection));
    }

    /**
     * Refuses a work that has used the pool behind the manager's lazy proxy, or a lazy proxy of the manager's pool.
     * Spring takes that for another database, and gives it a connection outside the transaction.
     */
    public static void requireNoSecondConnection(DataSource dataSource) {
        for (Object key : TransactionSynchronizationManager.getResourceMap().keySet()) {
            if (key instanceof DataSource used && poolOf(used) == poolOf(dataSource) && of(used) == null) {
                throw HoldfastException.of(
                        "HF_ETRANSACTION",
                        "the work has used a connection outside its transaction, "
                                + "whose writes cannot be rolled back; "
                                + "give the work and the manager the same data source");
            }
        }
    }

    /** A manager binds its connection under the target of a TransactionAwareDataSourceProxy. */
    private static DataSource keyOf(DataSource dataSource) {
        return dataSource instanceof TransactionAwareDataSourceProxy proxy ? proxy.getTargetDataSource() : dataSource;
    }

    private static DataSource poolOf(DataSource dataSource) {
        boolean isProxy = dataSource instanceof LazyConnectionDataSourceProxy
                || dataSource instanceof TransactionAwareDataSourceProxy;
        return isProxy ? poolOf(((DelegatingDataSource) dataSource).getTargetDataSource()) : dataSource;
    }

    private static Connection targetOf(Connection connection) {
        return Database.call(
                () -> DataSourceUtils.getTargetConnection(connection).unwrap(Connection.class));
    }

    /** Spring also binds the connection of another data source that was merely used, and never commits it. */
    private static boolean isInTransaction(ConnectionHolder holder) {
        return !holder.isSynchronizedWithTransaction()
                || (Boolean) new DirectFieldAccessor(holder).getPropertyValue("transactionActive");
    }
}
