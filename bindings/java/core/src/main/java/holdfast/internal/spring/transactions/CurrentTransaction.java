// SPDX-License-Identifier: MIT
package holdfast.internal.spring.transactions;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.spring.locks.JoinedLocks;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.List;
import java.util.function.BooleanSupplier;

/** Spring's transaction on the calling thread, as the general classes see it. */
final class CurrentTransaction implements Framework.Managed {
    @Override
    public void lockIn(BooleanSupplier step, Reload reload) {
        if (!SpringThread.canWrite()) {
            String text = "a transaction lock is a write, but this transaction is read-only; remove its readOnly";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }
        Sessions.requireKnown();
        try {
            SpringThread.keepingRoutes(() -> {
                if (step.getAsBoolean()) reload.afterLock();
                else Sessions.clearQueryCaches();
            });
        } catch (HoldfastException.Retry e) {
            throw JoinedLocks.current().refuse(e);
        }
    }

    @Override
    public void prepareMark(Connection connection) {
        Sessions.requireWritable();
        SpringConnections.checkBeforeCommit(connection);
    }

    @Override
    public void failCommit(RuntimeException refusal) {
        SpringThread.forbidCommit(refusal);
    }

    @Override
    public void failCommit(String key, Throwable reason) {
        SpringThread.forbidCommit(key, reason);
    }

    @Override
    public List<Object> unsentWrites() {
        return Sessions.unsentWrites();
    }

    @Override
    public List<Connection> connections() {
        return SpringThread.connections();
    }
}
