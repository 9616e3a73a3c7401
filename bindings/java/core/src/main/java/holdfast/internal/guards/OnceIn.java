// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Utf8;
import holdfast.internal.base.Work;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.Refusals;
import holdfast.internal.counts.Tally;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.Savepoint;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.values.Cancellation;
import holdfast.internal.values.Encoding;
import holdfast.internal.values.Mark;
import holdfast.internal.values.Options;
import java.sql.Connection;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** One call of {@code Jdbc.onceIn}. It opens a {@link Scope} under a savepoint. */
public final class OnceIn {
    /** The codes after which a call that has not begun its work has written nothing. */
    private static final Set<String> HARMLESS = Set.of("HF_BUSY", "HF_MISMATCH", "HF_RESULT_LOST");

    private static final Map<Connection, Thread> USERS = new ConcurrentHashMap<>();

    private final Database database;
    private final Mark mark;
    private final Deadline deadline;
    private final Scope scope;
    /** Null unless a framework commits the connection. */
    private final Framework.Managed managed;

    private boolean hasBegun;
    private List<Object> unsentBefore;

    private OnceIn(Database database, Mark mark, long wait) {
        this.database = database;
        this.mark = mark;
        deadline = Deadline.in(wait);
        scope = new Scope(database, mark);
        managed = Framework.CURRENT.transactionOf(database.connection);
    }

    public static <T, E extends Exception> T call(
            Connection connection, String key, Encoding<T> codec, Work<T, E> work, Map<String, Object> terms) throws E {

        if (!Set.of(Options.REQUEST, "keep", "wait").containsAll(terms.keySet())) {
            throw HoldfastException.of("HF_EINVALID", "onceIn has only the options request, keep and waitAtMost");
        }
        OnceIn once = new OnceIn(Database.single(connection), Mark.of(key, terms), Database.waitOf(terms));
        Framework.CURRENT.beforeOnce(key);
        Thread user = USERS.putIfAbsent(connection, Thread.currentThread());
        if (user != null && user != Thread.currentThread()) {
            throw HoldfastException.of("HF_ETRANSACTION", "another thread is in onceIn on this connection");
        }
        try {
            return once.run(codec, work);
        } finally {
            if (user == null) USERS.remove(connection);
        }
    }

    public static boolean isRunning() {
        return USERS.containsValue(Thread.currentThread());
    }

    private <T, E extends Exception> T run(Encoding<T> codec, Work<T, E> work) throws E {
        LockedRows rows = LockedRows.of(database.connection);
        int rowsBefore = rows == null ? 0 : rows.count();
        Savepoint savepoint = Savepoint.ifPossible(database);
        try {
            byte[] done = Refusals.during(Tally.PROCESS, this::findOrOpen);
            T result = done == null ? runAndComplete(codec, work, rows) : codec.decode(mark.key(), done);
            if (savepoint != null) savepoint.release();
            if (done != null) Tally.PROCESS.count(Figure.TX_REPEATED);
            return result;
        } catch (Throwable error) {
            if (rows != null) rows.rollBackTo(rowsBefore);
            undo(savepoint, error);
            throw error;
        }
    }

    /** Returns the stored result if the work is done, or else writes the mark and returns null. */
    private byte[] findOrOpen() {
        byte[] done = findGarbledMark();
        if (done != null) return done;
        TakeOver takeOver = new TakeOver(Tally.PROCESS, List.of(mark.key()));
        return takeOver.watchAndGet(database, () -> scope.open(List.of(), deadline.rest()));
    }

    /**
     * Returns the result of a mark that an earlier release has stored under a garbled key, or null. That client sent
     * the key as text, which MySQL misreads after a SET NAMES that the driver does not know of. A key in which letters
     * have become question marks may be anyone's, and is not used.
     */
    private byte[] findGarbledMark() {
        String key = mark.key();
        if (!database.isMysql || key.chars().allMatch(letter -> letter < 128)) return null;
        String hexKey = database.query("SELECT LOWER(HEX(CONVERT(? USING utf8mb4)))", row -> row.getString(1), key);
        String garbled = Utf8.decode(HexFormat.of().parseHex(hexKey));
        if (garbled.equals(key) || questionMarks(garbled) != questionMarks(key) || !Mark.isKey(garbled)) return null;
        Scope probe = new Scope(database, new Mark(garbled, mark.request(), mark.keep()));
        byte[] done = probe.open(List.of(), deadline.rest());
        if (done == null) probe.undo();
        return done;
    }

    private static long questionMarks(String text) {
        return text.chars().filter(letter -> letter == '?').count();
    }

    private <T, E extends Exception> T runAndComplete(Encoding<T> codec, Work<T, E> work, LockedRows rows) throws E {
        try {
            if (managed != null) prepareManaged();
            hasBegun = true;
            T result = work.run();
            Cancellation.requireNone(mark.key());
            Encoding.Encoded<T> encoded = codec.encode(mark.key(), result);
            scope.close(encoded.stored());
            int added = 1 + Sweep.rowsOf(encoded.stored());
            if (rows != null) Sweep.sometimesAfter(rows, added);
            else Sweep.sometimesThrough(null, database, added);
            return encoded.result();
        } catch (Throwable error) {
            scope.forget(error);
            throw error;
        }
    }

    private void prepareManaged() {
        managed.prepareMark(database.connection);
        unsentBefore = managed.unsentWrites();
    }

    /** Rolls the work and the mark back. If more or less than that is undone, the transaction must not go on. */
    private void undo(Savepoint savepoint, Throwable error) {
        boolean isHarmless = !hasBegun && error instanceof HoldfastException own && HARMLESS.contains(own.code());
        boolean isUndone = savepoint == null ? isHarmless : savepoint.undo(error);
        if (managed != null) {
            // No savepoint undoes what an ORM has yet to send, and it would commit without the mark.
            boolean isWhole = isUndone && (!hasBegun || managed.unsentWrites().equals(unsentBefore));
            if (!isWhole) managed.failCommit(mark.key(), error);
        } else if (!isUndone) {
            reportLostTransaction(error, savepoint == null);
        }
    }

    /** The error itself suffices if it is Holdfast's own refusal, or if the connection is closed and cannot commit. */
    private void reportLostTransaction(Throwable error, boolean isStillOpen) {
        if (Database.call(database.connection::isClosed)) return;
        if (isStillOpen || !database.isAutoCommit()) database.forbidWrites(error);
        if (!hasBegun || saysRollBack(error)) return;
        String code = SqlErrors.conflictOf(error) != null ? "HF_RETRY" : "HF_ETRANSACTION";
        throw HoldfastException.of(
                code,
                "the work of " + mark.key() + " has failed and ended the whole transaction, "
                        + "so earlier calls in it may be lost" + SqlErrors.REPEAT + ": " + error,
                error);
    }

    private static boolean saysRollBack(Throwable error) {
        return error instanceof HoldfastException known
                && (known.code().equals("HF_RETRY") || known.code().equals("HF_ETRANSACTION"));
    }
}
