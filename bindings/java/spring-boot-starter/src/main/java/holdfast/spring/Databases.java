// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.SpringTransactions;
import holdfast.Store;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import javax.sql.DataSource;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.scheduling.concurrent.CustomizableThreadFactory;
import org.springframework.transaction.CannotCreateTransactionException;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.util.ReflectionUtils;

/** The databases in which the application guards its transactions. It installs their schema, and prunes them. */
final class Databases implements DisposableBean {
    private static final Log LOG = LogFactory.getLog(Databases.class);

    private final Store store;
    private final HoldfastProperties.Guards properties;
    private final Map<PlatformTransactionManager, SpringTransactions> byManager = new IdentityHashMap<>();
    private final ScheduledExecutorService pruner;

    Databases(Store store, HoldfastProperties.Guards properties) {
        this.store = store;
        this.properties = properties;
        CustomizableThreadFactory threads = new CustomizableThreadFactory("holdfast-prune-");
        threads.setDaemon(true);
        pruner = Executors.newSingleThreadScheduledExecutor(threads);
    }

    /** Throws IllegalArgumentException if the manager has no data source. */
    synchronized SpringTransactions transactionsOf(PlatformTransactionManager manager) {
        return byManager.computeIfAbsent(manager, this::prepare);
    }

    /** The application may never lock in this manager's transactions, so a failure does not stop it. */
    void prepareIfPossible(PlatformTransactionManager manager) {
        try {
            transactionsOf(manager);
        } catch (RuntimeException e) {
            LOG.warn("Cannot prepare the guards of a transaction manager: " + e.getMessage());
        }
    }

    /** Tells whether the store and the manager's database are both in this process's memory, as in a test. */
    boolean isInMemory(PlatformTransactionManager manager) {
        if (!store.url().startsWith("memory:")) return false;
        try (Connection connection = dataSourceOf(manager).getConnection()) {
            return connection.getMetaData().getURL().startsWith("jdbc:h2:mem:");
        } catch (SQLException e) {
            throw new CannotCreateTransactionException("cannot connect to the database: " + e.getMessage(), e);
        }
    }

    private SpringTransactions prepare(PlatformTransactionManager manager) {
        SpringTransactions transactions = new SpringTransactions(store, manager, dataSourceOf(manager));
        if (isInMemory(manager)) return transactions;
        if (properties.isInstall()) transactions.installGuards();
        long interval = properties.getPruneInterval().toMillis();
        if (interval > 0) {
            long first = ThreadLocalRandom.current().nextLong(interval); // instances that start together prune apart
            pruner.scheduleWithFixedDelay(() -> prune(transactions), first, interval, TimeUnit.MILLISECONDS);
        }
        return transactions;
    }

    private static void prune(SpringTransactions transactions) {
        try {
            transactions.pruneGuards();
        } catch (RuntimeException e) {
            LOG.warn("Cannot prune the guards; holdfast.guards.prune-interval=0 turns that off: " + e.getMessage());
        }
    }

    /** The managers for JDBC, JPA and Hibernate all have this getter, but no common type that declares it. */
    private static DataSource dataSourceOf(PlatformTransactionManager manager) {
        Method getter = ReflectionUtils.findMethod(manager.getClass(), "getDataSource");
        if (getter != null && ReflectionUtils.invokeMethod(getter, manager) instanceof DataSource found) return found;
        throw new IllegalArgumentException(manager.getClass().getName() + " has no DataSource, so its transactions "
                + "cannot be guarded; lock in a method without @Transactional, which calls the transactional one");
    }

    @Override
    public void destroy() {
        pruner.shutdownNow();
    }
}
