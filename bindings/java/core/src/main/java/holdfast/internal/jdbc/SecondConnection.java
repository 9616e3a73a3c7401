// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import holdfast.internal.base.Daemons;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Interrupts;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import javax.sql.DataSource;

/** Shows what is committed, to a transaction that cannot tell its own writes from those of others. */
public final class SecondConnection {
    /** In milliseconds. The caller has a lock, whose waiters may fill the pool. */
    private static final long PATIENCE = 1000;

    private SecondConnection() {}

    /** Returns null unless the source gives another connection to the same database and schema in time. */
    public static <T> T read(DataSource source, Connection own, Function<Connection, T> reader) {
        try (Connection other = borrow(Framework.CURRENT.poolOf(source))) {
            if (other == null || Wrappers.isSame(own, other)) return null;
            return readCommitted(other, Database.addressOf(own), reader);
        } catch (SQLException | RuntimeException e) {
            return null;
        }
    }

    /** JDBC has no limit for one wait, so another thread waits. It gives back a connection that comes too late. */
    private static Connection borrow(DataSource pool) {
        if (pool == null) return null;
        CompletableFuture<Connection> borrowed = new CompletableFuture<>();
        Daemons.start("holdfast-borrow", () -> {
            try {
                Connection connection = pool.getConnection();
                Wrappers.unwrap(connection); // a lazy proxy fetches its target now
                if (!borrowed.complete(connection)) connection.close();
            } catch (SQLException | RuntimeException e) {
                borrowed.complete(null);
            }
        });
        Interrupts.awaitUntil(borrowed, Deadline.in(PATIENCE));
        borrowed.complete(null);
        return borrowed.join();
    }

    /** At another level the read might wait for the caller's rows. Outside a transaction it might reach a replica. */
    private static <T> T readCommitted(Connection other, String address, Function<Connection, T> reader)
            throws SQLException {
        boolean wasAutoCommit = other.getAutoCommit();
        int level = other.getTransactionIsolation();
        if (!wasAutoCommit) other.rollback();
        other.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        other.setAutoCommit(false);
        try {
            Database database = new Database(other);
            return database.promptly(() -> database.address().equals(address) ? reader.apply(other) : null);
        } finally {
            other.rollback();
            other.setTransactionIsolation(level);
            other.setAutoCommit(wasAutoCommit);
        }
    }
}
