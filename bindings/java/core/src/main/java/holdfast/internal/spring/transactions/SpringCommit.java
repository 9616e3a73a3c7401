// SPDX-License-Identifier: MIT
package holdfast.internal.spring.transactions;

import static org.springframework.transaction.support.TransactionSynchronizationManager.registerSynchronization;

import holdfast.HoldfastException;
import holdfast.internal.guards.OwnedScope;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.spring.sessions.EntitySession;
import holdfast.internal.spring.sessions.LastStep;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.thread.SpringHooks;
import java.sql.SQLException;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionSynchronization;

/**
 * Closes a scope inside the commit of Spring's manager. The close comes after the flush and the callbacks of Spring and
 * Hibernate, so it covers their writes, and notices the failures that they hide.
 */
final class SpringCommit {
    private final PlatformTransactionManager manager;
    private final TransactionStatus status;
    private final OwnedScope scope;
    private final byte[] stored;

    private boolean isScheduled;
    private boolean hasTakenLastStep;
    private boolean isCommitted;
    private RuntimeException failure;

    SpringCommit(PlatformTransactionManager manager, TransactionStatus status, OwnedScope scope, byte[] stored) {
        this.manager = manager;
        this.status = status;
        this.scope = scope;
        this.stored = stored;
    }

    /** The first action runs as the last beforeCommit(), and the second after the callbacks of a real commit. */
    void run(Runnable beforeClose, Runnable onCommit) {
        registerSynchronization(new Outcome());
        registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean readOnly) {
                beforeClose.run();
                schedule(scope.database.isMysql ? prepareOnMysql() : prepareOnPostgresql());
            }

            @Override
            public void afterCompletion(int outcome) {
                if (isCommitted) onCommit.run();
            }
        });
        try {
            manager.commit(status);
        } catch (RuntimeException e) {
            boolean isUnsettled = hasTakenLastStep && !isCommitted && !(e instanceof HoldfastException);
            if (failure == null) throw isUnsettled && !SqlErrors.isCertainRefusal(e) ? SqlErrors.inDoubt(e) : e;
        }
        if (failure != null) throw failure;
        if (!isCommitted) throw skippedClose();
    }

    /** A callback may leave a tenant's database, in which the close must find its routine. */
    private LastStep prepareOnMysql() {
        String catalog = scope.database.catalog();
        return isLast -> scope.database.inCatalog(catalog, () -> scope.close(stored, isLast));
    }

    /** A callback may reset the search path or the role. So the close precedes it, and a check follows it. */
    private LastStep prepareOnPostgresql() {
        if (!SpringHooks.hasBeforeCompletion()) return isLast -> scope.close(stored, isLast);
        if (Sessions.committing() != null) status.flush();
        scope.close(stored, false);
        return scope::recheck;
    }

    /** After a failure in Hibernate's commit, only a session that still has its connection can abandon the scope. */
    private void schedule(LastStep step) {
        EntitySession session = Sessions.committing();
        if (session == null) {
            afterSpringsCallbacks(() -> take(step, true));
        } else if (!scope.database.isMysql || session.keepsConnection()) {
            session.afterCallbacks(isLast -> take(step, isLast));
        } else {
            afterSpringsCallbacks(() -> take(withFlush(step), false));
        }
        isScheduled = true;
    }

    private LastStep withFlush(LastStep step) {
        return isLast -> {
            status.flush();
            step.run(isLast);
        };
    }

    private void take(LastStep step, boolean isLast) {
        try {
            step.run(isLast && SpringHooks.commitsPlainly(manager));
            hasTakenLastStep = true;
        } catch (RuntimeException e) {
            failure = e;
            scope.abandon();
            throw e;
        }
    }

    private void afterSpringsCallbacks(Runnable action) {
        registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCompletion() {
                try {
                    action.run();
                } catch (RuntimeException e) {
                    rollBackLate();
                }
            }
        });
    }

    /** No exception stops Spring now. It commits the emptied transaction, but reports one so marked as rolled back. */
    private void rollBackLate() {
        try {
            scope.database.rollBackOrAbort();
            TransactionStatus participant = manager.getTransaction(TransactionDefinition.withDefaults());
            participant.setRollbackOnly();
            manager.rollback(participant);
        } catch (SQLException | RuntimeException e) {
            failure.addSuppressed(e);
        }
    }

    private static HoldfastException skippedClose() {
        String text = "the manager has skipped the callbacks of its commit, which may or may not have succeeded; "
                + "use one of Spring's managers for JDBC, JPA or Hibernate";
        return HoldfastException.of("HF_EINDOUBT", text);
    }

    /** Settles the outcome before the application's callbacks learn of it. */
    private final class Outcome implements TransactionSynchronization, PriorityOrdered {
        @Override
        public int getOrder() {
            return HIGHEST_PRECEDENCE;
        }

        @Override
        public void beforeCompletion() {
            if (!isScheduled) scope.abandon();
        }

        @Override
        public void afterCommit() {
            if (!hasTakenLastStep) throw deny(skippedClose(), STATUS_UNKNOWN);
            try {
                scope.confirm();
                isCommitted = true;
            } catch (HoldfastException e) {
                throw deny(e, e.code().equals("HF_ETRANSACTION") ? STATUS_ROLLED_BACK : STATUS_UNKNOWN);
            }
        }

        private HoldfastException deny(HoldfastException reason, int outcome) {
            SpringHooks.completeAs(outcome);
            return reason;
        }

        @Override
        public void afterCompletion(int outcome) {
            scope.abandon();
        }
    }
}
