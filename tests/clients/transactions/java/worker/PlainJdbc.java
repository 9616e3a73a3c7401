// SPDX-License-Identifier: MIT
import holdfast.Grant;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Store;
import holdfast.Transactions;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.concurrent.Callable;
import javax.sql.DataSource;

/** JDBC on a data source, without a framework. */
record PlainJdbc(DataSource pool) implements Library {
    /** The accounts on one connection. */
    record Table(Connection connection) implements Accounts {
        @Override
        public int read(String id) throws SQLException {
            try (PreparedStatement select = connection.prepareStatement("SELECT balance FROM account WHERE id = ?")) {
                select.setString(1, id);
                ResultSet row = select.executeQuery();
                row.next();
                return row.getInt(1);
            }
        }

        @Override
        public void write(String id, int balance) throws SQLException {
            String sql = "UPDATE account SET balance = ? WHERE id = ?";
            try (PreparedStatement update = connection.prepareStatement(sql)) {
                update.setInt(1, balance);
                update.setString(2, id);
                update.executeUpdate();
            }
        }

        @Override
        public void send(String sql) throws SQLException {
            try (Statement statement = connection.createStatement()) {
                statement.execute(sql);
            }
        }
    }

    @Override
    public Transactions<?> transactions(Store store, String lateStatement) {
        if (lateStatement == null) return new JdbcTransactions(store, pool);
        return new JdbcTransactions(store, CommitHook.wrap(pool, connection -> {
            Call.sendAndIgnoreError(new Table(connection), lateStatement);
            connection.commit();
        }));
    }

    /** JDBC binds no transaction to a thread, so a call in the body gets another connection. */
    @Override
    public <T> T inTransaction(Callable<T> body) throws Exception {
        try (Connection connection = pool.getConnection()) {
            connection.setAutoCommit(false);
            T result = body.call();
            connection.commit();
            return result;
        }
    }

    @Override
    public void peek(Call call) throws SQLException {
        try (Connection connection = pool.getConnection()) {
            call.peek(new Table(connection));
        }
    }

    /** The pool rolls back a connection that comes back with an open transaction. */
    @Override
    public String joined(Store store, Call call) throws Exception {
        List<String> names = call.all("name");
        String key = call.get("key");
        peek(call);
        try (Grant grant = names.isEmpty() ? null : store.lockAll(names, call.lockOptions());
                Connection connection = pool.getConnection()) {
            connection.setAutoCommit(false);
            if (grant != null) grant.guard(connection);
            Jdbc.Work<Exception> work = () -> call.work(new Table(connection));
            String result = key == null ? work.run() : Jdbc.onceIn(connection, key, work, call.markOptions());
            connection.commit();
            return result;
        }
    }

    @Override
    public String unguarded(Call call) throws Exception {
        try (Connection connection = pool.getConnection()) {
            connection.setAutoCommit(false);
            String result = call.work(new Table(connection));
            connection.commit();
            return result;
        }
    }
}
