// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.internal.base.Libraries;
import holdfast.internal.guards.InnerGuards;
import holdfast.internal.jdbc.WriteWatch;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Follows a transaction of Spring that can write, from its begin through its suspensions to its end. */
final class TransactionPhase implements TransactionSynchronization, PriorityOrdered {
    /** The thread's transactions that are open but suspended, with their connections. */
    private static final ThreadLocal<Map<TransactionPhase, List<Connection>>> SUSPENDED =
            ThreadLocal.withInitial(IdentityHashMap::new);

    private final InnerGuards innerGuards = new InnerGuards();
    private boolean isCommitting;
    private boolean hasEnded;

    static void afterBegin() {
        if (current() == null) TransactionSynchronizationManager.registerSynchronization(new TransactionPhase());
    }

    private static TransactionPhase current() {
        return SpringThread.find(TransactionPhase.class).orElse(null);
    }

    /** Tells whether the thread's transaction is known not to have reached its callbacks. */
    static boolean isWorking() {
        return current() instanceof TransactionPhase phase && !phase.isCommitting && !phase.hasEnded;
    }

    /** Returns those of the thread's transaction, which must be {@link #isWorking working}. */
    static InnerGuards innerGuards() {
        return current().innerGuards;
    }

    static List<InnerGuards> innerGuardsOfSuspended() {
        return SUSPENDED.get().keySet().stream().map(phase -> phase.innerGuards).toList();
    }

    /** A transaction of another manager stays bound to the thread while it is suspended. */
    static boolean isSuspended(Connection connection) {
        return SUSPENDED.get().values().stream().anyMatch(connections -> connections.contains(connection));
    }

    /** Tells whether a transaction of this thread may have written or locked a row. */
    static boolean mayHoldRows() {
        if (!SUSPENDED.get().isEmpty()) return true;
        if (!SpringThread.canWrite() || (current() instanceof TransactionPhase phase && phase.hasEnded)) return false;
        if (Libraries.HAS_SPRING_JDBC && SpringConnections.routesLazily()) return true; // a question would route it
        List<Connection> connections = SpringThread.connections();
        return connections.isEmpty() || connections.stream().anyMatch(WriteWatch::mayHoldRows);
    }

    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    @Override
    public void suspend() {
        if (!hasEnded) SUSPENDED.get().put(this, SpringThread.connections());
    }

    @Override
    public void resume() {
        SUSPENDED.get().remove(this);
    }

    @Override
    public void beforeCommit(boolean readOnly) {
        isCommitting = true;
    }

    @Override
    public void beforeCompletion() {
        hasEnded = true;
    }
}
