// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Utf8;
import holdfast.internal.base.Work;
import holdfast.internal.counts.PrefixWait;
import holdfast.internal.counts.Refusals;
import holdfast.internal.counts.Tally;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.jdbc.Savepoint;
import holdfast.internal.jdbc.Shards;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.values.Mark;
import holdfast.internal.values.Names;
import holdfast.internal.values.Options;
import holdfast.internal.values.Refresh;
import java.sql.Connection;
import java.util.Collection;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.LongConsumer;
import java.util.stream.Stream;
import javax.sql.DataSource;

/** One request for transaction locks. Its wait begins when it is created. */
public final class LockIn {
    private static final int NAMES_IN_MESSAGE = 5;
    private static final long WAIT_MAX = Integer.MAX_VALUE;
    private static final ScopedValue<Thread> WORKER = ScopedValue.newInstance();

    /** Sorted, and without duplicates. */
    public final List<String> digests;
    /** The same for the shared names, without those that are also exclusive. */
    public final List<String> shared;

    private final List<String> names;
    private final Deadline deadline;
    /** The pool that the caller has given for take-over, or null. */
    private final DataSource pool;

    private final Tally tally;
    private final Refresh refresh;

    public LockIn(
            Collection<String> exclusive,
            Collection<String> sharedNames,
            long wait,
            DataSource pool,
            Tally tally,
            Refresh refresh) {
        names = Stream.concat(exclusive.stream(), sharedNames.stream()).toList();
        if (names.isEmpty()) throw HoldfastException.of("HF_EINVALID", "lockIn needs the name of a lock");
        digests = digestsOf(exclusive).toList();
        shared = digestsOf(sharedNames)
                .filter(digest -> Collections.binarySearch(digests, digest) < 0)
                .toList();
        deadline = Deadline.in(Math.min(wait, WAIT_MAX));
        this.pool = pool;
        this.tally = tally;
        this.refresh = refresh;
    }

    public static LockIn of(Collection<String> names, Map<String, Object> terms) {
        if (!Set.of("wait", Options.SHARED_NAMES, Options.POOL, Options.REFRESH, Options.LOCK_ONLY)
                .containsAll(terms.keySet())) {
            throw HoldfastException.of(
                    "HF_EINVALID",
                    "lockIn has only the options waitAtMost, shared, refresh, lockOnly and takeOverThrough");
        }
        long wait = Database.waitOf(terms);
        DataSource pool = (DataSource) terms.get(Options.POOL);
        return new LockIn(names, Options.sharedNamesOf(terms), wait, pool, Tally.PROCESS, Refresh.of(terms));
    }

    private static Stream<String> digestsOf(Collection<String> names) {
        return names.stream().map(LockIn::digestOf).distinct().sorted();
    }

    /** Returns the call of the routine that takes these locks, up to the end of its names. */
    static String beginning(String tag, List<String> digests, List<String> shared) {
        String list = digests.isEmpty() ? "-" : String.join(",", digests);
        if (shared.isEmpty()) return "holdfast_begin_work('" + tag + "', '" + list + "'";
        return "holdfast_begin_shared('" + tag + "', '" + list + "', '" + String.join(",", shared) + "'";
    }

    private static String digestOf(String name) {
        Names.check(name);
        Names.checkUnreserved(name);
        return Mark.sha256(Utf8.encode(name)).substring(0, 32);
    }

    /** A tag need only differ from the others of its session, so it spares all threads a shared SecureRandom. */
    static String newTag() {
        ThreadLocalRandom random = ThreadLocalRandom.current();
        return HexFormat.of().toHexDigits(random.nextLong()) + HexFormat.of().toHexDigits(random.nextLong());
    }

    /** Tells whether the thread runs work under such a lock, in a transaction whose end Holdfast cannot see. */
    public static boolean isInWork() {
        return WORKER.isBound() && WORKER.get() == Thread.currentThread();
    }

    /** Returns the milliseconds that are left of the wait. */
    public long left() {
        return Math.max(deadline.left(), 0);
    }

    public PrefixWait beginWait() {
        return new PrefixWait(tally, names);
    }

    /** Locks in a transaction that Holdfast has just begun, and rolls back after any failure. */
    public void takeFirst(LockedRows rows) {
        take(rows, false);
    }

    /** Locks in the caller's transaction, and runs the work unless it is null. */
    public <T, E extends Exception> T around(Connection connection, Work<T, E> work) throws E {
        LockedRows rows = LockedRows.of(connection);
        if (rows == null) return onBareConnection(Database.single(connection), work);
        Framework.Managed managed = Framework.CURRENT.transactionOf(connection);
        if (managed != null) takeIn(managed, rows);
        else take(rows, true);
        return work == null ? null : work.run();
    }

    private void takeIn(Framework.Managed managed, LockedRows rows) {
        Reload reload = Framework.CURRENT.reload(refresh);
        ReloadAhead ahead = new ReloadAhead(rows.database.connection, reload, shared);
        managed.lockIn(() -> ahead.around(digests, this::left, () -> take(rows, true)), reload);
    }

    /** Returns whether any name is new to the transaction. */
    private boolean take(LockedRows rows, boolean joins) {
        if (rows.wouldWaitForOwnThread(digests, shared)) {
            String text = "an outer transaction of this thread holds " + this + ", so this one would wait for it in "
                    + "vain; remove REQUIRES_NEW, or make the call after the outer transaction";
            throw HoldfastException.of("HF_WOULD_DEADLOCK", text);
        }
        boolean precedesScope = !joins && rows.owner == TransactionOwner.SCOPE; // which overwrites the permission
        LongConsumer request = rows.database.isMysql
                ? wait -> rows.lock(digests, shared, wait, !precedesScope)
                : wait -> lockOnPostgresql(rows.database, null, wait, joins);
        try {
            if (joins) join(rows.database, rows, request);
            else send(rows.database, rows, request);
        } catch (HoldfastException.Retry e) {
            if (rows.database.isMysql) rows.rollBackTo(0); // a deadlock has freed all rows
            throw e;
        }
        return rows.add(LockedRows.entriesOf(digests, shared));
    }

    private <T, E extends Exception> T onBareConnection(Database database, Work<T, E> work) throws E {
        Permission permission = new Permission(database);
        String tag = work == null || database.isMysql ? null : newTag();
        LongConsumer request = database.isMysql
                ? wait -> permission.lock(digests, shared, List.of(), wait, work != null)
                : wait -> lockOnPostgresql(database, tag, wait, true);
        join(database, null, request);
        Sweep.sometimesThrough(pool, database, names.size());
        try {
            Framework.CURRENT.reload(refresh).afterLock();
            if (work == null) return null;
            T result = ScopedValue.where(WORKER, Thread.currentThread()).call(work::run);
            requireOpen(database);
            if (database.isMysql) permission.prove(true);
            else proveOnPostgresql(database, tag);
            return result;
        } catch (Throwable error) {
            permission.revoke(error);
            throw error;
        }
    }

    private void requireOpen(Database database) {
        if (!Database.call(database.connection::isClosed)) return;
        String text = "the work under " + this + " has closed its connection or hidden its loss, so its writes may be "
                + "lost, or may have committed; commit and close after the call";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }

    /**
     * The tag is null if no proof follows the work. Without a savepoint, PostgreSQL would answer the caller's commit
     * after a timeout with a silent rollback.
     */
    private void lockOnPostgresql(Database database, String tag, long wait, boolean joins) {
        String call = tag == null && shared.isEmpty()
                ? "holdfast_lock('#holdfast-digests:" + String.join(",", digests) + "'"
                : beginning(tag == null ? "-" : tag, digests, shared);
        String sql = "SELECT " + call + ", " + wait + ")";
        if (!joins) database.send(sql);
        else if (Shards.wraps(database.connection)) Shards.sendOrForbidCommit(database, () -> database.send(sql));
        else Savepoint.around(database, sql, database::send);
    }

    private static void proveOnPostgresql(Database database, String tag) {
        try {
            database.sendPromptly("SELECT holdfast_end_work('" + tag + "')");
        } catch (HoldfastException e) {
            throw SqlErrors.explainProof(e);
        }
    }

    /** Locks and counts the wait. An {@code Attempt} counts its own, which begins before it has a connection. */
    private void join(Database database, LockedRows rows, LongConsumer request) {
        PrefixWait wait = beginWait();
        try {
            send(database, rows, request);
            wait.end(true);
        } catch (RuntimeException | Error e) {
            wait.end(e instanceof HoldfastException.Busy);
            Refusals.count(tally, e);
            throw e;
        }
    }

    /** The request gets its wait. The rows are null on a bare connection. */
    private void send(Database database, LockedRows rows, LongConsumer request) {
        TakeOver takeOver = new TakeOver(tally, names);
        try {
            if (database.isMysql) sendAndLook(database, rows, takeOver, request);
            else takeOver.watch(database, () -> request.accept(left()));
        } catch (HoldfastException e) {
            HoldfastException explained = explain(e, rows != null || pool != null);
            if (explained != e) Stream.of(e.getSuppressed()).forEach(explained::addSuppressed);
            throw explained;
        }
    }

    private void sendAndLook(Database database, LockedRows rows, TakeOver takeOver, LongConsumer request) {
        try {
            request.accept(left());
        } catch (HoldfastException e) {
            boolean isBusy = TakeOver.isAskedFor(e);
            // With innodb_rollback_on_timeout, a timeout comes as LK008.
            if (!isBusy && !(left() == 0 && SqlErrors.isRefusal(e, "LK008"))) throw e;
            List<String> all = Stream.concat(digests.stream(), shared.stream()).toList();
            boolean hasEnded = pool != null && takeOver.lookThrough(pool, database.catalog(), all);
            if (!hasEnded && rows != null) takeOver.lookAtEnd(rows, all);
            if (!hasEnded || !isBusy) throw e;
            request.accept(Math.max(left(), TakeOver.PATIENCE));
        }
    }

    private HoldfastException explain(HoldfastException error, boolean canLook) {
        if (error instanceof HoldfastException.Retry retry) return SqlErrors.explainSnapshot(retry);
        if (!(error instanceof HoldfastException.Busy)) return error;
        String detail = ": " + SqlErrors.firstLine(error.getCause());
        if (TakeOver.isAskedFor(error)) {
            detail = canLook
                    ? "; take-over ends that transaction only if it is silent: see docs/operation/take-over.md"
                    : "; take-over needs a second connection, so give the call Option.takeOverThrough(pool)";
        }
        return busy(detail, error.getCause());
    }

    public HoldfastException busy(String detail, Throwable cause) {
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
