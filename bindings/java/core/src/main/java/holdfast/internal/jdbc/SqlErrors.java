// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import holdfast.HoldfastException;
import holdfast.internal.base.Causes;
import holdfast.internal.base.Note;
import java.sql.SQLException;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Gives Holdfast's codes to the errors of a database. */
public final class SqlErrors {
    public static final String REPEAT = "; " + ErrorTable.REPEAT;
    public static final String LOCK_FIRST = ErrorTable.LOCK_FIRST;
    public static final String OR_LOCK_ONLY = "if the lock protects no rows, give it lockOnly";
    private static final String WITHOUT_GUARDS = Framework.CURRENT.adviceWithoutGuards();
    private static final Pattern OWN_CODE = Pattern.compile("holdfast (LK\\d+)");
    private static final Pattern OPEN_STREAM = Pattern.compile("^Streaming result set \\S+@(\\p{XDigit}{1,8}) ");

    private SqlErrors() {}

    public static String adviceToInstall(boolean isMysql) {
        return "; " + (isMysql ? ErrorTable.INSTALL_ON_MYSQL : ErrorTable.INSTALL_ON_POSTGRESQL);
    }

    /** Translates the error of one of Holdfast's own statements. */
    public static HoldfastException translate(SQLException error) {
        String code = codeInTable(error);
        for (ErrorTable.Refusal refusal : ErrorTable.REFUSALS) {
            if (!refusal.codes().contains(code)) continue;
            if (!refusal.pattern().matcher(String.valueOf(error.getMessage())).find()) continue;
            String advice = refusal.advice().replace("{without_guards}", WITHOUT_GUARDS);
            return HoldfastException.of(refusal.status(), firstLine(error) + advice, error);
        }
        boolean isOutage = reportsLoss(error) || "08001".equals(error.getSQLState());
        return HoldfastException.of(isOutage ? "HF_EUNREACHABLE" : "HF_EREFUSED", error.getMessage(), error);
    }

    /** Connector/J refuses a write on a read-only connection itself, and MySQL has more numbers for a conflict. */
    private static String codeInTable(SQLException error) {
        String code = codeOf(error);
        if (code.equals("S1009") && firstLine(error).startsWith("Connection is read-only")) return "25006";
        return isConflict(error) && !ErrorTable.CONFLICT.contains(code) ? "40001" : code;
    }

    /** Adds the likely reason if holdfast_end_work or its table is missing or denied, although the lock was taken. */
    public static RuntimeException explainProof(RuntimeException error) {
        if (!(error.getCause() instanceof SQLException cause)) return error;
        String code = numberOf(cause);
        if (!ErrorTable.OUT_OF_REACH.contains(code) && !code.matches("42501|42883")) return error;
        String text =
                "cannot prove that the work has kept its lock; if it has chosen another database, schema or role, "
                        + "it must switch back before it returns: ";
        return HoldfastException.of("HF_ETRANSACTION", text + error.getMessage(), cause);
    }

    /** Adds the remedy to PostgreSQL's refusal of a SET TRANSACTION that has come after a guard. */
    public static void explainLateSetting(Throwable error) {
        SQLException refusal = find(error, cause -> "25001".equals(cause.getSQLState()));
        if (refusal == null || !firstLine(refusal).contains("SET TRANSACTION")) return;
        if (Stream.of(error.getSuppressed()).anyMatch(Note.class::isInstance)) return;
        String text = "a lock's guard is a query, so set the isolation level with @Transactional; ";
        error.addSuppressed(new Note(text + OR_LOCK_ONLY));
    }

    /**
     * Reports a commit that may have been sent. The cause is the driver's error if there is one, because rules for
     * retries may look for Spring's exceptions among the causes.
     */
    public static HoldfastException inDoubt(Throwable error) {
        Throwable cause = Objects.requireNonNullElse(find(error, any -> true), error);
        String text =
                "the commit may or may not have succeeded; repeat a call that has a key, or else look at the data: ";
        return HoldfastException.of("HF_EINDOUBT", text + firstLine(cause), cause);
    }

    /** Returns the conflict with another transaction that has caused this error, or null if there is none. */
    public static SQLException conflictOf(Throwable error) {
        return find(error, SqlErrors::isConflict);
    }

    /** Tells whether this error stems from a refusal of Holdfast's schema, such as LK012. */
    public static boolean isRefusal(Throwable error, String code) {
        return find(error, cause -> codeOf(cause).equals(code)) != null;
    }

    /**
     * Connector/J refuses each statement while a result is streamed. Returns the identity hash of that result, or null
     * after any other error.
     */
    public static Long openStreamOf(Throwable error) {
        SQLException cause = find(error, any -> true);
        Matcher stream = OPEN_STREAM.matcher(cause == null ? "" : firstLine(cause));
        return stream.find() ? Long.valueOf(stream.group(1), 16) : null;
    }

    /** Any other error of a commit may come from a pooler or from a server that is going down, after its success. */
    public static boolean isCertainRefusal(Throwable error) {
        // Bad data, a constraint, a failed transaction, a missing object or right, and the errors that routines raise.
        Predicate<SQLException> isOfClass =
                cause -> String.valueOf(cause.getSQLState()).matches("(22|23|25|42|45|LK|P0)...");
        return find(error, isOfClass.or(SqlErrors::isConflict)) != null;
    }

    /** Tells whether this error stems from the loss of an open connection. */
    public static boolean isLostConnection(Throwable error) {
        return find(error, SqlErrors::reportsLoss) != null;
    }

    /** PgBouncer has one SQLSTATE for all its errors, and HikariCP has none for a connection that it has dropped. */
    private static boolean reportsLoss(SQLException error) {
        return ErrorTable.LOST_CONNECTION.contains(String.valueOf(error.getSQLState()))
                || ErrorTable.LOST_CONNECTION.contains(numberOf(error))
                || "08S01".equals(error.getSQLState())
                || firstLine(error).contains("server conn crashed")
                || (error.getSQLState() == null && firstLine(error).equals("Connection is closed"));
    }

    /** Returns the schema's code, such as LK001, or else the server's. A wrapper may have kept only the message. */
    private static String codeOf(SQLException error) {
        Matcher own = OWN_CODE.matcher(String.valueOf(error.getMessage()));
        if (error.getErrorCode() == 0 && error.getSQLState() == null && own.find()) return own.group(1);
        return numberOf(error).replaceFirst("^31(0\\d\\d)$", "LK$1");
    }

    /** Returns MySQL's number of the error, or else its SQLSTATE. */
    static String numberOf(SQLException error) {
        return error.getErrorCode() != 0 ? Integer.toString(error.getErrorCode()) : String.valueOf(error.getSQLState());
    }

    private static SQLException find(Throwable error, Predicate<SQLException> test) {
        return (SQLException) Causes.of(error)
                .filter(cause -> cause instanceof SQLException found && test.test(found))
                .findFirst()
                .orElse(null);
    }

    public static String firstLine(Throwable error) {
        return String.valueOf(error.getMessage()).lines().findFirst().orElse("");
    }

    /** Connector/J also gives the SQLSTATE 40001 to error 1205, which is a timeout. */
    private static boolean isConflict(SQLException error) {
        return switch (error.getErrorCode()) {
            case 1213, 1020, 31008 -> true;
            case 1205 -> false;
            default -> "40001".equals(error.getSQLState()) || "40P01".equals(error.getSQLState());
        };
    }

    /** Adds the remedy to a conflict that stems from an old snapshot of PostgreSQL. Those of MySQL have it already. */
    public static HoldfastException explainSnapshot(HoldfastException.Retry conflict) {
        if (!(conflict.getCause() instanceof SQLException cause)
                || !numberOf(cause).equals("40001")) return conflict;
        String problem = ". The transaction's snapshot hides an earlier holder's commit; ";
        return HoldfastException.of("HF_RETRY", conflict.getMessage() + problem + LOCK_FIRST, cause);
    }
}
