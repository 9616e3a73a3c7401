// SPDX-License-Identifier: MIT
package holdfast;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;

/** The guard and once, in a transaction on PostgreSQL, MySQL or MariaDB that the application will commit. */
public final class Jdbc {
    private static final long WAIT = 10_000;
    private static final long DAY = 86_400_000;
    private static final AtomicLong SAVEPOINTS = new AtomicLong();
    private static final Map<Connection, Thread> USERS = new ConcurrentHashMap<>();
    private static final String[][] REFUSALS = {
        {"holdfast LK00[125]", "HF_STALE", ""},
        {"^(40001|40P01|1213|1020|31008) ", "HF_RETRY", "; roll back and repeat the transaction"},
        {"^(55P03|1205) ", "HF_BUSY", "; another transaction uses this name, and is slow or frozen"},
        {"LK004|no open mark|^25P0|^3B001|SAVEPOINT holdfast_", "HF_ETRANSACTION", "; no transaction, or a failed one"},
        {"^(42883|1305) ", "HF_ETRANSACTION", "; apply the output of 'holdfast schema --guards' to this database"},
    };

    /** Work that is done once. Its result may be null. */
    @FunctionalInterface
    public interface Work<E extends Exception> {
        String run() throws E;
    }

    private record Row(String state, byte[] result) {}

    private final Connection connection;
    private final boolean isMysql;

    private Jdbc(Connection connection) {
        this.connection = connection;
        try {
            isMysql = !connection.getMetaData().getDatabaseProductName().equals("PostgreSQL");
        } catch (SQLException e) {
            throw translate(e);
        }
    }

    /** Without the savepoint, PostgreSQL would answer a commit after a refusal with a silent rollback. */
    static void guard(Connection connection, List<String> stamps) {
        Jdbc jdbc = new Jdbc(connection);
        String sql = jdbc.isMysql ? "CALL holdfast_join(?, ?)"
                : "SAVEPOINT holdfast_guard; SELECT holdfast_join(?, ?); RELEASE holdfast_guard";
        if (stamps.isEmpty()) {
            throw HoldfastException.of("HF_EUNSUPPORTED", "only an exclusive grant with a fence can be guarded");
        }
        try {
            stamps.stream().sorted().forEach(stamp -> jdbc.run(sql, stamp, WAIT));
        } catch (HoldfastException e) {
            if (!jdbc.isMysql) jdbc.undo("holdfast_guard", e);
            throw e;
        }
    }

    /**
     * Runs the work in the transaction, unless an earlier run of this key has committed, and returns the result of that
     * one run. It needs no store, since a row commits with the work. If the work fails, its statements are rolled back.
     * The options are {@link Option#keep}, {@link Option#request} and {@link Option#waitAtMost} (by default 10 s).
     */
    public static <E extends Exception> String onceIn(Connection connection, String key, Work<E> work,
            Option... options) throws E {
        Jdbc jdbc = new Jdbc(connection);
        String savepoint = "holdfast_" + SAVEPOINTS.incrementAndGet();
        Thread user = USERS.putIfAbsent(connection, Thread.currentThread());
        if (user != null && user != Thread.currentThread()) {
            throw HoldfastException.of("HF_ETRANSACTION", "another thread is in onceIn on this connection");
        }
        try {
            jdbc.run("SAVEPOINT " + savepoint);
            String result = jdbc.runOnce(key, work, Option.collect(options));
            jdbc.run("RELEASE SAVEPOINT " + savepoint);
            return result;
        } catch (Throwable e) {
            jdbc.undo(savepoint, e);
            throw e;
        } finally {
            if (user == null) USERS.remove(connection);
        }
    }

    private <E extends Exception> String runOnce(String key, Work<E> work, Map<String, Object> terms) throws E {
        if (!Set.of("request", "keep", "wait").containsAll(terms.keySet())) {
            throw HoldfastException.of("HF_EINVALID", "onceIn has only the options request, keep and waitAtMost");
        }
        String call = isMysql ? "CALL " : "SELECT * FROM ";
        Row row = run(call + "holdfast_try_once(?, ?, ?, ?)", key, digest((String) terms.get("request")),
                terms.getOrDefault("keep", DAY), terms.getOrDefault("wait", WAIT));
        if (row.state().equals("done") && row.result().length == 0) {
            throw HoldfastException.of("HF_ETRANSACTION",
                    key + " has a mark but no result; this call is inside its work, or that has committed halfway");
        }
        if (row.state().equals("done")) return Results.decode(row.result());
        if (!row.state().equals("run")) throw HoldfastException.of("HF_MISMATCH", key + " had another request");
        String result = work.run();
        byte[] stored = Results.encode(result, Integer.MAX_VALUE);
        run(call + "holdfast_complete(?, ?)", key, stored.length > 0 ? stored : Results.EMPTY);
        return result;
    }

    private static String digest(String request) {
        if (request == null) return "";
        try {
            HexFormat hex = HexFormat.of();
            return hex.formatHex(MessageDigest.getInstance("SHA-256").digest(hex.parseHex(request)));
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError(e);
        }
    }

    private void undo(String savepoint, Throwable reason) {
        try {
            run("ROLLBACK TO SAVEPOINT " + savepoint);
            run("RELEASE SAVEPOINT " + savepoint);
        } catch (HoldfastException e) {
            reason.addSuppressed(e); // the transaction has ended already
        }
    }

    private Row run(String sql, Object... values) {
        try (PreparedStatement statement = connection.prepareStatement(sql)) {
            for (int i = 0; i < values.length; i++) statement.setObject(i + 1, values[i]);
            ResultSet rows = statement.execute() ? statement.getResultSet() : null;
            boolean answers = rows != null && rows.getMetaData().getColumnCount() == 2 && rows.next();
            return answers ? new Row(rows.getString(1), rows.getBytes(2)) : null;
        } catch (SQLException e) {
            throw translate(e);
        }
    }

    private static HoldfastException translate(SQLException e) {
        String text = (e.getErrorCode() != 0 ? e.getErrorCode() : e.getSQLState()) + " " + e.getMessage();
        for (String[] refusal : REFUSALS) {
            if (Pattern.compile(refusal[0]).matcher(text).find()) {
                return HoldfastException.of(refusal[1], e.getMessage().split("\n")[0] + refusal[2], e);
            }
        }
        return HoldfastException.of("HF_EREFUSED", e.getMessage(), e);
    }
}
