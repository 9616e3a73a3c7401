// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.function.Executable;
import org.springframework.jdbc.core.JdbcTemplate;

/** What the tests share: the database of the property "url", a store, and a new account for each test. */
abstract class Bank {
    static final Server SERVER = server(null);
    static final HikariDataSource POOL = Pools.hikari(SERVER);
    static final Store STORE = Store.open("memory:");
    static final Option KEEP = Option.keep(Duration.ofHours(1));
    static final Option NO_WAIT = Option.waitAtMost(Duration.ZERO);
    /** It has its own pool, so it sees only what is committed, and commits at once. */
    static final JdbcTemplate OUTSIDE = new JdbcTemplate(Pools.hikari(SERVER));

    /** It also serves as the name of a lock, and as a key. */
    final String id = newAccount();
    final String deposit = "UPDATE account SET balance = balance + 1 WHERE id = '" + id + "'";

    static Server server(String charset) {
        try {
            return Server.of(System.getProperty("url"), charset);
        } catch (SQLException e) {
            throw new IllegalStateException(e);
        }
    }

    static HikariDataSource singlePool() {
        HikariDataSource pool = Pools.hikari(SERVER);
        pool.setMaximumPoolSize(1);
        return pool;
    }

    static String newAccount() {
        String id = UUID.randomUUID().toString();
        outside("INSERT INTO account VALUES ('" + id + "', 0)");
        return id;
    }

    /** Runs on another thread, so that no transaction of Spring takes part. */
    static void outside(String sql) {
        CompletableFuture.runAsync(() -> OUTSIDE.execute(sql)).join();
    }

    static int balance(String id) {
        return OUTSIDE.queryForObject("SELECT balance FROM account WHERE id = ?", Integer.class, id);
    }

    static HoldfastException assertCode(String code, Executable call) {
        HoldfastException error = assertThrows(HoldfastException.class, call);
        assertEquals(code, error.code(), error.getMessage());
        return error;
    }

    /** Sends a statement that fails, and hides its error. */
    static void failQuietly(Connection connection) {
        assertThrows(SQLException.class, () -> new PlainJdbc.Table(connection).send("SELECT missing FROM account"));
    }

    void assertFree() throws InterruptedException {
        STORE.lock(id, NO_WAIT).close();
    }
}
