// SPDX-License-Identifier: MIT
// Code generated from src/transaction/errors.toml by scripts/tools/write-tables. DO NOT EDIT.

package holdfast.internal.jdbc;

import java.util.List;
import java.util.regex.Pattern;

public final class ErrorTable {
    private ErrorTable() {}

    record Refusal(List<String> codes, Pattern pattern, String status, String advice) {}

    public static final List<String> STALE =
            List.of("LK001", "LK002", "LK005");
    public static final List<String> CONFLICT =
            List.of("40001", "40P01", "1213", "1020", "LK008");
    public static final List<String> OLD_SNAPSHOT =
            List.of("1020", "LK008");
    public static final List<String> TIMEOUT =
            List.of("55P03", "1205");
    public static final List<String> MISPLACED =
            List.of("LK004", "LK010", "LK011", "LK013");
    public static final List<String> NO_TRANSACTION =
            List.of("25P01", "3B001");
    public static final List<String> READ_ONLY =
            List.of("25006", "1792");
    public static final List<String> MISSING_ON_POSTGRESQL =
            List.of("42883", "42P01");
    public static final List<String> MISSING_ON_MYSQL =
            List.of("1305", "1146");
    public static final List<String> DENIED =
            List.of("42501", "1142", "1370");
    public static final List<String> OUT_OF_REACH =
            List.of("1044", "1046", "1109", "1142", "1146", "1305", "1370");
    public static final List<String> NEEDS_REPAIR =
            List.of("LK014", "LK015", "LK017");
    public static final List<String> MAY_NOT_INSTALL =
            List.of("42501", "25006", "1044", "1142", "1227", "1290", "1370", "1792", "1836");
    public static final List<String> LOST_CONNECTION =
            List.of("57P01", "08000", "08003", "08006", "08007", "1927", "2006", "2013");
    static final String REPEAT =
            "roll back and repeat the transaction";
    static final String LOCK_FIRST =
            "take all locks in the outer call, give that call retries, or run the " +
            "transaction at READ COMMITTED";
    static final String INSTALL_ON_POSTGRESQL =
            "the schema's owner must install it on the primary, with installGuards(), the" +
            " starter's holdfast.guards.install=true, or the output of 'holdfast schema " +
            "--guards postgresql'";
    static final String INSTALL_ON_MYSQL =
            "the schema's owner must install it on the primary, with installGuards(), the" +
            " starter's holdfast.guards.install=true, or the output of 'holdfast schema " +
            "--guards mysql'";

    static final List<Refusal> REFUSALS = List.of(
            new Refusal(List.of("LK001", "LK002", "LK005"),
                    Pattern.compile(""), "HF_STALE",
                    ""),
            new Refusal(List.of("1020", "LK008"),
                    Pattern.compile(""), "HF_RETRY",
                    "; roll back and repeat the transaction. If it has read before this lock, " +
                    "take all locks in the outer call, give that call retries, or run the " +
                    "transaction at READ COMMITTED"),
            new Refusal(List.of("40001", "40P01", "1213", "1020", "LK008"),
                    Pattern.compile(""), "HF_RETRY",
                    "; roll back and repeat the transaction"),
            new Refusal(List.of("55P03", "1205"),
                    Pattern.compile("take-over"), "HF_BUSY",
                    "; another transaction uses this name, and is slow or frozen"),
            new Refusal(List.of("55P03", "1205"),
                    Pattern.compile(""), "HF_BUSY",
                    "; another transaction uses this name, and is slow or frozen; if that " +
                    "transaction is stuck, end it by hand, or let holdfast_take_over() end the " +
                    "silent holders of transaction locks: see docs/operation/take-over.md"),
            new Refusal(List.of("LK004", "LK010", "LK011", "LK013", "LK014", "LK015", "LK017"),
                    Pattern.compile(""), "HF_ETRANSACTION",
                    ""),
            new Refusal(List.of("25P01", "3B001", "25P03", "25P04"),
                    Pattern.compile(""), "HF_ETRANSACTION",
                    "; no transaction is open, or the work has ended it"),
            new Refusal(List.of("LK003", "1305"),
                    Pattern.compile("no open mark|SAVEPOINT"), "HF_ETRANSACTION",
                    "; no transaction is open, or the work has ended it"),
            new Refusal(List.of("25P02"),
                    Pattern.compile(""), "HF_ETRANSACTION",
                    "; a statement has failed and its error was ignored, so roll back"),
            new Refusal(List.of("LK003"),
                    Pattern.compile(""), "HF_EINVALID",
                    ""),
            new Refusal(List.of("25006", "1792"),
                    Pattern.compile(""), "HF_ETRANSACTION",
                    "; guards and marks are writes, so use a transaction that is not read-only, " +
                    "on the primary"),
            new Refusal(List.of("42883", "42P01"),
                    Pattern.compile(""), "HF_ETRANSACTION",
                    "; the schema's owner must install it on the primary, with installGuards(), " +
                    "the starter's holdfast.guards.install=true, or the output of 'holdfast " +
                    "schema --guards postgresql'{without_guards}"),
            new Refusal(List.of("1305", "1146"),
                    Pattern.compile(""), "HF_ETRANSACTION",
                    "; the schema's owner must install it on the primary, with installGuards(), " +
                    "the starter's holdfast.guards.install=true, or the output of 'holdfast " +
                    "schema --guards mysql'{without_guards}"),
            new Refusal(List.of("42501", "1142", "1370"),
                    Pattern.compile(""), "HF_ETRANSACTION",
                    "; grant this account the rights that docs/operation/schema.md " +
                    "lists{without_guards}"),
            new Refusal(List.of("1449"),
                    Pattern.compile(""), "HF_ETRANSACTION",
                    "; create that account, and grant it rights on this database"));
}
