// SPDX-License-Identifier: MIT
package holdfast.internal.spring.transactions;

import static org.springframework.transaction.support.TransactionSynchronizationManager.registerSynchronization;

import holdfast.internal.guards.LockedRows;
import holdfast.internal.spring.sessions.EntitySession;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.thread.SpringThread;
import org.springframework.transaction.support.TransactionSynchronization;

/**
 * Proves the {@link LockedRows} of Spring's transaction. On MySQL that ends the permission, so it comes after the last
 * flush and the application's callbacks. No exception stops Spring by then: it commits the emptied transaction, and
 * {@link SpringRows} reports the failure.
 */
final class SpringProof implements TransactionSynchronization {
    private final LockedRows rows;
    /** Whether a session of JPA may return the connection to its pool inside the commit, before any later callback. */
    private final boolean losesConnection;

    private final boolean flushesLater;
    private boolean isSuperseded;

    private SpringProof(LockedRows rows, boolean losesConnection, boolean flushesLater) {
        this.rows = rows;
        this.losesConnection = losesConnection;
        this.flushesLater = flushesLater;
    }

    static void schedule(LockedRows rows) {
        boolean losesConnection = rows.database.isMysql && !Sessions.keepConnections();
        EntitySession session = Sessions.committing(rows.database.connection);
        SpringProof proof = new SpringProof(rows, losesConnection, session != null && !losesConnection);
        registerSynchronization(proof);
        if (session != null) session.afterCallbacks(isLast -> proof.require());
    }

    /** A copy follows all callbacks that the application has registered since the lock. */
    @Override
    public void beforeCommit(boolean readOnly) {
        if (!rows.database.isMysql) requireEarly();
        if (losesConnection && rows.permission.mustEnd()) Sessions.flushEntities();
        isSuperseded = true;
        registerSynchronization(new SpringProof(rows, losesConnection, flushesLater));
    }

    /** A rollback looks the same here as the commit after a lock that was taken in a beforeCommit(). */
    @Override
    public void beforeCompletion() {
        if (isSuperseded || flushesLater) return;
        prove();
        if (losesConnection && rows.permission.mustEnd()) rows.permission.revoke(null);
    }

    /** PostgreSQL's proof can be repeated, and an exception from here reaches the caller as it is. */
    private void requireEarly() {
        SpringThread.keepingRoutes(rows::requireProof);
    }

    /** Hibernate must learn of a failure, or its second-level cache would get the lost writes. */
    private void require() {
        if (flushesLater) prove();
        if (rows.failure != null) throw rows.failure;
    }

    private void prove() {
        SpringThread.keepingRoutes(rows::prove);
    }
}
