// SPDX-License-Identifier: MIT
package holdfast;

import java.util.HexFormat;
import java.util.List;

/**
 * One call of {@link Jdbc#onceIn}. It opens a {@link Scope}. MySQL's scopes cannot serve for a key with a NUL, a deep
 * nesting or a very large result, so those go through holdfast_try_once and holdfast_complete.
 */
final class OnceIn {
    private static final String KEY = "CONVERT(UNHEX(?) USING utf8mb4)";

    /** MySQL nests eight scopes, of which a call of {@link Transactions} may have one. */
    private static final int MYSQL_DEPTH_MAX = 7;

    /** The largest result that goes to MySQL in hexadecimal, which doubles its size. */
    private static final int LITERAL_MAX = 256 * 1024;

    private static final ThreadLocal<Integer> DEPTH = ThreadLocal.withInitial(() -> 0);

    private record Answer(String state, byte[] result) {}

    private final Database database;
    private final Mark mark;
    private final long wait;
    /** Null unless a framework commits the connection. */
    private final Framework.Managed managed;

    private boolean hasBegun;
    private List<Object> unsentBefore;
    /** Null if holdfast_try_once has written the mark. */
    private Scope scope;

    OnceIn(Database database, Mark mark, long wait) {
        this.database = database;
        this.mark = mark;
        this.wait = wait;
        managed = Framework.CURRENT.transactionOf(database.connection);
    }

    <T, E extends Exception> T run(Codec<T> codec, Jdbc.LockedWork<T, E> work) throws E {
        LockedRows rows = LockedRows.of(database.connection);
        int rowsBefore = rows == null ? 0 : rows.count();
        Savepoint savepoint = new Savepoint(database);
        try {
            byte[] done = Refusals.during(Tally.PROCESS, () -> findOrOpen(savepoint));
            T result = done == null ? runAndComplete(codec, work) : codec.decode(mark.key(), done);
            savepoint.release();
            if (done != null) Tally.PROCESS.count(Figure.TX_REPEATED);
            return result;
        } catch (Throwable error) {
            if (rows != null) rows.rollBackTo(rowsBefore);
            undo(savepoint, error);
            throw error;
        }
    }

    private byte[] findOrOpen(Savepoint savepoint) {
        byte[] done = findGarbledMark(savepoint);
        if (done != null) return done;
        return new TakeOver(Tally.PROCESS, List.of(mark.key())).watchAndGet(database, this::open);
    }

    /** Returns the stored result if the work is done, or else writes the mark and returns null. */
    private byte[] open() {
        if (!fitsScope()) return tryOnce(mark.hexKey());
        Scope opening = new Scope(database, mark);
        try {
            byte[] done = opening.open(List.of(), wait);
            scope = opening;
            return done;
        } catch (HoldfastException e) {
            if (!opening.hasOverflowed(e)) throw e;
            return tryOnce(mark.hexKey());
        }
    }

    /**
     * A scope would store a key with a NUL under its digest. The onceIn of 0.9.0, which may share the database, looks
     * only under the key itself, and would run the work again.
     */
    private boolean fitsScope() {
        return !database.isMysql || (DEPTH.get() < MYSQL_DEPTH_MAX && mark.key().indexOf(0) < 0);
    }

    /** Like {@link #open}, without a scope. It cannot tell unfinished work from work without a result. */
    private byte[] tryOnce(String hexKey) {
        Answer answer = database.query(
                call("holdfast_try_once", "?, ?, ?"),
                row -> new Answer(row.getString(1), row.getBytes(2)),
                hexKey,
                mark.request(),
                mark.keep(),
                wait);
        String state = answer == null ? null : answer.state();
        if ("run".equals(state)) return null;
        if ("mismatch".equals(state)) throw mark.mismatch();
        if (!"done".equals(state) || answer.result() == null) throw Scope.unknown(state);
        if (answer.result().length == 0) throw mark.unfinished();
        return answer.result();
    }

    /**
     * Returns the result of a mark that an earlier release has stored under a garbled key, or null. That client sent
     * the key as text, which MySQL misreads after a SET NAMES that the driver does not know of. A key in which letters
     * have become question marks may be anyone's, and is not used.
     */
    private byte[] findGarbledMark(Savepoint savepoint) {
        String key = mark.key();
        if (!database.isMysql || key.chars().allMatch(letter -> letter < 128)) return null;
        String hexKey = database.query("SELECT LOWER(HEX(CONVERT(? USING utf8mb4)))", row -> row.getString(1), key);
        String garbled = Utf8.decode(HexFormat.of().parseHex(hexKey));
        if (garbled.equals(key) || questionMarks(garbled) != questionMarks(key) || !Mark.isKey(garbled)) return null;
        byte[] done = tryOnce(hexKey);
        if (done == null) savepoint.rollBack();
        return done;
    }

    private static long questionMarks(String text) {
        return text.chars().filter(letter -> letter == '?').count();
    }

    private <T, E extends Exception> T runAndComplete(Codec<T> codec, Jdbc.LockedWork<T, E> work) throws E {
        Codec.Encoded<T> encoded = runWork(codec, work);
        store(encoded.stored());
        return encoded.result();
    }

    private void store(byte[] stored) {
        Packets.requireRoom(database, stored.length);
        if (scope == null) complete(stored);
        else if (!database.isMysql || stored.length <= LITERAL_MAX) scope.close(stored);
        else if (fitsInHex(stored)) scope.closeWithBytes(stored);
        else storeWithoutHex(stored);
    }

    private void complete(byte[] stored) {
        database.execute(call("holdfast_complete", "?"), mark.hexKey(), stored);
    }

    /** MariaDB's HEX() gives NULL beyond max_allowed_packet. */
    private boolean fitsInHex(byte[] stored) {
        return database.send("SELECT LENGTH(HEX(REPEAT('x', " + stored.length + ")))") != null;
    }

    /**
     * holdfast_complete needs a mark of holdfast_try_once, which replaces only an expired one. So that routine runs at
     * the last second of MariaDB's clock. The completion sets the expiry by the true time.
     */
    private void storeWithoutHex(byte[] stored) {
        scope.close(null);
        String reopen = "SET STATEMENT timestamp = 2147483647 FOR " + call("holdfast_try_once", "?, ?, ?");
        database.execute(reopen, mark.hexKey(), mark.request(), mark.keep(), wait);
        complete(stored);
    }

    private <T, E extends Exception> Codec.Encoded<T> runWork(Codec<T> codec, Jdbc.LockedWork<T, E> work) throws E {
        DEPTH.set(DEPTH.get() + 1);
        try {
            if (managed != null) prepareManaged();
            hasBegun = true;
            T result = work.run();
            Interrupts.requireNone(mark.key());
            return codec.encode(mark.key(), result);
        } catch (Throwable error) {
            if (scope != null) scope.forget(error);
            throw error;
        } finally {
            DEPTH.set(DEPTH.get() - 1);
        }
    }

    private void prepareManaged() {
        managed.prepareMark(database.connection);
        unsentBefore = managed.unsentWrites();
    }

    private static String call(String routine, String parameters) {
        return "CALL " + routine + "(" + KEY + ", " + parameters + ")";
    }

    /** Rolls the work and the mark back. If more or less than that is undone, the transaction must not go on. */
    private void undo(Savepoint savepoint, Throwable error) {
        boolean isUndone = savepoint.undo(error);
        if (managed != null) {
            // No savepoint undoes what an ORM has yet to send, and it would commit without the mark.
            boolean isWhole = isUndone && (!hasBegun || managed.unsentWrites().equals(unsentBefore));
            if (!isWhole) managed.failCommit(mark.key(), error);
        } else if (!isUndone) {
            reportLostTransaction(error);
        }
    }

    /** The error itself suffices if it is Holdfast's own refusal, or if the connection is closed and cannot commit. */
    private void reportLostTransaction(Throwable error) {
        if (Database.call(database.connection::isClosed)) return;
        if (!database.isAutoCommit()) database.forbidWrites(error);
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
