// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.JdbcTransactions;
import holdfast.SpringTransactions;
import holdfast.Store;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.guards.Schema;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import javax.sql.DataSource;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.BeanCreationException;
import org.springframework.beans.factory.BeanCurrentlyInCreationException;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.transaction.CannotCreateTransactionException;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.util.Assert;
import org.springframework.util.ReflectionUtils;

/** The databases in which the application guards its transactions. It installs or checks their schema. */
final class Databases {
    private static final Log LOG = LogFactory.getLog(Databases.class);

    private final Store store;
    private final HoldfastProperties.Guards properties;
    private final ObjectProvider<Migrations> migrations;
    private final Map<PlatformTransactionManager, SpringTransactions> byManager = new IdentityHashMap<>();

    /** A lazy bean that Spring Boot creates only after Flyway, Liquibase and its own scripts have run. */
    static final class Migrations {}

    Databases(Store store, HoldfastProperties.Guards properties, ObjectProvider<Migrations> migrations) {
        this.migrations = migrations;
        this.store = store;
        this.properties = properties;
        Assert.state(properties.isEnabled() || !changesSchema(), WithoutGuards.NO_SCHEMA);
    }

    /** Throws IllegalArgumentException if the manager has no data source. */
    SpringTransactions transactionsOf(PlatformTransactionManager manager) {
        if (changesSchema()) migrate();
        synchronized (byManager) {
            return byManager.computeIfAbsent(manager, this::prepare);
        }
    }

    /** Flyway would take a schema with the guards' tables for an old one. But a migration may need them itself. */
    private void migrate() {
        try {
            migrations.getObject();
        } catch (BeanCreationException e) {
            if (!e.contains(BeanCurrentlyInCreationException.class)) throw e;
        }
    }

    /** The application may never lock in a manager's transactions, so a failure does not stop it. */
    void installIfAsked(Iterable<PlatformTransactionManager> managers) {
        if (!changesSchema()) return;
        for (PlatformTransactionManager manager : managers) {
            try {
                transactionsOf(manager);
            } catch (RuntimeException e) {
                LOG.warn("Cannot install the schema for a transaction manager: " + e.getMessage());
            }
        }
    }

    /** Fails if a database that the annotations or the beans use lacks the schema. */
    void requireSchemas() {
        List<PlatformTransactionManager> managers;
        synchronized (byManager) {
            managers = List.copyOf(byManager.keySet());
        }
        if (managers.isEmpty() || !properties.isEnabled() || properties.isInstall()) return;
        migrate();
        for (PlatformTransactionManager manager : managers) {
            if (isInMemory(manager)) continue;
            Targets.known(dataSourceOf(manager), properties.getTargets()).forEach(Schema::require);
        }
    }

    /** Tells whether the store and the manager's database are both in this process's memory, as in a test. */
    boolean isInMemory(PlatformTransactionManager manager) {
        if (!Bridge.clientOf(store).agents.isInMemory()) return false;
        return targetsOf(manager).stream().anyMatch(Databases::isInMemory);
    }

    private static boolean isInMemory(DataSource dataSource) {
        try (Connection connection = dataSource.getConnection()) {
            return connection.getMetaData().getURL().startsWith("jdbc:h2:mem:");
        } catch (SQLException e) {
            throw new CannotCreateTransactionException("cannot connect to the database: " + e.getMessage(), e);
        }
    }

    private SpringTransactions prepare(PlatformTransactionManager manager) {
        SpringTransactions transactions = new SpringTransactions(store, manager, dataSourceOf(manager));
        if (changesSchema() && !isInMemory(manager)) {
            targetsOf(manager).forEach(each -> changeSchema(new JdbcTransactions(each)));
        }
        return transactions;
    }

    private boolean changesSchema() {
        return properties.isInstall() || properties.getTakeOver() != null;
    }

    private void changeSchema(JdbcTransactions database) {
        if (properties.isInstall()) database.installGuards();
        if (properties.getTakeOver() != null) database.setTakeOver(properties.getTakeOver());
    }

    private List<DataSource> targetsOf(PlatformTransactionManager manager) {
        return Targets.of(dataSourceOf(manager), properties.getTargets());
    }

    /** The managers for JDBC, JPA and Hibernate all have this getter, but no common type that declares it. */
    static DataSource dataSourceOf(PlatformTransactionManager manager) {
        Method getter = ReflectionUtils.findMethod(manager.getClass(), "getDataSource");
        if (getter != null && ReflectionUtils.invokeMethod(getter, manager) instanceof DataSource found) return found;
        throw new IllegalArgumentException(manager.getClass().getName() + " has no DataSource, so its transactions "
                + "cannot be guarded; lock in a method without @Transactional, which calls the transactional one");
    }
}
