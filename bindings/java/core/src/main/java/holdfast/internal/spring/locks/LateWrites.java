// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import static holdfast.internal.spring.thread.SpringWarnings.caller;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.OpenTransaction;
import holdfast.internal.jdbc.WriteWatch;
import holdfast.internal.locks.GrantState;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.List;

/**
 * What is left of a completed transaction while Spring runs its callbacks. Writes in it commit after the release of a
 * lock that was taken there, or never.
 */
record LateWrites(List<Connection> connections) implements OpenTransaction {
    static WriteWatch watch() {
        List<Connection> all = SpringThread.connections();
        return new WriteWatch(
                new LateWrites(all.stream().filter(LateWrites::delaysWrites).toList()));
    }

    private static boolean delaysWrites(Connection connection) {
        return !Database.call(() -> connection.isClosed() || connection.getAutoCommit());
    }

    /** Rolls back such writes under this grant. Returns the error for the caller, or null if there are none. */
    static RuntimeException undo(GrantState grant) {
        WriteWatch writes = grant.lateWrites;
        grant.lateWrites = null;
        if (writes == null || !writes.hasWritten()) return null;
        String text = caller() + " has written under a lock in a transaction that has completed, so the write is "
                + "rolled back; use REQUIRES_NEW under the lock, or @Locked";
        HoldfastException refusal = HoldfastException.of("HF_ETRANSACTION", text + SpringLocks.OR_LOCK_ONLY);
        writes.transaction.failCommit(refusal);
        return refusal;
    }

    @Override
    public List<Object> unsentWrites() {
        return Sessions.unsentWrites();
    }

    @Override
    public void failCommit(RuntimeException refusal) {
        for (Connection connection : connections) {
            try {
                Database.perform(connection::rollback);
            } catch (HoldfastException e) {
                refusal.addSuppressed(e);
            }
        }
    }
}
