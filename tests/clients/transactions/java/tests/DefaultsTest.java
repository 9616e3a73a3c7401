// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import holdfast.Codec;
import holdfast.Grant;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Option;
import holdfast.SpringGuards;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** How long a mark is kept, what a limit bounds, and who prunes. */
class DefaultsTest extends Bank {
    private final JdbcTransactions transactions = new JdbcTransactions(STORE, POOL);

    private static int marks(String condition) {
        return OUTSIDE.queryForObject("SELECT COUNT(*) FROM holdfast_done WHERE " + condition, Integer.class);
    }

    @Test
    void onlyAMarkWithKeepOrEveryExpires() throws Exception {
        String lasting = "expires_at > '5000-01-01'";
        int before = marks(lasting);
        transactions.once(id + "-kept", Codec.TEXT, tx -> "", Option.keep(Duration.ofDays(1)));
        transactions.once(id + "-daily", Codec.TEXT, tx -> "", Option.every("day"), Option.jvmZone());
        assertEquals(before, marks(lasting));
        transactions.once(id, Codec.TEXT, tx -> "");
        new SpringJdbc(POOL).inTransaction(() -> new SpringGuards(POOL).onceIn(id + "-joined", () -> ""));
        assertEquals(before + 2, marks(lasting));
    }

    /** The row is free after 9 s. Two limits of 6 s would last until then, because the store's lock takes 5 s. */
    @Test
    void oneLimitCoversTheStoreAndTheDatabase() throws Exception {
        try (Connection rival = POOL.getConnection()) {
            rival.setAutoCommit(false);
            Jdbc.lockIn(rival, id);
            Grant holder = STORE.lock(id);
            after(5, holder::close);
            CompletableFuture<?> isFree = after(9, () -> rollBack(rival));
            assertCode("HF_BUSY", () -> transactions.run(id, tx -> null, Option.waitAtMost(Duration.ofSeconds(6))));
            isFree.join();
        }
    }

    private static CompletableFuture<?> after(int seconds, Runnable action) {
        return CompletableFuture.runAsync(action, CompletableFuture.delayedExecutor(seconds, TimeUnit.SECONDS));
    }

    private static void rollBack(Connection connection) {
        try {
            connection.rollback();
        } catch (SQLException e) {
            throw new IllegalStateException(e);
        }
    }

    /**
     * The rival takes the lock as soon as the first try has released it, and keeps it for a moment. On a busy machine,
     * that moment can last seconds, so the limit must not be shorter.
     */
    @Test
    void theTimeOfTheWorkIsNoWait() throws Exception {
        AtomicInteger tries = new AtomicInteger();
        Option[] options = {Option.waitAtMost(Duration.ofSeconds(15)), Option.retries(1)};
        transactions.run(id, tx -> {
            if (tries.incrementAndGet() > 1) return null;
            after(0, () -> {
                STORE.asLock(id, Option.minHold(Duration.ofMillis(200))).lock();
                STORE.asLock(id).unlock();
            });
            Thread.sleep(15_100);
            throw new SQLException("a deadlock", "40001");
        }, options);
        assertEquals(2, tries.get());
    }

    @Test
    void eachKindOfCallPrunesMysql() throws Exception {
        assumeFalse(SERVER.isPostgresql());
        assertPrunes(() -> transactions.run(id, tx -> null));
        SpringJpa jpa = new SpringJpa(POOL, false);
        assertPrunes(() -> jpa.inTransaction(() -> {
            new SpringGuards(POOL).lockIn(id);
            return null;
        }));
        try (Connection connection = POOL.getConnection()) {
            connection.setAutoCommit(false);
            assertPrunes(() -> {
                Jdbc.lockIn(connection, List.of(id), Option.takeOverThrough(POOL));
                connection.commit();
                return null;
            });
            transactions.installGuards();
            assertPrunes(() -> {
                Jdbc.lockIn(connection, List.of(id));
                connection.commit();
                return null;
            });
        }
    }

    private void assertPrunes(Callable<?> call) throws Exception {
        transactions.once(id, Codec.TEXT, tx -> "");
        String own = "name = '" + id + "'";
        outside("UPDATE holdfast_done SET expires_at = '2001-01-01' WHERE " + own);
        for (int calls = 0; marks(own) > 0; calls++) {
            assertTrue(calls < 5000, "nothing has pruned the mark");
            call.call();
        }
    }
}
