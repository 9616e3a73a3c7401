// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The transaction that {@link SpringTransactions} gives to your work. Templates, mappers and repositories use it. */
public final class SpringTransaction extends Transaction {
    private final PlatformTransactionManager manager;
    private final DataSource dataSource;
    private final EarlierEntities entities;
    private final TransactionStatus status;
    private Connection connection;
    private boolean isCommitted;

    SpringTransaction(
            Locks locks,
            PlatformTransactionManager manager,
            TransactionDefinition definition,
            DataSource dataSource,
            EarlierEntities entities) {
        super(locks);
        this.manager = manager;
        this.dataSource = dataSource;
        this.entities = entities;
        status = manager.getTransaction(definition);
    }

    /**
     * Returns Spring's status of the transaction. After its {@code setRollbackOnly()}, the call fails.
     *
     * @return the status, which the work must not commit or roll back
     */
    public TransactionStatus status() {
        return status;
    }

    @Override
    public Connection connection() {
        return connection;
    }

    /** Checks that the manager has begun a transaction of the kind that Holdfast can guard. */
    void check() {
        if (!status.isNewTransaction() || !SpringThread.canObserveEnd()) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "the manager has begun no transaction with "
                            + "synchronization; "
                            + "call this outside other transactions, and leave its synchronization on");
        }
        connection = SpringConnections.of(dataSource);
        if (connection == null) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "the manager's transaction is not on this data source; "
                            + "give SpringTransactions the manager of the data source that the work uses");
        }
        Sessions.requireKnown();
    }

    @Override
    void prepare() {
        Sessions.refresh();
        entities.beginAttempt(Sessions.entityStates());
    }

    /** The close is the last beforeCommit(), so it covers the work of the others. A watch covers later callbacks. */
    @Override
    void commit(Runnable close) {
        requireNotRollbackOnly();
        Database database = new Database(connection);
        CommitWatch watch = new CommitWatch(database);
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean readOnly) {
                requireNotRollbackOnly();
                SpringConnections.requireNoSecondConnection(dataSource);
                Sessions.requireInTransaction();
                Sessions.requireCacheBypass();
                entities.requireNoLostChange();
                flush();
                close.run();
                if (!database.isMysql) afterAllCallbacks(watch::check);
            }

            @Override
            public void afterCompletion(int outcome) {
                isCommitted = outcome == STATUS_COMMITTED && !watch.hasFailed();
                if (isCommitted) beginRelease();
            }
        });
        try {
            manager.commit(status);
        } catch (RuntimeException e) {
            if (!watch.hasFailed()) throw e;
        }
        watch.report();
    }

    /** Runs the action after the last beforeCompletion() of Spring, and again after Hibernate's own callbacks. */
    private static void afterAllCallbacks(Runnable action) {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCompletion() {
                action.run();
            }
        });
        Sessions.afterCallbacks(action);
    }

    /** The manager's flush gives Spring's own exceptions, but does not reach MyBatis. */
    private void flush() {
        status.flush();
        if (Libraries.HAS_MYBATIS) MyBatisSessions.flush();
    }

    /** Spring would roll back in place of the commit, and not always say so. */
    private void requireNotRollbackOnly() {
        if (status.isRollbackOnly()) {
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "rolled back, because the work has marked its transaction "
                            + "rollback-only or caught an exception that did; let the work throw instead");
        }
    }

    @Override
    boolean isCommitted() {
        return isCommitted;
    }

    @Override
    void rollBack(Throwable reason) {
        try {
            if (!status.isCompleted()) manager.rollback(status);
        } catch (RuntimeException e) {
            reason.addSuppressed(e);
        }
    }

    /** The manager commits the emptied transaction, because its rollback would detach the entities of the request. */
    @Override
    void cancel() {
        try {
            connection.rollback();
            manager.commit(status);
        } catch (SQLException | RuntimeException e) {
            rollBack(e);
        }
    }
}
