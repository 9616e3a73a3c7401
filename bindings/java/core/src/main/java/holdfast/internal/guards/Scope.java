// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Packets;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.values.Mark;
import holdfast.internal.values.Results;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;

/**
 * The guard and the mark of one transaction, from holdfast_open to holdfast_close. The arguments are literals in ASCII,
 * so that no charset can change them, and no driver needs a round trip to prepare a statement.
 */
final class Scope {
    private static final SecureRandom RANDOM = new SecureRandom();
    private static final HexFormat HEX = HexFormat.of();
    private static final String DONE = "done:";
    private static final String CLOSED = "closed";
    /** MySQL's error for a text that exceeds max_allowed_packet. */
    private static final String OVERFLOW = "1301";

    // The flags of holdfast_begin's last argument.
    private static final int RAISES = 1;
    private static final int FOLLOWS_LOCK = 8;

    private final Database database;
    private final Mark mark;
    final String nonce = newNonce();

    /** The mark may be null. */
    Scope(Database database, Mark mark) {
        this.database = database;
        this.mark = mark;
    }

    private static String newNonce() {
        byte[] bytes = new byte[16];
        RANDOM.nextBytes(bytes);
        return HEX.formatHex(bytes);
    }

    /** Guards the stamps and opens the mark. Returns the stored result if the work is done, or null if it must run. */
    byte[] open(List<String> stamps, long wait) {
        if (!database.isMysql) return resultOf(stateOf(call("holdfast_open", opening(stamps, wait))));
        try {
            call("holdfast_open", opening(stamps, wait));
        } catch (HoldfastException e) {
            if (!SqlErrors.isRefusal(e, OVERFLOW)) throw e;
            return readLargeResult();
        }
        return readResult();
    }

    /**
     * MySQL's {@link #open} for a new transaction.
     *
     * @param raises whether a repeated call raises an error, so that only such a call has to read the answer
     * @param followsLock whether the last statement was holdfast_begin_work
     */
    byte[] begin(List<String> stamps, long wait, boolean raises, boolean followsLock) {
        try {
            int flags = (raises ? RAISES : 0) | (followsLock ? FOLLOWS_LOCK : 0);
            call("holdfast_begin", opening(stamps, wait), Integer.toString(flags));
            if (raises || mark == null) return null;
        } catch (HoldfastException e) {
            if (SqlErrors.isRefusal(e, OVERFLOW)) return readLargeResult();
            if (!SqlErrors.isRefusal(e, "LK006")) throw e;
        }
        return readResult();
    }

    /** Proves that this is still the transaction that was opened, and stores the result, which may be null. */
    void close(byte[] stored) {
        String answer = call("holdfast_close", hexKey(), hex(stored));
        if (!database.isMysql && !stateOf(answer).equals(CLOSED)) throw unknown(answer);
    }

    /** On MySQL, it takes the mark of {@link #open} back. */
    void undo() {
        call("holdfast_undo", hexKey());
    }

    /** Like {@link #close}, but only for PostgreSQL. */
    Witness closeWithWitness(byte[] stored) {
        String close = invocation("holdfast_close", hexKey(), hex(stored));
        String state = stateOf(database.send("SELECT concat(" + close + ", txid_current()) AS v"));
        if (!state.matches(CLOSED + "\\d+")) throw unknown(state);
        return new Witness(state.substring(CLOSED.length()), null);
    }

    /** The close after {@link #begin}. Returns null unless it leaves a witness. */
    Witness end(byte[] stored, boolean leavesWitness) {
        call("holdfast_end", hex(stored), Boolean.toString(leavesWitness));
        return leavesWitness ? new Witness(nonce, database.catalog()) : null;
    }

    /** Replaces the close after a failed work. MySQL lists its scopes in a variable that no rollback resets. */
    void forget(Throwable reason) {
        try {
            if (database.isMysql) database.send("SELECT SUBSTR(@holdfast_scopes, 66) INTO @holdfast_scopes");
        } catch (HoldfastException e) {
            reason.addSuppressed(e); // an outer scope then fails to close
        }
    }

    private String opening(List<String> stamps, long wait) {
        String request = literal(mark == null ? "" : mark.request());
        String keep = Long.toString(mark == null ? 1 : mark.keep());
        return String.join(", ", literal(String.join(",", stamps)), hexKey(), request, keep, Long.toString(wait));
    }

    private byte[] readResult() {
        String answer = database.send("SELECT @holdfast_answer AS v");
        return answer == null && mark != null ? readLargeResult() : resultOf(stateOf(answer));
    }

    /**
     * The routine cannot give a stored result whose hexadecimal form exceeds a packet, but it has locked that row. The
     * conditions keep an answer that is missing for another reason from passing for a result.
     */
    private byte[] readLargeResult() {
        String sql = "SELECT result FROM holdfast_done WHERE name = UNHEX(?) AND request = ? "
                + "AND LENGTH(result) > @@max_allowed_packet / 4 LOCK IN SHARE MODE";
        byte[] result = database.query(sql, row -> row.getBytes(1), mark.hexKey(), mark.request());
        if (result == null) throw unknown(null);
        return result;
    }

    private byte[] resultOf(String state) {
        if (state.equals("run")) return null;
        if (mark == null) throw unknown(state);
        if (state.equals("mismatch")) throw mark.mismatch();
        if (state.equals("unfinished")) throw mark.unfinished();
        if (state.equals("bare")) return Results.ofBytes(new byte[0]);
        if (!state.startsWith(DONE)) throw unknown(state);
        try {
            return HEX.parseHex(state, DONE.length(), state.length());
        } catch (IllegalArgumentException e) {
            throw unknown(state);
        }
    }

    private String stateOf(String answer) {
        String prefix = "hf1:" + nonce + ":";
        if (answer == null || !answer.startsWith(prefix)) throw unknown(answer);
        return answer.substring(prefix.length());
    }

    private String call(String routine, String... arguments) {
        String call = invocation(routine, arguments);
        Packets.requireRoom(database, call.length());
        return database.send(database.isMysql ? "CALL " + call : "SELECT " + call + " AS v");
    }

    private String invocation(String routine, String... arguments) {
        return routine + "(" + literal(nonce) + ", " + String.join(", ", arguments) + ")";
    }

    private static String hex(byte[] stored) {
        return literal(stored == null ? "" : HEX.formatHex(stored));
    }

    private String hexKey() {
        return literal(mark == null ? "" : mark.hexKey());
    }

    /** Quotes hexadecimal digits or stamps, which need no escaping. */
    private static String literal(String ascii) {
        return ascii.isEmpty() ? "'-'" : "'" + ascii + "'";
    }

    static HoldfastException unknown(String answer) {
        return HoldfastException.of(
                "HF_ETRANSACTION",
                "the database has given the unknown answer '%.80s'; ".formatted(answer)
                        + "check that no proxy or option of the driver changes or delays answers");
    }
}
