// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.Codec;
import holdfast.Grant;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Option;
import holdfast.ThreadLock;
import holdfast.Transaction;
import java.io.IOException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

/** The form in which Holdfast runs the transaction, on a data source. */
class JdbcTransactionsTest extends Bank {
    private final JdbcTransactions transactions = new JdbcTransactions(STORE, POOL);

    private String pay(Transaction transaction) throws SQLException {
        new PlainJdbc.Table(transaction.connection()).send(deposit);
        return "paid";
    }

    @Test
    void aCheckedExceptionOrAnErrorRollsBack() throws Exception {
        IOException failure = new IOException();
        assertSame(failure, assertThrows(IOException.class, () -> transactions.run(id, transaction -> {
            pay(transaction);
            throw failure;
        })));
        assertThrows(StackOverflowError.class, () -> transactions.once(id, Codec.TEXT, transaction -> {
            pay(transaction);
            throw new StackOverflowError();
        }));
        assertEquals(0, balance(id));
        assertFree();
    }

    @Test
    void aKeyNeedsNoStore() throws Exception {
        JdbcTransactions alone = new JdbcTransactions(POOL);
        byte[] bytes = {0, -1, 39, 92};
        assertArrayEquals(bytes, alone.once(id, Codec.BYTES, transaction -> bytes));
        assertArrayEquals(bytes, alone.once(id, Codec.BYTES, transaction -> new byte[0]));
        assertCode("HF_RESULT_LOST", () -> alone.once(id, Codec.TEXT, this::pay));
        assertCode("HF_EINVALID", () -> alone.run(id, this::pay));
        assertCode("HF_EINVALID", () -> alone.once(id, Codec.TEXT, this::pay, Option.every("day")));
    }

    @Test
    void badArgumentsAreRefused() {
        List<Option> notForKeys = List.of(Option.fair(), Option.tries(1), Option.weight(2), Option.retries(-1),
                Option.keep(Duration.ofMillis(99)), Option.zone(ZoneOffset.UTC));
        for (Option option : notForKeys) {
            assertCode("HF_EINVALID", () -> transactions.once(id, Codec.TEXT, this::pay, option));
        }
        assertCode("HF_EINVALID", () -> transactions.run(id, this::pay, Option.every("day")));
        assertCode("HF_EINVALID", () -> transactions.run("\ud800", this::pay));
        assertCode("HF_EINVALID", () -> transactions.once("\ud800", Codec.TEXT, this::pay));
    }

    @Test
    void aResultThatCannotBeStoredRollsBack() throws Exception {
        String large = "x".repeat(70_000);
        assertCode("HF_EINVALID", () -> transactions.once(id, Codec.JSON, this::pay));
        assertCode("HF_EINVALID",
                () -> transactions.once(id, Codec.TEXT, transaction -> pay(transaction) + large, Option.every("day")));
        assertEquals(0, balance(id));
        transactions.once(id, Codec.TEXT, transaction -> large);
        assertEquals(large, transactions.once(id, Codec.TEXT, this::pay));
    }

    @Test
    void everyCallerGetsTheDecodedCopy() throws Exception {
        Codec<Double> rounded = Codec.jsonCopy(number -> Long.toString(Math.round(number)), Double::valueOf);
        for (double result : new double[] {1.25, 7}) {
            assertEquals(1.0, transactions.once(id, rounded, transaction -> result));
            assertEquals(1.0, STORE.once(id, rounded, grant -> result, KEEP));
        }
    }

    @Test
    void aPeriodHasItsLabelAndSurvivesARetry() throws Exception {
        AtomicInteger runs = new AtomicInteger();
        Option[] options = {Option.every("360d"), Option.retries(1)};
        String period = transactions.once(List.of(id, id + "-other"), id, Codec.TEXT, transaction -> {
            pay(transaction);
            if (runs.incrementAndGet() == 1) throw new SQLException("a conflict", "40001");
            return transaction.period();
        }, options);
        assertTrue(period.matches("\\d{4}-\\d\\d-\\d\\d"));
        assertEquals(period, STORE.once(id, grant -> "again", Option.every("360d")));
        assertEquals(1, balance(id));
    }

    @Test
    void theDatabaseMustConfirmAPeriod() throws Exception {
        Option every = Option.every("360d");
        transactions.once(id, Codec.TEXT, this::pay, every);
        Grant held = STORE.lock(id + "-other");
        try (held) {
            assertEquals("paid", transactions.once(List.of(id + "-other"), id, Codec.TEXT, this::pay, every, NO_WAIT));
        }
        outside("DELETE FROM holdfast_done WHERE name LIKE '%" + id + "%'");
        assertCode("HF_MISMATCH", () -> transactions.once(id, Codec.TEXT, this::pay, every));
        assertCode("HF_MISMATCH", () -> transactions.once(id, Codec.TEXT, this::pay, every));
        assertEquals(1, balance(id));
    }

    @Test
    void retriesAreBounded() {
        AtomicInteger runs = new AtomicInteger();
        RuntimeException conflict = new RuntimeException(new SQLException("a conflict", "40001"));
        assertSame(conflict, assertCode("HF_RETRY", () -> transactions.run(id, transaction -> {
            runs.incrementAndGet();
            throw conflict;
        }, Option.retries(2))).getCause());
        assertEquals(3, runs.get());
    }

    @Test
    void workThatHasSeenALossIsRolledBack() throws Exception {
        AtomicInteger runs = new AtomicInteger();
        assertEquals("paid", transactions.once(List.of(id), id, Codec.TEXT, transaction -> {
            if (runs.incrementAndGet() > 1) return pay(transaction);
            pay(transaction);
            STORE.forceUnlock(id);
            transaction.lost().get(2, TimeUnit.MINUTES);
            return "stopped early";
        }, Option.retries(1)));
        assertEquals(1, balance(id));
    }

    @Test
    void workThatOutlastsItsLimitIsRepeated() {
        AtomicInteger runs = new AtomicInteger();
        assertCode("HF_RETRY", () -> outlastLimit(runs));
        assertEquals(3, runs.get());
        assertEquals(0, balance(id));
    }

    private void outlastLimit(AtomicInteger runs) throws Exception {
        transactions.run(id, transaction -> {
            runs.incrementAndGet();
            Thread.sleep(1000);
            transaction.lost().get(2, TimeUnit.MINUTES);
            return pay(transaction);
        }, Option.maxHold(Duration.ofSeconds(1)), Option.retries(2));
    }

    @Test
    void aSecondThreadLeavesASharedConnectionAlone() throws Exception {
        try (Connection connection = POOL.getConnection()) {
            var shared = new JdbcTransactions(STORE, new SingleConnectionDataSource(connection, true));
            shared.run(id, transaction -> {
                pay(transaction);
                Runnable second = () -> assertCode("HF_ETRANSACTION", () -> shared.run(id + "-other", this::pay));
                return CompletableFuture.runAsync(second).get(2, TimeUnit.MINUTES);
            });
        }
        assertEquals(1, balance(id));
    }

    @Test
    void interruptedWorkIsNotMarkedDone() throws Exception {
        for (Option[] options : new Option[][] {{}, {Option.every("360d")}}) {
            String key = id + options.length;
            int before = balance(id);
            assertCode("HF_CANCELLED", () -> transactions.once(key, Codec.TEXT, transaction -> {
                pay(transaction);
                Thread.currentThread().interrupt();
                return "stopped early";
            }, options));
            assertTrue(Thread.interrupted());
            assertEquals(before, balance(id));
            assertEquals("paid", transactions.once(key, Codec.TEXT, this::pay, options));
        }
    }

    @Test
    void interruptedWorkIsNotMarkedDoneInAnOpenTransaction() throws Exception {
        try (Connection connection = POOL.getConnection()) {
            connection.setAutoCommit(false);
            assertCode("HF_CANCELLED", () -> Jdbc.onceIn(connection, id, () -> {
                new PlainJdbc.Table(connection).send(deposit);
                Thread.currentThread().interrupt();
                return "stopped early";
            }));
            assertTrue(Thread.interrupted());
            connection.commit();
        }
        assertEquals("paid", transactions.once(id, Codec.TEXT, this::pay));
        assertEquals(1, balance(id));
    }

    @Test
    void aNameThatTheThreadHoldsIsGuardedAndStaysHeld() throws Exception {
        ThreadLock lock = STORE.asLock(id);
        lock.lock();
        transactions.run(List.of(id, id + "-other"), this::pay, NO_WAIT);
        assertTrue(lock.isLocked());
        assertFalse(STORE.asLock(id + "-other").isLocked());
        String guards = "SELECT count(*) FROM holdfast_guards WHERE stamp = ?";
        assertEquals(1, OUTSIDE.queryForObject(guards, Integer.class, lock.grant().stamps().get(0)));
        lock.unlock();
        assertFree();
    }

    @Test
    void aPeriodIsGivenUpAfterItsTries() {
        Option[] options = {Option.every("360d"), Option.tries(1)};
        assertThrows(IOException.class, () -> transactions.once(id, Codec.TEXT, transaction -> {
            throw new IOException();
        }, options));
        assertCode("HF_GAVE_UP", () -> transactions.once(id, Codec.TEXT, this::pay, options));
    }

    @Test
    void anInterruptEndsOnlyAWait() throws Exception {
        Thread.currentThread().interrupt();
        assertCode("HF_CANCELLED", () -> transactions.run(id, this::pay));
        assertTrue(Thread.interrupted());
        transactions.run(id, transaction -> {
            pay(transaction);
            Thread.currentThread().interrupt();
            return null;
        });
        assertTrue(Thread.interrupted());
        assertEquals(1, balance(id));
        assertFree();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aConnectionKeepsItsSettings(boolean autoCommit) throws Exception {
        try (Connection connection = DriverManager.getConnection(SERVER.jdbcUrl())) {
            int level = connection.getTransactionIsolation();
            connection.setAutoCommit(autoCommit);
            var single = new JdbcTransactions(STORE, new SingleConnectionDataSource(connection, true));
            single.installGuards();
            single.pruneGuards();
            int inside = single.withIsolation(Connection.TRANSACTION_SERIALIZABLE).run(id, transaction -> {
                pay(transaction);
                return transaction.connection().getTransactionIsolation();
            });
            assertEquals(Connection.TRANSACTION_SERIALIZABLE, inside);
            assertEquals(1, balance(id));
            assertEquals(autoCommit, connection.getAutoCommit());
            assertEquals(level, connection.getTransactionIsolation());
        }
    }

    @Test
    void aReturnToAutoCommitIsNoSuccess() {
        assertThrows(Exception.class, () -> transactions.run(id, transaction -> {
            transaction.connection().setAutoCommit(true);
            return null;
        }));
    }

    @Test
    void aReadOnlyDatabaseIsRefused() {
        String readOnly = SERVER.isPostgresql() ? "SET default_transaction_read_only = on"
                : "SET SESSION TRANSACTION READ ONLY";
        try (HikariDataSource pool = Pools.hikari(new Server(SERVER.jdbcUrl(), SERVER.driver(), readOnly))) {
            assertCode("HF_ETRANSACTION", () -> new JdbcTransactions(STORE, pool).run(id, this::pay));
        }
    }

    @Test
    void nothingRunsInsideAKnownTransaction() throws Exception {
        transactions.run(id, transaction -> assertCode("HF_ETRANSACTION", transactions::installGuards));
        transactions.run(id, transaction -> assertCode("HF_ETRANSACTION", transactions::pruneGuards));
        try (Connection connection = POOL.getConnection()) {
            connection.setAutoCommit(false);
            assertCode("HF_ETRANSACTION",
                    () -> Jdbc.onceIn(connection, id, () -> transactions.once(id, Codec.TEXT, this::pay)));
        }
    }

    @Test
    void onceInSharesKeysAndNests() throws Exception {
        String key = id + "-Größe";
        transactions.run(id, transaction -> {
            assertNull(transaction.period());
            assertFalse(transaction.lost().isDone());
            return Jdbc.onceIn(transaction.connection(), key, () -> pay(transaction));
        });
        assertEquals("paid", transactions.once(key, Codec.TEXT, this::pay));
        assertEquals(1, balance(id));
    }

    @Test
    void onceInNestsDeeplyAndOutlastsAnInnerFailure() throws Exception {
        if (!SERVER.isPostgresql()) assertCode("HF_ETRANSACTION", () -> transactions.run(id, each -> nest(each, 9)));
        assertEquals("paid", transactions.run(id, transaction -> nest(transaction, SERVER.isPostgresql() ? 12 : 8)));
        assertEquals(1, balance(id));
    }

    private String nest(Transaction transaction, int depth) throws SQLException {
        if (depth == 0) return pay(transaction);
        assertThrows(IOException.class, () -> Jdbc.onceIn(transaction.connection(), id + depth, () -> {
            throw new IOException(pay(transaction));
        }));
        return Jdbc.onceIn(transaction.connection(), id + depth, () -> nest(transaction, depth - 1));
    }
}
