// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import holdfast.HoldfastException;
import holdfast.internal.base.Causes;
import holdfast.internal.base.Note;
import java.sql.SQLException;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Gives Holdfast's codes to the errors of a database. */
public final class SqlErrors {
    public static final String REPEAT = "; roll back and repeat the transaction";
    public static final String LOCK_FIRST =
            "take all locks in the outer call, give that call retries, or run the transaction at READ COMMITTED";
    public static final String OR_LOCK_ONLY = "if the lock protects no rows, give it lockOnly";
    private static final String NAME_IN_USE = "; another transaction uses this name, and is slow or frozen";
    private static final String TAKE_OVER =
            "; if that transaction is stuck, end it by hand, or let holdfast_take_over() end the silent holders of "
                    + "transaction locks: see docs/operation/take-over.md";
    private static final String WITHOUT_GUARDS = Framework.CURRENT.adviceWithoutGuards();
    private static final String GRANT =
            "; grant this account the rights that docs/operation/schema.md lists" + WITHOUT_GUARDS;
    private static final Pattern OWN_CODE = Pattern.compile("holdfast (LK\\d+)");
    private static final Pattern OPEN_STREAM = Pattern.compile("^Streaming result set \\S+@(\\p{XDigit}{1,8}) ");

    /** Its pattern is sought in the error's {@link #codeOf code}, a space, and its message. */
    private record Refusal(Pattern pattern, String code, String advice) {
        Refusal(String pattern, String code, String advice) {
            this(Pattern.compile(pattern), code, advice);
        }
    }

    private static final List<Refusal> REFUSALS = List.of(
            new Refusal("^LK00[125]", "HF_STALE", ""),
            new Refusal("^(55P03|1205) .*take-over", "HF_BUSY", NAME_IN_USE),
            new Refusal("^(55P03|1205) ", "HF_BUSY", NAME_IN_USE + TAKE_OVER),
            new Refusal("^LK0(04|10|11|14|15|17)", "HF_ETRANSACTION", ""),
            new Refusal("^1449 ", "HF_ETRANSACTION", "; create that account, and grant it rights on this database"),
            new Refusal(
                    "^(25006|1792) |^S1009 Connection is read-only",
                    "HF_ETRANSACTION",
                    "; guards and marks are writes, so use a transaction that is not read-only, on the primary"),
            new Refusal(
                    "^LK003 .*no open mark|^25P0|^3B001|^1305 .*SAVEPOINT",
                    "HF_ETRANSACTION",
                    "; no transaction is open, or it has failed or was ended by the work"),
            new Refusal("^LK003", "HF_EINVALID", ""),
            new Refusal("^(42883|42P01) ", "HF_ETRANSACTION", adviceToInstall(false) + WITHOUT_GUARDS),
            new Refusal("^(1305|1146) ", "HF_ETRANSACTION", adviceToInstall(true) + WITHOUT_GUARDS),
            new Refusal("^(42501|1370|1142) ", "HF_ETRANSACTION", GRANT));

    private SqlErrors() {}

    public static String adviceToInstall(boolean isMysql) {
        return "; the schema's owner must install it on the primary, with installGuards(), the starter's "
                + "holdfast.guards.install=true, or the output of 'holdfast schema --guards "
                + (isMysql ? "mysql'" : "postgresql'");
    }

    /** Translates the error of one of Holdfast's own statements. */
    public static HoldfastException translate(SQLException error) {
        if (isConflict(error)) return HoldfastException.of("HF_RETRY", firstLine(error) + remedyOf(error), error);
        String text = codeOf(error) + " " + error.getMessage();
        for (Refusal refusal : REFUSALS) {
            if (refusal.pattern().matcher(text).find()) {
                return HoldfastException.of(refusal.code(), firstLine(error) + refusal.advice(), error);
            }
        }
        boolean isOutage = reportsLoss(error) || "08001".equals(error.getSQLState());
        return HoldfastException.of(isOutage ? "HF_EUNREACHABLE" : "HF_EREFUSED", error.getMessage(), error);
    }

    /** MySQL's routines have one number for an old snapshot and for a rollback during a wait. */
    private static String remedyOf(SQLException conflict) {
        boolean mayBeSnapshot = numberOf(conflict).matches("31008|1020");
        return mayBeSnapshot ? REPEAT + ". If it has read before this lock, " + LOCK_FIRST : REPEAT;
    }

    /** Adds the likely reason if holdfast_end_work or its table is missing or denied, although the lock was taken. */
    public static RuntimeException explainProof(RuntimeException error) {
        String outOfReach = "1044|1046|1109|1142|1146|1305|1370|42501|42883";
        if (!(error.getCause() instanceof SQLException cause)
                || !numberOf(cause).matches(outOfReach)) return error;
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
        return String.valueOf(error.getSQLState()).matches("57P01|0800[0367]|08S01")
                || numberOf(error).matches("1927|2006|2013")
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
