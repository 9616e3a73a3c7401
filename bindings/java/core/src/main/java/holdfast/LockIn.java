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

    private final Tally tally;
    private final Refresh refresh;

    LockIn(Collection<String> names, long wait, DataSource pool, Tally tally, Refresh refresh) {
        if (names.isEmpty()) throw HoldfastException.of("HF_EINVALID", "lockIn needs the name of a lock");
        digests = names.stream().map(LockIn::digestOf).distinct().sorted().toList();
        this.names = List.copyOf(names);
        deadline = Deadline.in(Math.min(wait, WAIT_MAX));
        this.pool = pool;
        this.tally = tally;
        this.refresh = refresh;
    }

    static LockIn of(Collection<String> names, Option... options) {
        Map<String, Object> terms = Option.collect(options);
        if (!Set.of("wait", Option.POOL, Option.REFRESH).containsAll(terms.keySet())) {
            throw HoldfastException.of(
                    "HF_EINVALID", "lockIn has only the options waitAtMost, refresh and takeOverThrough");
        }
        long wait = (Long) terms.getOrDefault("wait", Database.WAIT);
        return new LockIn(names, wait, (DataSource) terms.get(Option.POOL), Tally.PROCESS, Refresh.of(terms));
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

    PrefixWait beginWait() {
        return new PrefixWait(tally, names);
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
        if (managed != null) managed.lockIn(() -> take(rows, true), refresh);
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
            DataSource source = pool != null ? pool : rows.dataSource;
            if (joins) join(rows.database, source);
            else send(rows.database, source, false);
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
            join(database, pool);
            Framework.CURRENT.forgetReads(refresh);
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

    /** Locks and counts the wait. An {@link Attempt} counts its own, which begins before it has a connection. */
    private void join(Database database, DataSource source) {
        PrefixWait wait = beginWait();
        try {
            send(database, source, true);
            wait.end(true);
        } catch (RuntimeException | Error e) {
            wait.end(e instanceof HoldfastException.Busy);
            Refusals.count(tally, e);
            throw e;
        }
    }

    private void send(Database database, DataSource source, boolean joins) {
        String list = "'#holdfast-digests:" + String.join(",", digests) + "'";
        String call = "holdfast_lock(" + list + ", " + left() + ")";
        String sql = (database.isMysql ? "CALL " : "SELECT ") + call;
        TakeOver takeOver = new TakeOver(tally, names);
        try {
            if (database.isMysql) HolderWatch.during(database, source, list, takeOver, () -> database.send(sql));
            else if (joins) takeOver.watch(database, () -> sendUnderSavepoint(database, sql));
            else takeOver.watch(database, () -> database.send(sql));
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
