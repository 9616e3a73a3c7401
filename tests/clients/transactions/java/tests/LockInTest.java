// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.Codec;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Option;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.function.ThrowingConsumer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

/** Transaction locks on a connection. The starter's tests cover most of Spring's transactions. */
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
            for (String name : new String[] {null, "", "#holdfast-a", "a\0b", "\ud800", "é".repeat(513)}) {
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
    void workThatEndsItsTransactionFails() throws SQLException {
        try (Connection db = begin(POOL)) {
            for (String end : List.of("ROLLBACK", "COMMIT")) {
                for (String next : List.of(end, "UPDATE account SET balance = 0 WHERE id = 'nobody'")) {
                    assertCode("HF_ETRANSACTION", () -> Jdbc.lockIn(db, names,
                            () -> on(db).update(deposit) + on(db).update(end) + on(db).update(next)));
                    db.rollback();
                    assertPermitted(false, db, id);
                    db.rollback();
                }
            }
        }
        assertEquals(2, balance(id));
    }

    @Test
    void workThatClosesItsConnectionFails() throws SQLException {
        try (HikariDataSource pool = singlePool()) {
            Connection db = begin(pool);
            assertCode("HF_ETRANSACTION", () -> Jdbc.lockIn(db, names, () -> {
                on(db).update(deposit);
                db.close();
                return null;
            }));
        }
        assertEquals(0, balance(id));
    }

    @Test
    void theProofHasADeadlineAndRestoresTheConnectionsOwn() throws SQLException {
        try (Connection db = begin(POOL)) {
            db.setNetworkTimeout(Runnable::run, 60_000);
            List<Integer> timeouts = new ArrayList<>();
            InvocationHandler watch = (proxy, method, arguments) -> {
                if (method.getName().equals("createStatement")) timeouts.add(db.getNetworkTimeout());
                return method.invoke(db, arguments);
            };
            Class<?>[] types = {Connection.class};
            Jdbc.lockIn((Connection) Proxy.newProxyInstance(getClass().getClassLoader(), types, watch), names, () -> 1);
            assertEquals(List.of(60_000, 10_000), timeouts);
            assertEquals(60_000, db.getNetworkTimeout());
        }
    }

    @Test
    void theProofFollowsSetCatalogButNotAPlainUse() throws SQLException {
        assumeFalse(SERVER.isPostgresql());
        try (HikariDataSource pool = singlePool(); Connection db = begin(pool)) {
            String home = db.getCatalog();
            Jdbc.lockIn(db, names, () -> {
                db.setCatalog("information_schema");
                return null;
            });
            db.setCatalog(home);
            assumeTrue(SERVER.jdbcUrl().startsWith("jdbc:mysql")); // MariaDB's driver notices the USE
            var error = assertCode("HF_ETRANSACTION",
                    () -> Jdbc.lockIn(db, names, () -> on(db).update("USE information_schema")));
            assertTrue(error.getMessage().contains("switch back"), error.getMessage());
            assertPermitted(false, db, id);
        }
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

    /** Runs the waiter while another connection holds the name in silence, and checks that it has ended that one. */
    private void besideASilentHolder(Executable waiter) throws Throwable {
        new JdbcTransactions(POOL).setTakeOver(Duration.ofSeconds(1));
        try (Connection silent = begin(Pools.druid(SERVER))) {
            Jdbc.lockIn(silent, id);
            Thread.sleep(2100); // MySQL counts whole seconds
            waiter.execute();
            assertFalse(silent.isValid(10));
        } finally {
            new JdbcTransactions(POOL).setTakeOver(Duration.ZERO);
        }
    }

    @Test
    void aCallThatHasEndedTheHolderThroughItsPoolWaitsOnceMore() throws Throwable {
        besideASilentHolder(() -> {
            try (Connection db = begin(POOL)) {
                if (!SERVER.isPostgresql()) {
                    String advice = assertCode("HF_BUSY", () -> Jdbc.lockIn(db, names, NO_WAIT)).getMessage();
                    assertTrue(advice.contains("Option.takeOverThrough"), advice);
                }
                Jdbc.lockIn(db, names, Option.waitAtMost(Duration.ofSeconds(3)), Option.takeOverThrough(POOL));
            }
        });
    }

    @Test
    void behindAFullPoolOneRequestWaitsForAConnection() throws Throwable {
        assumeFalse(SERVER.isPostgresql());
        besideASilentHolder(() -> {
            try (HikariDataSource full = singlePool()) {
                try (Connection db = begin(full)) {
                    for (int i = 0; i < 2; i++) {
                        assertCode("HF_BUSY", () -> Jdbc.lockIn(db, names, NO_WAIT, Option.takeOverThrough(full)));
                    }
                    assertEquals(1, full.getHikariPoolMXBean().getThreadsAwaitingConnection());
                }
                try (Connection next = begin(POOL)) {
                    Jdbc.lockIn(next, id);
                }
            }
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"own", "Spring", "releasing"})
    void aTransactionLooksAfterItsEndSoThatTheNextCallPasses(String form) throws Throwable {
        assumeFalse(SERVER.isPostgresql());
        try (HikariDataSource full = singlePool()) {
            var mode = Map.of("hibernate.connection.handling_mode",
                    "DELAYED_ACQUISITION_AND_RELEASE_AFTER_TRANSACTION");
            SpringLibrary spring = form.equals("releasing")
                    ? new SpringJpa(full, false, mode, Account.class.getName())
                    : new SpringJdbc(full);
            ThrowingConsumer<Option> call = wait -> {
                if (form.equals("own")) {
                    new JdbcTransactions(full)
                            .once(id, Codec.TEXT, tx -> Jdbc.lockIn(tx.connection(), names, () -> "", wait));
                } else {
                    spring.inTransaction(() -> Jdbc.lockIn(DataSourceUtils.getConnection(full), names, () -> "", wait));
                }
            };
            besideASilentHolder(() -> {
                assertCode("HF_BUSY", () -> call.accept(NO_WAIT));
                try (Connection next = begin(POOL)) {
                    Jdbc.lockIn(next, id);
                }
                call.accept(NO_WAIT);
            });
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
