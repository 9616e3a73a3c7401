// SPDX-License-Identifier: MIT
package holdfast.internal.spring.thread;

import holdfast.HoldfastException;
import holdfast.internal.base.Libraries;
import java.sql.Connection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The transaction that Spring has bound to the calling thread. This class needs only spring-tx. */
public final class SpringThread {

    private SpringThread() {}

    /** It stays true in afterCommit() and afterCompletion(). */
    public static boolean hasTransaction() {
        return TransactionSynchronizationManager.isActualTransactionActive();
    }

    public static boolean canObserveEnd() {
        return hasTransaction() && TransactionSynchronizationManager.isSynchronizationActive();
    }

    public static boolean canWrite() {
        return canObserveEnd() && !TransactionSynchronizationManager.isCurrentTransactionReadOnly();
    }

    /** Tells whether Spring will commit this connection. */
    public static boolean commits(Connection connection) {
        return canObserveEnd() && Libraries.HAS_SPRING_JDBC && SpringConnections.commits(connection);
    }

    /** Sends Holdfast's own statements, which must not choose the database of a routing data source unnoticed. */
    public static void keepingRoutes(Runnable statements) {
        if (Libraries.HAS_SPRING_JDBC) SpringConnections.keepingRoutes(statements);
        else statements.run();
    }

    /** Like {@link #keepingRoutes}, for a question to the connections. */
    public static <T> T ask(Supplier<T> question) {
        AtomicReference<T> answer = new AtomicReference<>();
        keepingRoutes(() -> answer.set(question.get()));
        return answer.get();
    }

    /** Returns the transaction's first callback of this type. */
    public static <T> Optional<T> find(Class<T> type) {
        return TransactionSynchronizationManager.getSynchronizations().stream()
                .filter(type::isInstance)
                .map(type::cast)
                .findFirst();
    }

    /** Returns the bound resources of this type, such as the holders of sessions. */
    public static <T> List<T> resources(Class<T> type) {
        return TransactionSynchronizationManager.getResourceMap().values().stream()
                .filter(type::isInstance)
                .map(type::cast)
                .toList();
    }

    /** Makes the commit fail. Spring would commit after a checked exception, or after one that the caller catches. */
    public static void forbidCommit(String key, Throwable reason) {
        String message = "rolled back, because " + key + " failed: " + reason;
        forbidCommit(HoldfastException.of("HF_ETRANSACTION", message, reason));
    }

    public static void forbidCommit(RuntimeException refusal) {
        beforeCommit(() -> {
            throw refusal;
        });
    }

    public static void beforeCommit(Runnable action) {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean readOnly) {
                action.run();
            }
        });
    }

    /** Returns the connections that the transaction commits. */
    public static List<Connection> connections() {
        return Libraries.HAS_SPRING_JDBC ? SpringConnections.all() : List.of();
    }
}
