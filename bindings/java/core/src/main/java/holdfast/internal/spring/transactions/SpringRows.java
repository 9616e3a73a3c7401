// SPDX-License-Identifier: MIT
package holdfast.internal.spring.transactions;

import holdfast.internal.guards.LockedRows;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.thread.SpringHooks;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.IdentityHashMap;
import java.util.Map;
import javax.sql.DataSource;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Tells {@link LockedRows} of the savepoints and the end of Spring's transaction. This class needs spring-jdbc. */
final class SpringRows implements TransactionSynchronization, PriorityOrdered {
    private final LockedRows rows;
    private final Map<Object, Integer> savepoints = new IdentityHashMap<>();

    private SpringRows(LockedRows rows) {
        this.rows = rows;
    }

    /** Returns null unless Spring will commit this connection. */
    static LockedRows of(Connection connection) {
        DataSource source = SpringThread.canObserveEnd() ? SpringConnections.sourceOf(connection) : null;
        if (source == null) return null;
        Connection bound = SpringConnections.of(source);
        LockedRows known = LockedRows.find(bound);
        if (known != null) return known;
        LockedRows rows = new LockedRows(bound, source);
        TransactionSynchronizationManager.registerSynchronization(new SpringRows(rows));
        SpringProof.schedule(rows);
        return rows;
    }

    /** The application's callbacks after the commit must find no permission, and must not run after a failed proof. */
    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE;
    }

    @Override
    public void savepoint(Object savepoint) {
        savepoints.put(savepoint, rows.count());
    }

    @Override
    public void savepointRollback(Object savepoint) {
        rows.rollBackTo(savepoints.getOrDefault(savepoint, 0));
    }

    @Override
    public void afterCommit() {
        rows.end();
        if (rows.failure == null) return;
        SpringHooks.completeAs(STATUS_ROLLED_BACK);
        throw rows.failure;
    }

    @Override
    public void afterCompletion(int status) {
        rows.end();
    }
}
