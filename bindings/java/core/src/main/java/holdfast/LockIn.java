// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javax.sql.DataSource;

/** One request for transaction locks, which the routine holdfast_lock takes. Its wait begins when it is created. */
final class LockIn {
    private static final int NAME_MAX = 1024;
    private static final int NAMES_IN_MESSAGE = 5;
    private static final long WAIT_MAX = Integer.MAX_VALUE;
    private static final ThreadLocal<Boolean> IS_IN_WORK = ThreadLocal.withInitial(() -> false);

    /** Sorted, and without duplicates. */
    final List<String> digests;

    private final List<String> names;
    private final Deadline deadline;
    /** The pool that the caller has given for take-over, or null. */
    private final DataSource pool;

    LockIn(Collection<String> names, long wait, DataSource pool) {
        if (names.isEmpty()) throw HoldfastException.of("HF_EINVALID", "lockIn needs the name of a lock");
        digests = names.stream().map(LockIn::digestOf).distinct().sorted().toList();
        this.names = List.copyOf(names);
        deadline = Deadline.in(Math.min(wait, WAIT_MAX));
        this.pool = pool;
    }

    static LockIn of(Collection<String> names, Option... options) {
        Map<String, Object> terms = Option.collect(options);
        if (!Set.of("wait", Option.POOL).containsAll(terms.keySet())) {
            throw HoldfastException.of("HF_EINVALID", "lockIn has only the options waitAtMost and takeOverThrough");
        }
        return new LockIn(names, (Long) terms.getOrDefault("wait", Database.WAIT), (DataSource) terms.get(Option.POOL));
    }

    private static String digestOf(String name) {
        byte[] bytes = name != null && Utf8.canEncode(name) ? Utf8.encode(name) : new byte[0];
        if (bytes.length == 0 || bytes.length > NAME_MAX || name.indexOf(0) >= 0) {
            String text = "the name of a lock needs 1 to 1,024 bytes in UTF-8, and no NUL or lone surrogate";
            throw HoldfastException.of("HF_EINVALID", text);
        }
        return Mark.sha256(bytes).substring(0, 32);
    }

    /** Tells whether the thread runs work under such a lock, in a transaction whose end Holdfast cannot see. */
    static boolean isInWork() {
        return IS_IN_WORK.get();
    }

    /** Returns the milliseconds that are left of the wait. */
    long left() {
        return Math.max(deadline.left(), 0);
    }

    /** Locks in a transaction that Holdfast has just begun, and rolls back after any failure. */
    void takeFirst(HeldRows rows) {
        take(rows, false);
    }

    /** Locks in the caller's transaction, and runs the work. */
    <T, E extends Exception> T around(Connection connection, Jdbc.LockedWork<T, E> work) throws E {
        HeldRows rows = HeldRows.of(connection);
        if (rows == null) return permitDuring(Database.single(connection), work);
        Framework.Managed managed = Framework.CURRENT.transactionOf(connection);
        if (managed != null) managed.lockIn(() -> take(rows, true));
        else take(rows, true);
        return work.run();
    }

    /** Returns whether any name is new to the transaction. */
    private boolean take(HeldRows rows, boolean joins) {
        if (rows.wouldWaitForOwnThread(digests)) {
            String text = "an outer transaction of this thread holds " + this + ", so this one would wait for it in "
                    + "vain; remove REQUIRES_NEW, or make the call after the outer transaction";
            throw HoldfastException.of("HF_WOULD_DEADLOCK", text);
        }
        rows.expectPermission();
        try {
            send(rows.database, pool != null ? pool : rows.dataSource, joins);
        } catch (HoldfastException.Retry e) {
            if (rows.database.isMysql) rows.rollBackTo(0); // a deadlock has freed all rows
            throw e;
        }
        return rows.add(digests);
    }

    private <T, E extends Exception> T permitDuring(Database database, Jdbc.LockedWork<T, E> work) throws E {
        String length = database.isMysql ? database.send("SELECT LENGTH(@holdfast_passed) AS v") : null;
        Connection driver = Wrappers.innermost(database.connection);
        boolean wasInWork = isInWork();
        try {
            send(database, pool, true);
            Framework.CURRENT.forgetReads();
            IS_IN_WORK.set(true);
            return work.run();
        } catch (HoldfastException.Retry e) {
            length = null; // a deadlock has also freed the rows of outer calls
            throw e;
        } finally {
            IS_IN_WORK.set(wasInWork);
            String earlier = length == null ? "NULL" : "LEFT(@holdfast_passed, " + length + ")";
            if (database.isMysql) HeldRows.reducePermission(database, driver, earlier);
        }
    }

    private void send(Database database, DataSource source, boolean joins) {
        String list = "'#holdfast-digests:" + String.join(",", digests) + "'";
        String call = "holdfast_lock(" + list + ", " + left() + ")";
        try {
            if (database.isMysql) HolderWatch.during(database, source, list, () -> database.send("CALL " + call));
            else if (joins) sendUnderSavepoint(database, "SELECT " + call);
            else database.send("SELECT " + call);
        } catch (HoldfastException e) {
            throw explain(e, source != null);
        }
    }

    /** Without a savepoint, PostgreSQL would answer a commit after a timeout with a silent rollback. */
    private static void sendUnderSavepoint(Database database, String statement) {
        if (Shards.wraps(database.connection)) Shards.sendOrForbidCommit(database, () -> database.send(statement));
        else Savepoint.around(database, statement, database::send);
    }

    private HoldfastException explain(HoldfastException error, boolean hasPool) {
        if (SqlErrors.isMissingRoutine(error)) {
            String text = "this database lacks holdfast_lock, or this account may not call it; install the schema "
                    + "again, as with installGuards() or holdfast.guards.install=true, and grant that routine: ";
            return HoldfastException.of(
                    "HF_ETRANSACTION", text + SqlErrors.firstLine(error.getCause()), error.getCause());
        }
        if (error instanceof HoldfastException.Retry retry) return Jdbc.explainSnapshot(retry, "; use READ COMMITTED");
        if (!(error instanceof HoldfastException.Busy)) return error;
        String detail = ": " + SqlErrors.firstLine(error.getCause());
        if (TakeOver.isAskedFor(error)) {
            detail = hasPool
                    ? "; take-over is on, and ends that transaction only if it is silent"
                    : "; take-over is on, but needs a second connection, so give the call Option.takeOverThrough(pool)";
        }
        return busy(detail, error.getCause());
    }

    HoldfastException busy(String detail, Throwable cause) {
        String text = "another transaction holds " + this + "; try again later, or wait longer";
        return HoldfastException.of("HF_BUSY", text + detail, cause);
    }

    @Override
    public String toString() {
        if (names.size() == 1) return "the lock " + names.get(0);
        String first = String.join(", ", names.subList(0, Math.min(names.size(), NAMES_IN_MESSAGE)));
        return "one of the locks " + first + (names.size() > NAMES_IN_MESSAGE ? ", ..." : "");
    }
}
