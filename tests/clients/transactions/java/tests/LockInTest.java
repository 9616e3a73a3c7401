// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.Codec;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Option;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

/** Transaction locks without Spring. The starter's tests cover Spring's transactions. */
class LockInTest extends Bank {
    private final List<String> names = List.of(id);

    private static Connection begin(DataSource pool) throws SQLException {
        Connection db = pool.getConnection();
        db.setAutoCommit(false);
        return db;
    }

    private static JdbcTemplate on(Connection db) {
        return new JdbcTemplate(new SingleConnectionDataSource(db, true));
    }

    /** Asks what the trigger of a protected table asks. PostgreSQL needs no permission. */
    private static Void assertPermitted(boolean expected, Connection db, String name) {
        if (SERVER.isPostgresql()) return null;
        String sql = "SELECT COALESCE(LOCATE(CAST(LEFT(SHA2(?, 256), 32) AS BINARY), @holdfast_passed), 0) > 0";
        assertEquals(expected, on(db).queryForObject(sql, Boolean.class, name));
        return null;
    }

    @Test
    void mistakesAreRefused() throws SQLException {
        try (Connection db = POOL.getConnection()) {
            assertCode("HF_ETRANSACTION", () -> Jdbc.lockIn(db, id));
            assertCode("HF_EINVALID", () -> Jdbc.lockIn(db));
            assertCode("HF_EINVALID", () -> Jdbc.lockIn(db, names, Option.fair()));
            for (String name : new String[] {null, "", "a\0b", "\ud800", "é".repeat(513)}) {
                assertCode("HF_EINVALID", () -> Jdbc.lockIn(db, id, name));
            }
        }
    }

    @Test
    void theLockOutlastsItsWorkAndABusyCallerKeepsItsWrites() throws SQLException {
        try (Connection holder = begin(POOL); Connection waiter = begin(Pools.druid(SERVER))) {
            assertEquals("done", Jdbc.lockIn(holder, names, () -> "done"));
            on(waiter).update(deposit);
            assertCode("HF_BUSY", () -> Jdbc.lockIn(waiter, names, NO_WAIT));
            holder.commit();
            Jdbc.lockIn(waiter, names, () -> {
                Jdbc.lockIn(waiter, id);
                return on(waiter).update(deposit);
            });
            waiter.commit();
        }
        assertEquals(2, balance(id));
    }

    @Test
    void theWorkMayEndItsTransactionAndNoOtherBegins() throws SQLException {
        try (Connection db = begin(POOL)) {
            for (String end : List.of("ROLLBACK", "COMMIT")) {
                Jdbc.lockIn(db, names, () -> on(db).update(deposit) + on(db).update(end));
                db.setTransactionIsolation(db.getTransactionIsolation()); // PostgreSQL refuses it in a transaction
                assertPermitted(false, db, id);
                db.rollback();
            }
        }
        assertEquals(1, balance(id));
    }

    @Test
    void mysqlGetsTwoRequestsAroundTheWork() throws SQLException {
        assumeFalse(SERVER.isPostgresql());
        try (Connection db = begin(POOL)) {
            long before = requestsOf(db);
            long ofCounting = requestsOf(db) - before;
            assertEquals(1, Jdbc.lockIn(db, names, () -> requestsOf(db)) - before - 2 * ofCounting);
            assertEquals(2, requestsOf(db) - before - 3 * ofCounting);
        }
    }

    private static long requestsOf(Connection db) {
        return on(db).queryForObject("SHOW SESSION STATUS LIKE 'Questions'", (row, number) -> row.getLong(2));
    }

    @Test
    void takeOverNeedsNoConnectionOfThePool() throws SQLException {
        new JdbcTransactions(POOL).setTakeOver(Duration.ofSeconds(1));
        try (HikariDataSource full = Pools.hikari(SERVER); Connection silent = begin(Pools.druid(SERVER))) {
            full.setMaximumPoolSize(1);
            Jdbc.lockIn(silent, id);
            try (Connection db = begin(full)) {
                if (!SERVER.isPostgresql()) {
                    String advice = assertCode("HF_BUSY", () -> Jdbc.lockIn(db, names, NO_WAIT)).getMessage();
                    assertTrue(advice.contains("Option.takeOverThrough"), advice);
                }
                Jdbc.lockIn(db, names, Option.waitAtMost(Duration.ofMinutes(1)), Option.takeOverThrough(full));
            }
            assertFalse(silent.isValid(10));
        } finally {
            new JdbcTransactions(POOL).setTakeOver(Duration.ZERO);
        }
    }

    @Test
    void takeOverKeepsNoConnectionBeyondThePool() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        try (HikariDataSource full = Pools.hikari(SERVER); Connection holder = begin(POOL)) {
            full.setMaximumPoolSize(1);
            Jdbc.lockIn(holder, id);
            try (Connection db = begin(full)) {
                String newer = "SELECT COUNT(*) FROM information_schema.processlist WHERE db = DATABASE() AND id > "
                        + on(db).queryForObject("SELECT CONNECTION_ID()", Long.class);
                CompletableFuture<Void> waiter = CompletableFuture.runAsync(() ->
                        Jdbc.lockIn(db, names, Option.waitAtMost(Duration.ofMinutes(1)), Option.takeOverThrough(full)));
                Thread.sleep(2000); // the first look outside the pool comes after one second
                boolean hasExtra = true;
                for (int i = 0; i < 100 && hasExtra; i++) {
                    Thread.sleep(100);
                    hasExtra = on(holder).queryForObject(newer, Integer.class) > 0;
                }
                holder.commit();
                waiter.get();
                assertFalse(hasExtra);
            }
        }
    }

    @Test
    void eachWorkTakesBackOnlyItsOwnPermission() throws SQLException {
        String inner = newAccount();
        try (Connection db = begin(POOL)) {
            Jdbc.lockIn(db, id);
            assertPermitted(false, db, id);
            Jdbc.lockIn(db, names, () -> {
                assertThrows(SQLException.class, () -> Jdbc.lockIn(db, List.of(id, inner), () -> {
                    assertPermitted(true, db, inner);
                    throw new SQLException("the work has failed");
                }));
                assertPermitted(false, db, inner);
                return assertPermitted(true, db, id);
            });
            assertPermitted(false, db, id);
        }
    }

    @Test
    void theWorkOfAKeyKeepsItsPermissionUntilARollbackOrTheEnd() throws SQLException {
        String inner = newAccount();
        try (Connection db = POOL.getConnection()) {
            new JdbcTransactions(new SingleConnectionDataSource(db, true)).once(id, Codec.TEXT, tx -> {
                Jdbc.lockIn(tx.connection(), id);
                assertThrows(SQLException.class, () -> Jdbc.onceIn(tx.connection(), inner, () -> {
                    Jdbc.lockIn(tx.connection(), id, inner);
                    throw new SQLException("the work has failed");
                }));
                assertPermitted(false, db, inner);
                assertPermitted(true, db, id);
                return "rows: " + on(db).update(deposit);
            });
            assertPermitted(false, db, id);
        }
        assertEquals(1, balance(id));
    }
}
