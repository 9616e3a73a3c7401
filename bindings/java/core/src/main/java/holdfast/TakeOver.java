// SPDX-License-Identifier: MIT
package holdfast;

import java.lang.System.Logger.Level;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The client's part of take-over. MySQL logs nothing about it, and shows a blocker only outside a transaction. */
final class TakeOver {
    /** In milliseconds. */
    static final long SHORTEST_SILENCE = 1000;

    private static final String ENDED = "if take-over is on, it may have ended this transaction because it was silent: "
            + "see docs/operation/take-over.md";
    private static final Pattern REPORT = Pattern.compile("take-over has ended[^;]*");

    private TakeOver() {}

    /** Adds a note to the error of a lost connection. The message of another library's error cannot be changed. */
    static void noteEnded(Throwable error) {
        // Hibernate's find() may return null after the loss, which then shows only in the failed rollback.
        boolean showsInRollback = Stream.of(error.getSuppressed()).anyMatch(SqlErrors::isLostConnection);
        if (!showsInRollback && !SqlErrors.isLostConnection(error)) return;
        if (error instanceof HoldfastException own) own.note = ENDED;
        else error.addSuppressed(HoldfastException.of("HF_EREFUSED", ENDED));
    }

    /** Logs the report of a take-over, if this text has one. The text may be null. */
    static void warnOf(String text) {
        Matcher report = REPORT.matcher(String.valueOf(text));
        if (report.find()) System.getLogger("holdfast").log(Level.WARNING, report.group());
    }

    /** Tells whether a guard that joins a transaction has waited in vain while take-over is on. */
    static boolean isAskedFor(HoldfastException error) {
        return error.getMessage().contains("CALL holdfast_end_silent");
    }

    /** Ends the transaction of an earlier holder that is silent, so that the next call passes. */
    static void endSilent(Database database, String stamp) {
        try {
            database.send("CALL holdfast_end_silent('" + stamp + "')");
            warnOf(database.send("SELECT @holdfast_ended AS v"));
        } catch (HoldfastException e) {
            warnOfFailure(e);
        }
    }

    /** Ends the silent holders of transaction locks. The list is the first argument of holdfast_lock. */
    static void endSilentHolders(Database database, String list) {
        database.send("CALL holdfast_end_silent_holders(" + list + ")");
        warnOf(database.send("SELECT @holdfast_ended AS v"));
    }

    static void warnOfFailure(Exception error) {
        System.getLogger("holdfast").log(Level.WARNING, "take-over has failed: " + error.getMessage());
    }
}
