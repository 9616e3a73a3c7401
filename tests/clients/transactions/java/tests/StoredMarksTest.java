// SPDX-License-Identifier: MIT
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.Codec;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HexFormat;
import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.jdbc.core.JdbcTemplate;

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
            String asTheServerReadsIt = "SELECT HEX(CONVERT(? USING utf8mb4))";
            String hex = new JdbcTemplate(odd).queryForObject(asTheServerReadsIt, String.class, key);
            store(new String(HexFormat.of().parseHex(hex), UTF_8), "paid");
            assertEquals("paid", repeatOnceIn(odd, key));
            try (Connection connection = odd.getConnection()) {
                connection.setAutoCommit(false);
                assertEquals("new", Jdbc.onceIn(connection, key + 2, () -> "new"));
                connection.commit();
            }
            assertDone(key + 2, "new");
            String marks = "SELECT COUNT(*) FROM holdfast_done WHERE name LIKE ?";
            assertEquals(2, OUTSIDE.queryForObject(marks, Integer.class, id + "%"));
        }
    }

    /** Up to 0.9.0, onceIn has stored results that fit a packet only as bytes. */
    @Test
    void aLargeResultIsRead() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        int size = OUTSIDE.queryForObject("SELECT @@max_allowed_packet", Integer.class) / 2 + 1000;
        store(id, "");
        OUTSIDE.update("UPDATE holdfast_done SET result = REPEAT('x', ?) WHERE name = ?", size, id);
        assertEquals(size, repeatOnceIn(POOL, id).length());
        assertEquals(size, new JdbcTransactions(POOL).once(id, Codec.TEXT, transaction -> "again").length());
    }
}
