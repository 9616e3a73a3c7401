// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Codec;
import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.HoldfastMetrics;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Option;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.springframework.jdbc.datasource.DelegatingDataSource;

/** Each outcome of a transaction counts once. */
class MetricsTest extends Bank {
    static final String TRANSACTIONS = "holdfast_client_transactions_total";

    final JdbcTransactions transactions = new JdbcTransactions(STORE, POOL);
    final AtomicInteger attempts = new AtomicInteger();
    HoldfastMetrics before = HoldfastMetrics.ofProcess();

    /** Compares what the process has counted since the last call. */
    void assertCounted(Map<String, Integer> expected) {
        HoldfastMetrics now = HoldfastMetrics.ofProcess();
        Map<String, Integer> gains = new HashMap<>();
        for (String outcome : List.of("committed", "repeated", "stale", "busy", "retried", "unknown", "failed")) {
            double gain = now.value(TRANSACTIONS, outcome) - before.value(TRANSACTIONS, outcome);
            if (gain != 0) gains.put(outcome, (int) gain);
        }
        before = now;
        assertEquals(expected, gains);
    }

    /** Removes the holder of a name, and lets a later one use the database. */
    static void overtake(String name) throws SQLException {
        STORE.forceUnlock(name);
        try (Connection connection = POOL.getConnection(); Grant later = STORE.lock(name)) {
            connection.setAutoCommit(false);
            later.guard(connection);
            connection.commit();
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void aKeyCommitsAndIsRepeatedAlsoWithoutAStore() {
        double ofStore = STORE.metrics().value(TRANSACTIONS, "repeated");
        for (int i = 0; i < 2; i++) transactions.once(List.of(id), id, Codec.TEXT, tx -> "paid");
        new JdbcTransactions(POOL).once(id, Codec.TEXT, tx -> "paid");
        assertCounted(Map.of("committed", 1, "repeated", 2));
        assertEquals(ofStore + 1, STORE.metrics().value(TRANSACTIONS, "repeated"));
    }

    @Test
    void aCallIsBusyOrFails() throws Exception {
        Grant rival = STORE.lock(id);
        assertCode("HF_BUSY", () -> transactions.run(id, tx -> 1, NO_WAIT));
        rival.close();
        assertCounted(Map.of("busy", 1));
        assertThrows(NumberFormatException.class, () -> transactions.run(id, tx -> Integer.valueOf(id)));
        assertCounted(Map.of("failed", 1));
        assertCode("HF_RETRY", () -> transactions.run(id, tx -> {
            throw new SQLException("a conflict", "40001");
        }, Option.retries(2)));
        assertCounted(Map.of("retried", 2, "failed", 1));
    }

    @Test
    void aStaleAttemptCountsAlthoughItsRetryCommits() {
        JdbcTransactions late = new JdbcTransactions(STORE, new DelegatingDataSource(POOL) {
            @Override
            public Connection getConnection() throws SQLException {
                if (attempts.incrementAndGet() <= 2) overtake(id);
                return super.getConnection();
            }
        });
        assertCode("HF_STALE", () -> late.run(id, tx -> 1));
        assertCounted(Map.of("stale", 1));
        late.run(id, tx -> 1, Option.retries(1));
        assertCounted(Map.of("stale", 1, "retried", 1, "committed", 1));
    }

    @Test
    void workThatHasSeenItsLossIsStale() {
        assertCode("HF_RETRY", () -> transactions.run(id, tx -> {
            STORE.forceUnlock(id);
            return tx.lost().get();
        }));
        assertCounted(Map.of("stale", 1));
    }

    @Test
    void anInnerRefusalCountsOnce() throws Exception {
        Grant stale = STORE.lock(id + "/inner");
        overtake(id + "/inner");
        assertCode("HF_STALE", () -> transactions.run(id, tx -> {
            stale.guard(tx.connection());
            return null;
        }));
        assertCounted(Map.of("stale", 1));
    }

    @Test
    void callsInTheUsersTransactionCountNoCommit() throws Exception {
        try (Connection first = POOL.getConnection(); Connection second = POOL.getConnection()) {
            first.setAutoCommit(false);
            second.setAutoCommit(false);
            Jdbc.lockIn(first, id);
            Jdbc.onceIn(first, id, () -> "paid");
            assertCode("HF_BUSY", () -> Jdbc.lockIn(second, List.of(id), NO_WAIT));
            assertCode("HF_BUSY", () -> Jdbc.onceIn(second, id, () -> "again", NO_WAIT));
            second.rollback();
            first.commit();
            assertEquals("paid", Jdbc.onceIn(second, id, () -> "again"));
        }
        assertCounted(Map.of("busy", 2, "repeated", 1));
    }

    static Connection losingTheReplyToItsCommit(Connection real) {
        InvocationHandler handler = (proxy, method, arguments) -> {
            Object result = method.invoke(real, arguments);
            if (method.getName().equals("commit")) throw new SQLException("the connection has broken", "08006");
            return result;
        };
        Class<?>[] types = {Connection.class};
        return (Connection) Proxy.newProxyInstance(Bank.class.getClassLoader(), types, handler);
    }

    @Test
    void aCommitInDoubtIsUnknown() {
        JdbcTransactions broken = new JdbcTransactions(STORE, new DelegatingDataSource(POOL) {
            @Override
            public Connection getConnection() throws SQLException {
                return losingTheReplyToItsCommit(super.getConnection());
            }
        });
        assertTrue(HoldfastException.isInDoubt(assertThrows(HoldfastException.class, () -> broken.run(id, tx -> 1))));
        assertCounted(Map.of("unknown", 1));
    }
}
