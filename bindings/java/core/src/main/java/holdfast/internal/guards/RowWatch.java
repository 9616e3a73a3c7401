// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.HoldfastException;
import holdfast.internal.base.Utf8;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Savepoint;
import holdfast.internal.jdbc.SqlErrors;
import java.sql.Connection;
import java.util.function.Consumer;

/**
 * Makes a guard after the work as strict as one before it. An earlier holder that has lost the lock may still commit
 * while the work runs, and its stamp is no reason for the guard to refuse. So the lock's row must be unchanged too.
 *
 * <p>Above READ COMMITTED, the guard itself refuses a row that is newer than the snapshot. Nothing is read at the lock
 * there, because that would open the snapshot.
 */
public final class RowWatch {
    static final long COUNT_MASK = (1 << 24) - 1;

    private final Database database;
    private final String stamp;
    /** Null above READ COMMITTED. */
    private final Row atLock;
    /** A checksum of the traces that the name's readers had left at the lock. It is empty if there were none. */
    private String tracesAtLock = "";
    /** The row that another guard of the same grant has replaced, or null. */
    private Row replaced;

    /** The version is MySQL's count of guards, or the transaction of PostgreSQL that has written the row. */
    private record Row(long version, String stamp) {
        static final Row ABSENT = new Row(0, "");
    }

    /** Call it right after the lock was taken, and before the work reads. */
    public RowWatch(Connection connection, String stamp) {
        database = Database.single(connection);
        this.stamp = stamp;
        atLock = Database.hidesCommits(connection) ? null : readAtLock();
    }

    /** Only a name's first reader changes its row. See src/transaction/shared-locks.md. */
    private Row readAtLock() {
        if (database.isMysql) {
            Row row = read(database, stamp, "");
            if ((row.version & Uses.HAS_HAD_READERS) != 0) tracesAtLock = readTraces();
            return row;
        }
        String name = LockedRows.digestOf(stamp);
        String row = "(SELECT CONCAT(xmin, ' ', stamp) FROM holdfast_guards WHERE name = '" + name + "')";
        String[] parts = database.ask("SELECT CONCAT(COALESCE(" + row + ", '0 '), ' ', (" + tracesQuery() + "))")
                .split(" ", -1);
        tracesAtLock = parts[2];
        return new Row(Long.parseLong(parts[0]), parts[1]);
    }

    private String tracesQuery() {
        String name = LockedRows.digestOf(stamp);
        String query = database.isMysql
                ? "SELECT CONCAT(SUM(CRC32(CONCAT(name, keep_ms, expires_at)))) FROM holdfast_done "
                        + "WHERE name BETWEEN _binary'#holdfast-readers-%s' AND _binary'#holdfast-readers-%<s~'"
                : "SELECT sum(xmin::text::bigint) FROM holdfast_guards WHERE name BETWEEN '%s:' AND '%<s;'";
        return query.formatted(name);
    }

    private String readTraces() {
        String query = tracesQuery();
        return String.valueOf(database.isMysql ? database.query(query, row -> row.getString(1)) : database.ask(query));
    }

    private Runnable withCheckOfReaders(Runnable check) {
        return () -> {
            check.run();
            requireUnchanged(tracesAtLock.isEmpty() || tracesAtLock.equals(readTraces()));
        };
    }

    /** Call it before the grant is guarded in any other way, since that changes the row too. */
    public void beforeOtherGuard(Connection connection) {
        if (!Database.canHaveGuards(connection)) return;
        Database other = new Database(connection);
        if (!other.address().equals(database.address())) return;
        Savepoint snapshot = other.isMysql ? Savepoint.ifPossible(other) : null;
        Row row = read(other, stamp, "");
        if (snapshot != null) snapshot.rollBack(); // it closes a snapshot that this read has opened
        if (!row.stamp.equals(stamp)) replaced = row;
    }

    /**
     * Guards the transaction, or throws {@link HoldfastException.Retry} if its work may have missed a holder.
     *
     * @param guard sends the guard with the given check
     * @return false if it has sent no guard, because the snapshot hides another guard of the same grant
     */
    public boolean guard(InnerGuards inner, Consumer<Guard.Check> guard) {
        boolean hasRow = LockedRows.has(database.connection, stamp);
        if (atLock == null && !hasRow && inner.haveLocked(database, stamp)) {
            guard.accept(checkPast(inner));
            return true;
        }
        if (replaced != null) {
            Row seen = atLock != null ? atLock : read(database, stamp, "");
            requireUnchanged(seen.equals(replaced) || seen.stamp.equals(stamp));
            if (atLock == null && !hasRow) return false;
        }
        boolean needsCheck = atLock != null && replaced == null && !hasRow;
        guard.accept(needsCheck ? new Guard.Check(withCheckOfReaders(prepareCheck()), false) : Guard.Check.NONE);
        return true;
    }

    /** The inner transactions and the guard must explain each change of MySQL's row since the snapshot. */
    private Guard.Check checkPast(InnerGuards inner) {
        long expected = inner.countAfter(database, stamp, read(database, stamp, "").version & COUNT_MASK) + 1;
        return new Guard.Check(
                () -> requireUnchanged((read(database, stamp, "").version - expected & COUNT_MASK) == 0), true);
    }

    /** A row that the guard has inserted had no holder in the meantime, although it may have been pruned. */
    private Runnable prepareCheck() {
        if (database.isMysql) {
            return () -> {
                long count = read(database, stamp, "").version & COUNT_MASK;
                requireUnchanged(count == 1 || count == (atLock.version + 1 & COUNT_MASK));
            };
        }
        boolean isSame = !atLock.equals(Row.ABSENT) && atLock.equals(read(database, stamp, " FOR UPDATE SKIP LOCKED"));
        return () -> requireUnchanged(isSame || "0".equals(select(database, stamp, "xmax", "")));
    }

    /** Returns MySQL's count of guards before the one that the transaction has just sent. It opens no snapshot. */
    static long countBeforeGuard(Database database, String stamp) {
        return read(database, stamp, " LOCK IN SHARE MODE").version - 1 & COUNT_MASK;
    }

    /** Returns MySQL's count of guards, or null if the row does not have this stamp. */
    static Long countUnder(Database database, String stamp) {
        Row row = read(database, stamp, "");
        return row.stamp.equals(stamp) ? row.version & COUNT_MASK : null;
    }

    private static Row read(Database source, String stamp, String clause) {
        String text = select(source, stamp, "CONCAT(" + (source.isMysql ? "uses" : "xmin") + ", ' ', stamp)", clause);
        if (text == null) return Row.ABSENT;
        String[] parts = text.split(" ", -1);
        return new Row(Long.parseLong(parts[0]), parts[1]);
    }

    /** PostgreSQL gets the query with its savepoint, and so without parameters. A digest needs no escaping. */
    private static String select(Database source, String stamp, String value, String clause) {
        String name = LockedRows.digestOf(stamp);
        String query = "SELECT " + value + " FROM holdfast_guards WHERE name = ";
        if (source.isMysql)
            return source.query(query + "?" + clause, row -> row.getString(1), (Object) Utf8.encode(name));
        return source.ask(query + "'" + name + "'" + clause);
    }

    private static void requireUnchanged(boolean isUnchanged) {
        if (isUnchanged) return;
        String text = "another holder of the lock has committed, and this transaction may have missed its writes";
        throw HoldfastException.of("HF_RETRY", text + SqlErrors.REPEAT + ". To avoid this, " + SqlErrors.LOCK_FIRST);
    }
}
