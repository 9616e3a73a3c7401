// SPDX-License-Identifier: MIT
package holdfast;

import java.lang.System.Logger.Level;
import java.sql.SQLException;
import java.util.List;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * One call's part in take-over. MySQL logs nothing about it, and shows a blocker only outside a transaction.
 *
 * @param names the locks that the call waits for, or else its key
 */
record TakeOver(Tally tally, List<String> names) {
    /** In milliseconds. */
    static final long SHORTEST_SILENCE = 1000;

    private static final String ENDED = "if take-over is on, it may have ended this transaction because it was silent: "
            + "see docs/operation/take-over.md";
    private static final Pattern REPORT = Pattern.compile("take-over has ended[^;\\n]*");

    /** Adds a note to the error of a lost connection. The message of another library's error cannot be changed. */
    static void noteEnded(Throwable error) {
        // Hibernate's find() may return null after the loss, which then shows only in the failed rollback.
        boolean showsInRollback = Stream.of(error.getSuppressed()).anyMatch(SqlErrors::isLostConnection);
        if (!showsInRollback && !SqlErrors.isLostConnection(error)) return;
        if (error instanceof HoldfastException own) own.note = ENDED;
        else error.addSuppressed(HoldfastException.of("HF_EREFUSED", ENDED));
    }

    /** Runs statements that may take over. PostgreSQL reports that in a warning, and MySQL in an error. */
    <T> T watchAndGet(Database database, Supplier<T> statements) {
        if (!database.isMysql) database.onWarning = this::noteIfReported;
        try {
            return statements.get();
        } catch (HoldfastException e) {
            if (database.isMysql) noteIfReported(e.getMessage());
            throw e;
        } finally {
            database.onWarning = null;
        }
    }

    void watch(Database database, Runnable statements) {
        watchAndGet(database, () -> {
            statements.run();
            return null;
        });
    }

    /** A routine that takes over while it waits tells that only in the words of a warning or an error. */
    private void noteIfReported(String text) {
        Matcher report = REPORT.matcher(String.valueOf(text));
        if (report.find()) note(report.group());
    }

    private void noteIfEnded(Database database) {
        String report = database.send("SELECT @holdfast_ended AS v");
        if (report != null) note(report);
    }

    private void note(String report) {
        tally.count(Figure.TAKE_OVERS);
        String line = report + ", while this program waited for " + Names.show(names);
        System.getLogger("holdfast").log(Level.WARNING, line);
    }

    /** Tells whether a call on MySQL has waited in vain while take-over is on. */
    static boolean isAskedFor(HoldfastException error) {
        return error.getCause() instanceof SQLException cause && "45205".equals(cause.getSQLState());
    }

    /** Ends the transaction of an earlier holder that is silent, so that the next call passes. */
    void endSilent(Database database, String stamp) {
        try {
            database.send("CALL holdfast_end_silent('" + stamp + "')");
            noteIfEnded(database);
        } catch (HoldfastException e) {
            warnOfFailure(e);
        }
    }

    /** Ends the silent holders of transaction locks. The list is the first argument of holdfast_lock. */
    void endSilentHolders(Database database, String list) {
        database.send("CALL holdfast_end_silent_holders(" + list + ")");
        noteIfEnded(database);
    }

    static void warnOfFailure(Throwable error) {
        EventLog.FAILED_TAKE_OVERS.write("take-over has failed: " + error.getMessage());
    }
}
