// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.SpringWarnings.caller;

import java.sql.Connection;
import java.util.List;

/**
 * What is left of a completed transaction while Spring runs its callbacks. Writes in it commit after the release of a
 * lock that was taken there, or never.
 */
record LateWrites(List<Connection> connections) implements OpenTransaction {
    static WriteWatch watch() {
        List<Connection> all = Libraries.HAS_SPRING_JDBC ? SpringConnections.all() : List.of();
        return new WriteWatch(
                new LateWrites(all.stream().filter(LateWrites::delaysWrites).toList()));
    }

    private static boolean delaysWrites(Connection connection) {
        return !Database.call(() -> connection.isClosed() || connection.getAutoCommit());
    }

    /** Rolls back such writes under this grant. Returns the error for the caller, or null if there are none. */
    static RuntimeException undo(Grant grant) {
        WriteWatch writes = grant.lateWrites;
        grant.lateWrites = null;
        if (writes == null || !writes.hasWritten()) return null;
        String text = caller() + " has written under a lock in a transaction that has completed, so the write is "
                + "rolled back; use REQUIRES_NEW under the lock, or @Locked";
        HoldfastException refusal = HoldfastException.of("HF_ETRANSACTION", text);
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
