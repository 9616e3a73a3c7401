// SPDX-License-Identifier: MIT
package holdfast.internal.spring.transactions;

import holdfast.HoldfastException;
import holdfast.internal.base.Causes;
import holdfast.internal.guards.LockedRows;
import holdfast.internal.guards.OwnedScope;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.spring.locks.JoinedLocks;
import holdfast.internal.spring.locks.SpringRivals;
import holdfast.internal.spring.locks.SpringUnguarded;
import holdfast.internal.spring.sessions.EarlierEntities;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.thread.RouteWatch;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.thread.SpringThread;
import holdfast.internal.transactions.Locks;
import holdfast.internal.transactions.OwnedTransaction;
import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** A transaction of {@code SpringTransactions}, which Spring's manager begins and commits. */
public final class ManagerTransaction extends OwnedTransaction {
    private final PlatformTransactionManager manager;
    private final DataSource dataSource;
    private final EarlierEntities entities;
    public final TransactionStatus status;
    private Connection connection;
    private Runnable watchRoute;
    private boolean hasReachedCommit;
    private boolean isCommitted;

    public ManagerTransaction(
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

    @Override
    public Connection connection() {
        return connection;
    }

    /** Checks that the manager has begun a transaction of the kind that Holdfast can guard. */
    public void check() {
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
        watchRoute = RouteWatch.beforeGuard(dataSource, connection);
        SpringRivals.afterBegin();
    }

    @Override
    public LockedRows rows(DataSource dataSource) {
        return SpringRows.of(connection);
    }

    @Override
    public void prepare(Reload reload) {
        JoinedLocks.current().ownBy(locks, connection);
        entities.beginAttempt(locks.refresh(), reload);
        watchRoute.run();
    }

    @Override
    public void commit(OwnedScope scope, byte[] stored) {
        requireNotRollbackOnly();
        if (scope == null) commitWithoutScope();
        else new SpringCommit(manager, status, scope, stored).run(this::finishWork, this::noteCommit);
    }

    private void commitWithoutScope() {
        LockedRows rows = LockedRows.find(connection);
        SpringThread.beforeCommit(this::finishWork);
        if (!locks.terms.isGuarded()) SpringConnections.checkBeforeCommit(connection); // a lock has its own proof
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean readOnly) {
                hasReachedCommit = true;
            }

            @Override
            public void afterCompletion(int outcome) {
                if (outcome == STATUS_COMMITTED) noteCommit();
            }
        });
        try {
            manager.commit(status);
        } catch (RuntimeException e) {
            if (e instanceof HoldfastException.Retry) throw e; // a guard's refusal may have rolled the locks back
            if (rows != null && rows.failure != null) throw rows.failure;
            // JPA flushes inside the commit, and has errors of its own there, such as that of an outdated version.
            boolean isOfDriver = Causes.of(e).anyMatch(SQLException.class::isInstance);
            boolean isUnsettled = hasReachedCommit && !isCommitted && isOfDriver;
            throw isUnsettled && !SqlErrors.isCertainRefusal(e) ? SqlErrors.inDoubt(e) : e;
        }
    }

    private void finishWork() {
        locks.requireNoPendingRetry();
        requireNotRollbackOnly();
        SpringConnections.requireNoSecondConnection(dataSource);
        Sessions.requireInTransaction();
        entities.requireNoLostChange();
        Sessions.flushStatements();
        if (!locks.terms.isGuarded()) locks.grants.forEach(SpringUnguarded::requireHeld);
    }

    private void noteCommit() {
        isCommitted = true;
        beginRelease();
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
    public boolean isCommitted() {
        return isCommitted;
    }

    @Override
    public void rollBack(Throwable reason) {
        try {
            if (!status.isCompleted()) manager.rollback(status);
        } catch (RuntimeException e) {
            reason.addSuppressed(e);
        }
    }

    /** The manager commits the emptied transaction, because its rollback would detach the entities of the request. */
    @Override
    public void cancel() {
        try {
            connection.rollback();
            Sessions.withoutFlush(() -> manager.commit(status));
        } catch (SQLException | RuntimeException e) {
            rollBack(e);
        }
    }
}
