// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.counts.Refusals;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Savepoint;
import holdfast.internal.jdbc.Shards;
import holdfast.internal.jdbc.SqlErrors;
import java.sql.Connection;
import java.util.List;
import java.util.stream.Stream;

/** Sends the guard of a store's lock in a transaction that the application has begun. */
public final class Guard {
    private Guard() {}

    /** The check runs right after the routine, before any other statement changes the rows. */
    public static void send(
            Connection connection, List<String> stamps, Deadline deadline, TakeOver takeOver, Runnable check) {
        Database database = Database.single(connection);
        try {
            List<String> sorted = stamps.stream().sorted().toList();
            takeOver.watch(database, () -> {
                if (database.isMysql) guardOnMysql(database, sorted, deadline.rest(), takeOver);
                else guardOnPostgresql(database, sorted, deadline);
            });
        } catch (HoldfastException.Stale | HoldfastException.Busy e) {
            Refusals.count(takeOver.tally(), e);
            throw e;
        } catch (HoldfastException.Retry e) {
            throw SqlErrors.explainSnapshot(e);
        }
        check.run();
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

    /** On MySQL, tells whether the row has this stamp, whatever the snapshot shows, and keeps later holders from it. */
    public static boolean isLatest(Database database, String stamp) {
        String read = "SELECT stamp FROM holdfast_guards WHERE name = '" + LockedRows.digestOf(stamp) + "'";
        String setting = "/*M! SET STATEMENT innodb_snapshot_isolation = OFF FOR */ ";
        return stamp.equals(database.sendPromptly(setting + read + " LOCK IN SHARE MODE"));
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
    private static void guardOnMysql(Database database, List<String> stamps, long wait, TakeOver takeOver) {
        if (stamps.isEmpty()) return;
        try {
            database.send("CALL holdfast_join('" + String.join(",", stamps) + "', " + wait + ")");
        } catch (HoldfastException.Busy e) {
            LockedRows rows = TakeOver.isAskedFor(e) ? LockedRows.of(database.connection) : null;
            if (rows != null) takeOver.lookAtEnd(rows, stamps);
            throw e;
        }
    }
}
