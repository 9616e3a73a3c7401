// SPDX-License-Identifier: MIT
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.Codec;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;

/** The rows of holdfast_done that the Java client of each release has written. */
class StoredMarksTest extends Bank {
    private final String keyWithNul = id + "\0x";

    /** The result is null for a mark that was never completed. */
    private static void store(String key, String result) {
        byte[] bytes = result == null ? null : result.getBytes(UTF_8);
        String columns = SERVER.isPostgresql() ? "keep, expires_at" : "keep_ms, expires_at";
        String times = SERVER.isPostgresql() ? "'1 day', '2999-01-01'" : "86400000, '2999-01-01'";
        OUTSIDE.update("INSERT INTO holdfast_done (name, request, result, " + columns + ") VALUES (?, '', ?, " + times
                + ")", SERVER.isPostgresql() ? key : key.getBytes(UTF_8), bytes);
    }

    private static String repeatOnceIn(DataSource pool, String key) throws SQLException {
        try (Connection connection = pool.getConnection()) {
            connection.setAutoCommit(false);
            return Jdbc.onceIn(connection, key, () -> fail("the work has run again"));
        }
    }

    private static void assertDone(String key, String result) throws SQLException {
        assertEquals(result, repeatOnceIn(POOL, key));
        assertEquals(result, new JdbcTransactions(POOL).once(List.of(), key, Codec.TEXT, transaction -> fail()));
    }

    @Test
    void eachFormOfAResultIsRead() throws Exception {
        String[][] forms = {
            {"paid", "paid"}, {"\u001eholdfast:bytes\n", ""}, {"\u001eholdfast:json\nnull", null}, {null, ""}
        };
        for (int i = 0; i < forms.length; i++) {
            store(id + i, forms[i][0]);
            assertDone(id + i, forms[i][1]);
        }
    }

    @Test
    void aKeyWithANulIsFoundUnderItself() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        store(keyWithNul, "paid");
        assertDone(keyWithNul, "paid");
    }

    /** 0.4.0 sent the key as text, which the server misreads on such a connection. */
    @Test
    void aGarbledKeyIsFound() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        String key = id + "-Köln";
        try (HikariDataSource odd = Pools.hikari(server("latin1"))) {
            try (Connection connection = odd.getConnection()) {
                connection.setAutoCommit(false);
                tryOnce(connection, key);
                complete(connection, key, "paid");
                connection.commit();
            }
            assertEquals("paid", repeatOnceIn(odd, key));
        }
    }

    /** The rival sends the statements with which 0.9.0 runs such a key. */
    @Test
    void aKeyWithANulExcludesAClientOfTheLastRelease() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        try (Connection own = POOL.getConnection(); Connection rival = POOL.getConnection()) {
            own.setAutoCommit(false);
            rival.setAutoCommit(false);
            assertEquals("run", tryOnce(rival, keyWithNul));
            assertCode("HF_BUSY", () -> Jdbc.onceIn(own, keyWithNul, () -> fail("both have run"), NO_WAIT));
            rival.rollback();
            assertNull(Jdbc.onceIn(own, keyWithNul, () -> null));
            own.commit();
            assertEquals("done", tryOnce(rival, keyWithNul));
        }
    }

    private static String tryOnce(Connection connection, String key) throws SQLException {
        try (PreparedStatement call = connection.prepareStatement("CALL holdfast_try_once(?, '', 600000, 0)")) {
            call.setString(1, key);
            try (ResultSet answer = call.executeQuery()) {
                answer.next();
                return answer.getString(1);
            }
        }
    }

    private static void complete(Connection connection, String key, String result) throws SQLException {
        try (PreparedStatement call = connection.prepareStatement("CALL holdfast_complete(?, ?)")) {
            call.setString(1, key);
            call.setString(2, result);
            call.execute();
        }
    }
}
