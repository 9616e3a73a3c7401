// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Moment;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.MysqlStatus;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.jdbc.Savepoint;
import holdfast.internal.jdbc.SqlErrors;
import java.sql.Connection;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/**
 * Reloads an ORM's objects before a lock that comes first in a transaction of MySQL, in a snapshot that it closes
 * again. A reload after the lock would leave that snapshot open. See src/guards/mysql/snapshots.md.
 */
public final class ReloadAhead {
    private static final int PASSES = 2;

    private final Connection connection;
    private final Reload reload;
    /** The digests that the step locks shared. */
    private final List<String> shared;

    private Savepoint start;
    /** As they were at the reload. Null if there was none that can replace a later one. */
    private Uses uses;

    public ReloadAhead(Connection connection, Reload reload) {
        this(connection, reload, List.of());
    }

    public ReloadAhead(Connection connection, Reload reload, List<String> shared) {
        this.shared = shared;
        this.connection = connection;
        this.reload = reload;
    }

    /**
     * Runs a step that sends locks, guards or a mark. The caller then calls {@link Reload#afterLock}.
     *
     * @param writes has a name's digest once for each time that the step writes its row
     * @param left gives the milliseconds that are left of the wait
     * @param lock returns whether a reload must follow, as this method does
     */
    public boolean around(List<String> writes, LongSupplier left, BooleanSupplier lock) {
        boolean isPossible = begin();
        for (int pass = 1; ; pass++) {
            Moment began = Moment.now();
            if (isPossible) reloadInOwnSnapshot(writes);
            if (!lock.getAsBoolean()) return false;
            if (uses == null) return true;
            if (uses.haveGainedOnly(writes)) break;
            boolean hasTime = left.getAsLong() > began.elapsed();
            if (pass == PASSES || !hasTime) return true;
            undoLock();
        }
        reload.confirm();
        return true;
    }

    /** Like {@link #around}, for a step that calls {@link Guard#send} in a framework's transaction. */
    public void aroundGuard(List<String> stamps, Deadline deadline, Runnable guard) {
        around(Guard.writesOf(stamps), deadline::rest, () -> {
            guard.run();
            return true;
        });
    }

    /** For a guard that comes only at the commit. Before that guard, the caller calls {@link #requireNoHolder}. */
    public void beforeLateGuard(List<String> stamps) {
        if (begin()) reloadInOwnSnapshot(digestsOf(stamps));
        if (uses != null) reload.confirm();
    }

    /** The guard notices only the holders since the snapshot of the work, which is younger than the reload. */
    public void requireNoHolder(List<String> stamps) {
        if (uses == null) return;
        LockedRows rows = LockedRows.find(connection);
        for (String digest : digestsOf(stamps)) {
            boolean isReloadedSince = rows != null && rows.hasAny(Set.of(digest));
            if (isReloadedSince || uses.isSameInSnapshot(digest)) continue;
            String text = "the lock has had another holder since this transaction has reloaded its entities";
            throw HoldfastException.of("HF_RETRY", text + SqlErrors.REPEAT);
        }
    }

    public static List<String> digestsOf(List<String> stamps) {
        return stamps.stream().map(LockedRows::digestOf).toList();
    }

    /** If the transaction had used a table, no rollback to the savepoint would close its snapshot. */
    private boolean begin() {
        if (!reload.uses(connection) || !Database.productOf(connection).matches("MySQL|MariaDB")) return false;
        reload.findChanges(connection);
        if (Database.call(connection::getAutoCommit) || MysqlStatus.mayHaveBegun(connection)) return false;
        if (Database.call(connection::getTransactionIsolation) != Connection.TRANSACTION_REPEATABLE_READ) return false;
        start = Savepoint.ifPossible(new Database(connection));
        return start != null;
    }

    /** The savepoint stays, because its release would also release those that the lock sets. */
    private void reloadInOwnSnapshot(List<String> digests) {
        try {
            uses = new Uses(
                    new Database(connection),
                    Stream.concat(digests.stream(), shared.stream()).toList());
            if (!reload.runAhead(connection)) uses = null;
        } catch (HoldfastException e) {
            uses = null; // the lock has the better message, as for a missing schema
        }
        start.rollBack();
    }

    private void undoLock() {
        LockedRows rows = LockedRows.find(connection);
        if (rows != null) {
            rows.rollBackTo(0);
            rows.permission.revoke(null);
        }
        start.rollBack();
    }
}
