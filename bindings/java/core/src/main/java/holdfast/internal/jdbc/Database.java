// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Libraries;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/** Sends Holdfast's own statements on a connection of the application, and translates their errors. */
public final class Database {
    /** How long a statement waits for another transaction by default, in milliseconds. */
    public static final long WAIT = 10_000;

    /** A wait of a hundred years stands for one without a limit. */
    private static final long ENDLESS = 36_500 * 86_400_000L;
    /** How long a statement that waits for no other transaction may take, in milliseconds. */
    private static final int ANSWER_TIMEOUT = 10_000;

    private static final Pattern ROUTINE_CALL = Pattern.compile("(CALL |SELECT (concat\\()?)holdfast_");
    private static final Pattern ARGUMENT = Pattern.compile("'([^']*)'|(?<=, )\\d+");

    private static final Class<?> DRUID = Libraries.find("com.alibaba.druid.pool.DruidPooledConnection");
    private static final Class<?> PGJDBC = Libraries.find("org.postgresql.core.BaseConnection");

    /** A step that uses JDBC. */
    public interface Call<T> {
        T run() throws SQLException;
    }

    /** A step that uses JDBC and has no result. */
    public interface Action {
        void run() throws SQLException;
    }

    /** Reads the first row of an answer. */
    public interface Reader<T> {
        T read(ResultSet row) throws SQLException;
    }

    public final Connection connection;
    public final boolean isMysql;
    /** It gets the server's warnings, unless it is null. On MySQL, reading them would cost a round trip. */
    public Consumer<String> onWarning;

    /** Refuses any other database than PostgreSQL, MySQL and MariaDB. */
    public Database(Connection connection) {
        this.connection = connection;
        String product = productOf(connection);
        isMysql = "MySQL".equals(product) || "MariaDB".equals(product);
        if (!canHaveGuards(connection)) {
            String text = "this connection leads to " + product + ", but the guards need PostgreSQL, MySQL or MariaDB";
            String forTests = "; to test Spring's annotations on jdbc:h2:mem:, set holdfast.url=memory:";
            throw HoldfastException.of(
                    "HF_ETRANSACTION",
                    "H2".equals(product) ? text + forTests : text + Framework.CURRENT.adviceWithoutGuards());
        }
    }

    /** Like the constructor, for guards and marks, which must all reach the same database. */
    public static Database single(Connection connection) {
        Database database = new Database(connection);
        Shards.requireOne(connection);
        return database;
    }

    public static boolean canHaveGuards(Connection connection) {
        return productOf(connection) instanceof String product && product.matches("MySQL|MariaDB|PostgreSQL");
    }

    /** Tells whether the isolation level of the connection hides the commits after its transaction's first read. */
    public static boolean hidesCommits(Connection connection) {
        return call(connection::getTransactionIsolation) >= Connection.TRANSACTION_REPEATABLE_READ;
    }

    /** Returns the end of a call's waits, or null if it has no limit. */
    public static Deadline limitOf(Map<String, Object> options) {
        return options.get("wait") instanceof Long wait && wait < ENDLESS ? Deadline.in(wait) : null;
    }

    /** Returns how long a call may wait in the database, in milliseconds. */
    public static long waitOf(Map<String, Object> options) {
        return options.get("wait") instanceof Long wait && wait < ENDLESS ? wait : WAIT;
    }

    /** Returns the name of the database, which the drivers know without a round trip. */
    public static String productOf(Connection connection) {
        return call(() -> connection.getMetaData().getDatabaseProductName());
    }

    public static <T> T call(Call<T> call) {
        try {
            return call.run();
        } catch (SQLException e) {
            throw SqlErrors.translate(e);
        }
    }

    public static void perform(Action action) {
        call(() -> {
            action.run();
            return null;
        });
    }

    /** Tells whether the connection comes from Druid, whose wall filter refuses SQL that it cannot parse. */
    public boolean isBehindDruid() {
        return DRUID != null && call(() -> connection.isWrapperFor(DRUID));
    }

    public boolean isAutoCommit() {
        return call(connection::getAutoCommit);
    }

    /** Returns MySQL's current database, which the drivers know without a round trip. */
    public String catalog() {
        return call(connection::getCatalog);
    }

    /** Returns a text that tells databases and their schemas apart. It may cost a round trip. */
    public String address() {
        return addressOf(connection);
    }

    public static String addressOf(Connection connection) {
        return call(
                () -> connection.getMetaData().getURL() + " " + connection.getCatalog() + " " + connection.getSchema());
    }

    /**
     * Returns the database or the search path that was chosen on the connection, as far as its driver knows without a
     * round trip. PostgreSQL reports the search path since version 18.
     */
    public static Object choiceOn(Connection connection) {
        String product = productOf(connection);
        if ("MySQL".equals(product) || "MariaDB".equals(product)) return call(connection::getCatalog);
        Object driver = Wrappers.find(connection, PGJDBC);
        try {
            return driver == null
                    ? null
                    : ((Map<?, ?>) Libraries.get(driver, "getParameterStatuses")).get("search_path");
        } catch (ReflectiveOperationException e) {
            return null;
        }
    }

    /** Runs the action in this database of MySQL, and then goes back to the current one. */
    public void inCatalog(String catalog, Runnable action) {
        String current = catalog();
        boolean isElsewhere = !Objects.equals(current, catalog);
        if (isElsewhere) choose(catalog);
        try {
            action.run();
        } finally {
            if (isElsewhere) choose(current);
        }
    }

    private void choose(String catalog) {
        promptly(() -> {
            connection.setCatalog(catalog);
            return null;
        });
    }

    /** Makes sure that a later commit finds nothing to commit. */
    public void rollBackOrAbort() throws SQLException {
        try {
            if (!connection.getAutoCommit()) connection.rollback();
        } catch (SQLException e) {
            connection.abort(Runnable::run);
        }
    }

    /**
     * Rolls back on MySQL, and keeps a caller that ignores the error from writing without its locks. PostgreSQL does
     * that by itself. A failure is added to the reason.
     */
    public void forbidWrites(Throwable reason) {
        if (!isMysql) return;
        try {
            if (connection.getAutoCommit()) send("ROLLBACK");
            else rollBackOrAbort();
            send("START TRANSACTION READ ONLY");
        } catch (SQLException | HoldfastException e) {
            reason.addSuppressed(e);
        }
    }

    /**
     * Fails if PostgreSQL would answer the commit with a silent rollback. The driver is asked if possible, which saves
     * a round trip.
     *
     * @param hasLocked whether the transaction is known to have begun, so that the work has ended it if none is open
     */
    public void requireNoFailure(boolean hasLocked) {
        String state = stateInDriver();
        if (state == null) sendPromptly("SELECT 1");
        if (hasLocked && "IDLE".equals(state)) {
            String text = "the work has ended its transaction, so its writes may be lost, or may have committed; "
                    + "leave the commit and the rollback to the transaction's manager";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }
        if (!"FAILED".equals(state)) return;
        String text = "the transaction has failed at a statement whose error was caught, and cannot commit; "
                + "let such an error pass, or roll back to a savepoint";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }

    /** Tells whether PostgreSQL's driver is known not to have begun the transaction yet. */
    boolean isIdle() {
        return "IDLE".equals(stateInDriver());
    }

    private String stateInDriver() {
        Object driver = Wrappers.find(connection, PGJDBC);
        try {
            return driver == null
                    ? null
                    : Libraries.get(driver, "getTransactionState").toString();
        } catch (ReflectiveOperationException e) {
            return null;
        }
    }

    /** Sends a statement as it is, without preparing it. Returns its first value, or null if it has none. */
    public String send(String sql) {
        if (ROUTINE_CALL.matcher(sql).lookingAt() && isBehindDruid()) return sendPrepared(sql);
        return call(() -> {
            try (Statement statement = connection.createStatement()) {
                statement.setEscapeProcessing(false);
                return firstRow(statement, () -> statement.execute(sql), row -> row.getString(1));
            }
        });
    }

    /** Like {@link #send}, but on PostgreSQL an error does not fail the application's transaction. */
    public String ask(String query) {
        if (isMysql) return send(query);
        AtomicReference<String> value = new AtomicReference<>();
        Savepoint.around(this, query, sql -> value.set(call(() -> firstValueOf(sql))));
        return value.get();
    }

    private String firstValueOf(String statements) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            boolean hasRows = statement.execute(statements);
            if (!hasRows && !statement.getMoreResults()) return null;
            return firstRow(statement, () -> true, row -> row.getString(1));
        }
    }

    /** Druid keeps statistics for each text, so there the arguments become parameters. */
    private String sendPrepared(String call) {
        List<Object> values = new ArrayList<>();
        String text = ARGUMENT.matcher(call).replaceAll(found -> {
            values.add(found.group(1) != null ? found.group(1) : Long.valueOf(found.group()));
            return "?";
        });
        return query(text, row -> row.getString(1), values.toArray());
    }

    /** Like {@link #send}, but the driver closes the connection if the answer does not come in time. */
    public String sendPromptly(String sql) {
        return promptly(() -> send(sql));
    }

    /** A statement's own timeout would not help, because it needs an answer from the server too. */
    <T> T promptly(Call<T> step) {
        int former = limitNetworkTimeout();
        try {
            return call(step);
        } finally {
            if (former >= 0) restoreNetworkTimeout(former);
        }
    }

    /** Returns the former timeout, or -1 if that stays. ShardingSphere has none. */
    private int limitNetworkTimeout() {
        try {
            int former = connection.getNetworkTimeout();
            if (former > 0 && former <= ANSWER_TIMEOUT) return -1;
            connection.setNetworkTimeout(Runnable::run, ANSWER_TIMEOUT);
            return former;
        } catch (SQLException | UnsupportedOperationException e) {
            return -1;
        }
    }

    private void restoreNetworkTimeout(int former) {
        try {
            connection.setNetworkTimeout(Runnable::run, former);
        } catch (SQLException e) {
            // The connection is closed.
        }
    }

    public void execute(String sql, Object... values) {
        query(sql, row -> null, values);
    }

    /** Runs a prepared statement. Returns what the reader makes of its first row, or null if it has none. */
    public <T> T query(String sql, Reader<T> reader, Object... values) {
        return call(() -> {
            try (PreparedStatement statement = connection.prepareStatement(sql)) {
                for (int i = 0; i < values.length; i++) statement.setObject(i + 1, values[i]);
                return firstRow(statement, statement::execute, reader);
            }
        });
    }

    private <T> T firstRow(Statement statement, Call<Boolean> execute, Reader<T> reader) throws SQLException {
        try (ResultSet rows = execute.run() ? statement.getResultSet() : null) {
            return rows != null && rows.next() ? reader.read(rows) : null;
        } finally {
            if (onWarning != null) passOnWarnings(statement);
        }
    }

    private void passOnWarnings(Statement statement) {
        try {
            for (SQLWarning each = statement.getWarnings(); each != null; each = each.getNextWarning()) {
                onWarning.accept(each.getMessage());
            }
        } catch (SQLException | UnsupportedOperationException e) {
            // A broken connection or a wrapper may refuse, which must not change the statement's outcome.
        }
    }
}
