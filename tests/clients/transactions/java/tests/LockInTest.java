// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.Codec;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Option;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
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
