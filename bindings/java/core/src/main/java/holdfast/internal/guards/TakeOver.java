// SPDX-License-Identifier: MIT
package holdfast.internal.guards;

import holdfast.HoldfastException;
import holdfast.internal.base.Daemons;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.EventLog;
import holdfast.internal.base.Interrupts;
import holdfast.internal.base.Note;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.Tally;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.values.Names;
import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.sql.DataSource;

/**
 * One call's part in take-over. MySQL logs nothing about it, and shows a blocker only outside a transaction.
 *
 * @param names the locks that the call waits for, or else its key
 */
public record TakeOver(Tally tally, List<String> names) {
    /** In milliseconds. */
    public static final long SHORTEST_SILENCE = 1000;

    /** In milliseconds, how long a call waits for a look through a pool, which its fellow waiters may fill. */
    public static final long PATIENCE = 1000;

    private static final String ENDED =
            "take-over may have ended this transaction because it was silent: " + "see docs/operation/take-over.md";
    private static final Pattern REPORT = Pattern.compile("take-over has ended[^;\\n]*");

    /** Each future tells whether its look has ended a holder. */
    private static final Map<Request, CompletableFuture<Boolean>> QUEUED = new ConcurrentHashMap<>();

    private record Request(DataSource pool, String catalog, List<String> rows) {}

    /** Adds a note to the error of a lost connection. The message of another library's error cannot be changed. */
    public static void noteEnded(Throwable error) {
        // Hibernate's find() may return null after the loss, which then shows only in the failed rollback.
        boolean showsInRollback = Stream.of(error.getSuppressed()).anyMatch(SqlErrors::isLostConnection);
        if (!showsInRollback && !SqlErrors.isLostConnection(error)) return;
        if (error instanceof HoldfastException own) own.addSuppressed(new Note(ENDED));
        else error.addSuppressed(HoldfastException.of("HF_EUNREACHABLE", ENDED));
    }

    /** Runs statements that may take over. PostgreSQL reports that in a warning, and MySQL in an error. */
    public <T> T watchAndGet(Database database, Supplier<T> statements) {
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

    public static boolean isReportedIn(HoldfastException error) {
        return REPORT.matcher(error.getMessage()).find();
    }

    private void note(String report) {
        tally.count(Figure.TAKE_OVERS);
        String line = report + ", while this program waited for " + Names.show(names);
        System.getLogger("holdfast").log(Level.WARNING, line);
    }

    /** Tells whether a call on MySQL has waited in vain, and should look for a silent holder. */
    public static boolean isAskedFor(HoldfastException error) {
        return error.getCause() instanceof SQLException cause && "45205".equals(cause.getSQLState());
    }

    /**
     * Looks for silent holders of these stamps or digests once the waiter's transaction has ended, so that the next
     * call passes. It uses the waiter's connection, unless Hibernate has returned that to its pool by then.
     */
    void lookAtEnd(LockedRows waiter, List<String> rows) {
        Database database = waiter.database;
        Request request = new Request(Framework.CURRENT.poolOf(waiter.dataSource), database.catalog(), rows);
        waiter.atEnd(() -> {
            try {
                if (!database.connection.isClosed()) look(database, request);
                else if (request.pool != null) queue(request);
            } catch (SQLException | RuntimeException e) {
                warnOfFailure(e);
            }
        });
    }

    /** Returns whether a look has ended a holder in time. If the pool is full, the look comes after the call. */
    boolean lookThrough(DataSource source, String catalog, List<String> rows) {
        DataSource pool = Framework.CURRENT.poolOf(source);
        if (pool == null) return false;
        CompletableFuture<Boolean> hasEnded = queue(new Request(pool, catalog, rows));
        Interrupts.awaitUntil(hasEnded, Deadline.in(PATIENCE));
        return hasEnded.getNow(false);
    }

    private CompletableFuture<Boolean> queue(Request request) {
        return QUEUED.computeIfAbsent(request, key -> {
            CompletableFuture<Boolean> answer = new CompletableFuture<>();
            Daemons.start("holdfast-take-over", () -> answer.complete(borrowAndLook(request)));
            return answer;
        });
    }

    private boolean borrowAndLook(Request request) {
        try (Connection connection = request.pool.getConnection()) {
            return look(new Database(connection), request);
        } catch (SQLException | RuntimeException e) {
            warnOfFailure(e);
            return false;
        } finally {
            QUEUED.remove(request);
        }
    }

    private boolean look(Database database, Request request) {
        String call = "CALL holdfast_end_silent('" + String.join(",", request.rows) + "')";
        database.inCatalog(request.catalog, () -> database.sendPromptly(call));
        String report = database.sendPromptly("SELECT @holdfast_ended AS v");
        if (report != null) note(report);
        return report != null;
    }

    private static void warnOfFailure(Throwable error) {
        EventLog.FAILED_TAKE_OVERS.write("take-over has failed: " + error.getMessage());
    }
}
