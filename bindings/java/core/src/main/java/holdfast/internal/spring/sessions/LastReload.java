// SPDX-License-Identifier: MIT
package holdfast.internal.spring.sessions;

import holdfast.internal.guards.LockedRows;
import holdfast.internal.guards.TransactionOwner;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Shards;
import holdfast.internal.spring.thread.SpringThread;
import holdfast.internal.values.Refresh;
import java.sql.Connection;
import java.util.Objects;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** A transaction's latest reload. A further one in the same snapshot could find no commit of another holder. */
final class LastReload implements TransactionSynchronization {
    /** Null unless that reload has been complete. */
    private Reading latest;

    private record Reading(EntitySession session, Refresh refresh, String snapshot) {}

    private LastReload() {}

    static void refreshUnlessCurrent(EntitySession session, Refresh refresh) {
        String snapshot = snapshotOf(session);
        if (snapshot == null) session.refresh(refresh);
        else ofTransaction().refresh(new Reading(session, refresh, snapshot));
    }

    /** Returns null unless the session has entities, and its snapshot can be told from any other. */
    private static String snapshotOf(EntitySession session) {
        if (!SpringThread.canObserveEnd() || session.isEmpty()) return null;
        return SpringThread.connections().stream()
                .filter(session::commits)
                .map(LockedRows::find)
                .filter(Objects::nonNull)
                .findFirst()
                .map(LastReload::snapshotOf)
                .orElse(null);
    }

    /**
     * MySQL does not show a level that was set for only one transaction, so its level is certain only if the lock's
     * call has begun it. At READ COMMITTED, PostgreSQL's snapshot stays the same until any other transaction ends.
     */
    private static String snapshotOf(LockedRows rows) {
        Database database = rows.database;
        if (Shards.wraps(database.connection)) return null;
        if (!database.isMysql) return database.send("SELECT txid_current_snapshot()");
        if (rows.owner == TransactionOwner.CALLER) return null;
        int level = Database.call(database.connection::getTransactionIsolation);
        return level == Connection.TRANSACTION_REPEATABLE_READ ? "the only one" : null;
    }

    private static LastReload ofTransaction() {
        return SpringThread.find(LastReload.class).orElseGet(() -> {
            LastReload first = new LastReload();
            TransactionSynchronizationManager.registerSynchronization(first);
            return first;
        });
    }

    private void refresh(Reading next) {
        if (!next.equals(latest)) latest = next.session.refresh(next.refresh) ? next : null;
    }

    /** The rollback may have undone writes whose values the entities still have. */
    @Override
    public void savepointRollback(Object savepoint) {
        latest = null;
    }
}
