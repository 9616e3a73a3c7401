// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.springframework.transaction.TransactionSystemException;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The transaction that Spring has bound to the calling thread. This class needs only spring-tx. */
final class SpringThread implements Framework.Managed {
    private static final TransactionSynchronization GUARDED = new TransactionSynchronization() {
        @Override
        public void beforeCommit(boolean readOnly) {
            if (!readOnly) Sessions.requireCacheBypass();
        }
    };

    private SpringThread() {}

    /** It stays true in afterCommit() and afterCompletion(). */
    static boolean hasTransaction() {
        return TransactionSynchronizationManager.isActualTransactionActive();
    }

    static boolean canObserveEnd() {
        return hasTransaction() && TransactionSynchronizationManager.isSynchronizationActive();
    }

    static boolean canWrite() {
        return canObserveEnd() && !TransactionSynchronizationManager.isCurrentTransactionReadOnly();
    }

    /** Notes that the transaction has a guard. Spring forgets that at its end, and while it is suspended. */
    static void markGuarded() {
        if (canObserveEnd()) TransactionSynchronizationManager.registerSynchronization(GUARDED);
    }

    static boolean isGuarded() {
        return canObserveEnd()
                && TransactionSynchronizationManager.getSynchronizations().contains(GUARDED);
    }

    static SpringThread current() {
        return canObserveEnd() ? new SpringThread() : null;
    }

    /** Tells whether Spring will commit this connection. */
    static boolean commits(Connection connection) {
        return canObserveEnd() && Libraries.HAS_SPRING_JDBC && SpringConnections.commits(connection);
    }

    /** Sends Holdfast's own statements, which must not choose the database of a routing data source unnoticed. */
    static void keepingRoutes(Runnable statements) {
        if (Libraries.HAS_SPRING_JDBC) SpringConnections.keepingRoutes(statements);
        else statements.run();
    }

    /** Returns the transaction's first callback of this type. */
    static <T> Optional<T> find(Class<T> type) {
        return TransactionSynchronizationManager.getSynchronizations().stream()
                .filter(type::isInstance)
                .map(type::cast)
                .findFirst();
    }

    /** Returns the bound resources of this type, such as the holders of sessions. */
    static <T> List<T> resources(Class<T> type) {
        return TransactionSynchronizationManager.getResourceMap().values().stream()
                .filter(type::isInstance)
                .map(type::cast)
                .toList();
    }

    /** MySQL's deadlock also fails the rollback of a NESTED transaction, whose exception then hides the deadlock. */
    static Throwable causeOf(Throwable error) {
        return error instanceof TransactionSystemException failed ? failed.getOriginalException() : error.getCause();
    }

    /** Makes the commit fail. Spring would commit after a checked exception, or after one that the caller catches. */
    static void forbidCommit(String key, Throwable reason) {
        String message = "rolled back, because " + key + " failed: " + reason;
        forbidCommit(HoldfastException.of("HF_ETRANSACTION", message, reason));
    }

    static void forbidCommit(RuntimeException refusal) {
        beforeCommit(() -> {
            throw refusal;
        });
    }

    static void beforeCommit(Runnable action) {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean readOnly) {
                action.run();
            }
        });
    }

    @Override
    public void lockIn(BooleanSupplier step, Refresh refresh) {
        SpringLockIn.takeInSpring(step, refresh);
    }

    @Override
    public void prepareMark(Connection connection) {
        Sessions.requireWritable();
        SpringConnections.checkBeforeCommit(connection);
    }

    @Override
    public void failCommit(RuntimeException refusal) {
        forbidCommit(refusal);
    }

    @Override
    public void failCommit(String key, Throwable reason) {
        forbidCommit(key, reason);
    }

    @Override
    public List<Connection> connections() {
        return Libraries.HAS_SPRING_JDBC ? SpringConnections.all() : List.of();
    }

    @Override
    public List<Object> unsentWrites() {
        return Sessions.unsentWrites();
    }
}
