// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.counts.Refusals;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.Savepoint;
import holdfast.internal.jdbc.Shards;
import holdfast.internal.jdbc.SqlErrors;
import java.sql.Connection;
import java.util.List;
import java.util.stream.Stream;

/** Sends the guard of a store's lock in a transaction that the application has begun. */
public final class Guard {
    private Guard() {}

    /**
     * What the client checks right after the routine, before any other statement changes the rows.
     *
     * @param replacesSnapshotCheck whether MySQL shall accept a row that the transaction's snapshot does not show
     */
    public record Check(Runnable step, boolean replacesSnapshotCheck) {
        public static final Check NONE = new Check(() -> {}, false);
    }

    public static void send(
            Connection connection, List<String> stamps, Deadline deadline, TakeOver takeOver, Check check) {
        Database database = Database.single(connection);
        try {
            List<String> sorted = stamps.stream().sorted().toList();
            takeOver.watch(database, () -> {
                if (database.isMysql) guardOnMysql(database, sorted, deadline.rest(), takeOver, check);
                else guardOnPostgresql(database, sorted, deadline);
            });
        } catch (HoldfastException.Stale | HoldfastException.Busy e) {
            Refusals.count(takeOver.tally(), e);
            throw e;
        } catch (HoldfastException.Retry e) {
            throw SqlErrors.explainSnapshot(e);
        }
        check.step.run();
        List<String> added = stamps.stream()
                .filter(stamp -> !LockedRows.has(connection, stamp))
                .toList();
        Framework.CURRENT.afterGuard(connection, added);
        LockedRows rows = LockedRows.of(connection);
        if (rows != null) rows.addGuard(stamps);
        else Sweep.sometimesThrough(null, database, stamps.size());
    }

    /** On MySQL, a transaction with {@link LockedRows} writes each row for the guard, and again for the permission. */
    static List<String> writesOf(List<String> stamps) {
        return stamps.stream()
                .map(LockedRows::digestOf)
                .flatMap(digest -> Stream.of(digest, digest))
                .toList();
    }

    /** Without a savepoint, PostgreSQL would answer a commit after a refusal with a silent rollback. */
    private static void guardOnPostgresql(Database database, List<String> stamps, Deadline deadline) {
        for (String stamp : stamps) {
            if (Shards.wraps(database.connection)) {
                Shards.guardOnPostgresql(database, stamp, deadline.rest());
            } else {
                Savepoint.around(
                        database, "SELECT holdfast_join(?, ?)", sql -> database.execute(sql, stamp, deadline.rest()));
            }
        }
    }

    /** All stamps go into one call, because a second call would open the snapshot. They need no escaping. */
    private static void guardOnMysql(
            Database database, List<String> stamps, long wait, TakeOver takeOver, Check check) {
        if (stamps.isEmpty()) return;
        String prefix = check.replacesSnapshotCheck ? "=" : "";
        try {
            database.send("CALL holdfast_join('" + prefix + String.join(",", stamps) + "', " + wait + ")");
        } catch (HoldfastException.Busy e) {
            LockedRows rows = TakeOver.isAskedFor(e) ? LockedRows.of(database.connection) : null;
            if (rows != null) takeOver.lookAtEnd(rows, stamps);
            throw e;
        }
    }
}
