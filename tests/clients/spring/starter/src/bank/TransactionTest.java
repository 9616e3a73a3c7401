// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.await;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.Codec;
import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.SpringTransactions;
import holdfast.Store;
import holdfast.spring.LockContext;
import jakarta.persistence.EntityManager;
import java.io.IOException;
import java.math.BigDecimal;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.OffsetDateTime;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The annotations with {@code @Transactional}, on the database of spring.datasource.url, which may be H2. */
@SpringBootTest(
        classes = Bank.class,
        properties = {
            "holdfast.url=memory:",
            "holdfast.guards.install=true",
            "spring.datasource.hikari.maximum-pool-size=3"
        })
class TransactionTest {
    private final String id = Support.newName();
    private final AtomicInteger runs = new AtomicInteger();

    @Autowired
    private Teller teller;

    @Autowired
    private Store store;

    @Autowired
    private HikariDataSource pool;

    @Autowired
    private JdbcTemplate jdbc;

    @Autowired
    private EntityManager entities;

    @Autowired
    private Bank.CachedAccounts mapper;

    @BeforeEach
    void createAccount() {
        jdbc.execute("CREATE TABLE IF NOT EXISTS account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)");
        jdbc.update("INSERT INTO account (id, balance) VALUES (?, 0)", id);
    }

    private void assumeGuards() {
        assumeFalse(pool.getJdbcUrl().startsWith("jdbc:h2:"));
    }

    private int balance() {
        return jdbc.queryForObject("SELECT balance FROM account WHERE id = ?", Integer.class, id);
    }

    /** Reads and writes through JPA, so the write leaves only at the commit. */
    private String deposit() {
        runs.incrementAndGet();
        return "balance " + ++entities.find(Account.class, id).balance;
    }

    private Callable<String> depositAndThrow(Exception failure) {
        return () -> {
            deposit();
            throw failure;
        };
    }

    @Test
    void aCrowdLosesNoUpdate() throws Exception {
        inCrowd(40, () -> teller.locked(id, this::deposit));
        assertEquals(40, balance());
    }

    @Test
    void theLockLastsUntilAfterTheCommit() throws Exception {
        AtomicBoolean wasLocked = new AtomicBoolean();
        teller.locked(id, () -> {
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCommit() {
                    wasLocked.set(store.asLock(id).isLocked());
                }
            });
            return deposit();
        });
        assertTrue(wasLocked.get());
        assertFalse(store.asLock(id).isLocked());
    }

    @Test
    void waitersAndDuplicatesOccupyNoConnection() throws Exception {
        CountDownLatch begun = new CountDownLatch(1);
        CountDownLatch finish = new CountDownLatch(1);
        Future<String> first = inBackground(() -> teller.once(id, () -> {
            begun.countDown();
            await(finish);
            return deposit();
        }));
        await(begun);
        List<Thread> waiters = new CopyOnWriteArrayList<>();
        Future<List<String>> duplicates = inBackground(() -> inCrowd(20, () -> {
            waiters.add(Thread.currentThread());
            return teller.once(id, this::deposit);
        }));
        await(() -> waiters.size() == 20 && waiters.stream().noneMatch(t -> t.getState() == Thread.State.RUNNABLE));
        assertEquals(1, pool.getHikariPoolMXBean().getActiveConnections());
        assertEquals(0, balance());
        finish.countDown();
        assertThat(duplicates.get()).containsOnly(first.get());
        assertEquals(1, balance());
    }

    @Test
    void theGuardRefusesAnEarlierHolder() throws Exception {
        assumeGuards();
        try (Grant earlier = store.lock(id)) {
            store.forceUnlock(id);
            teller.locked(id, this::deposit);
            assertCode("HF_STALE", () -> guardOn(earlier));
        } catch (HoldfastException.Lost expected) {
            assertEquals(1, balance());
        }
    }

    private void guardOn(Grant grant) throws SQLException {
        try (Connection connection = pool.getConnection()) {
            connection.setAutoCommit(false);
            grant.guard(connection);
        }
    }

    @Test
    void aHolderThatLosesItsLockLosesNoUpdate() throws Exception {
        assumeGuards();
        Future<String> successor = teller.locked(id, () -> {
            deposit();
            store.forceUnlock(id);
            Future<String> next = inBackground(() -> teller.locked(id, this::deposit));
            await(() -> store.asLock(id).isLocked());
            return next;
        });
        assertEquals("balance 2", successor.get());
    }

    @Test
    void aMethodThatHasSeenALossIsRolledBack() {
        Callable<String> stopEarly = () -> {
            store.forceUnlock(id);
            LockContext.current().lost().get();
            return deposit();
        };
        assertCode("HF_RETRY", () -> teller.locked(id, stopEarly));
        assertThrows(IOException.class, () -> teller.locked(id, () -> {
            throw new IOException(stopEarly.call());
        }));
        assertEquals(0, balance());
    }

    @Test
    void aBusyNameEndsTheWaitAndLeavesTheOthersFree() throws Exception {
        Grant held = store.lock(id);
        assertCode("HF_BUSY", () -> teller.lockedAtOnce(List.of("0" + id, id), this::deposit));
        assertFalse(store.asLock("0" + id).isLocked());
        held.close();
        assertEquals("balance 1", teller.lockedAtOnce(List.of("0" + id, id), this::deposit));
    }

    @Test
    void lockedKeepsSpringsRulesForARollback() {
        Exception checked = new IOException();
        assertSame(checked, assertThrows(Exception.class, () -> teller.locked(id, depositAndThrow(checked))));
        assertEquals(1, balance());
        assertThrows(IllegalStateException.class, () -> teller.locked(id, depositAndThrow(new IllegalStateException())));
        assertThrows(IOException.class, () -> teller.withAttributes(id, depositAndThrow(checked)));
        assertEquals(1, balance());
        Callable<String> tolerated = depositAndThrow(new ArithmeticException());
        assertThrows(ArithmeticException.class, () -> teller.withAttributes(id, tolerated));
        assertEquals(2, balance());
    }

    @Test
    void theIsolationLevelAndTheTimeoutApply() throws Exception {
        teller.withAttributes(id, () -> {
            ConnectionHolder holder = (ConnectionHolder) TransactionSynchronizationManager.getResource(pool);
            assertEquals(Connection.TRANSACTION_SERIALIZABLE, holder.getConnection().getTransactionIsolation());
            return assertThat(holder.getTimeToLiveInSeconds()).isBetween(1, 77);
        });
    }

    @Test
    void aConflictIsRetried() throws Exception {
        assumeGuards();
        assertEquals("balance 1", teller.withRetries(id, () -> {
            String result = deposit();
            if (runs.get() == 1) throw new SQLException("could not serialize", "40001");
            return result;
        }));
        assertEquals(1, balance());
    }

    @Test
    void onceRollsBackAfterACheckedException() throws Exception {
        assertThrows(IOException.class, () -> teller.once(id, depositAndThrow(new IOException())));
        assertEquals(0, balance());
        assertEquals("balance 1", teller.once(id, this::deposit));
        assertEquals("balance 1", teller.once(id, this::deposit));
        assertEquals(1, balance());
    }

    @Test
    void interruptedWorkIsNotDone() throws Exception {
        Callable<String> stopsEarly = () -> {
            deposit();
            Thread.currentThread().interrupt();
            return "stopped early";
        };
        assertCode("HF_CANCELLED", () -> teller.once(id, stopsEarly));
        assertTrue(Thread.interrupted());
        assertCode("HF_CANCELLED", () -> teller.periodic("job" + id, stopsEarly));
        assertTrue(Thread.interrupted());
        assertEquals("balance 1", teller.once(id, this::deposit));
        teller.periodic("job" + id, this::deposit);
        assertEquals(2, balance());
    }

    @Test
    void aRepeatGetsTheTypedResultUnlessItsRequestDiffers() throws Exception {
        OffsetDateTime time = OffsetDateTime.parse("2026-03-29T02:00:00.123456789+08:00");
        List<Teller.Receipt> receipts = List.of(new Teller.Receipt(Long.MAX_VALUE, new BigDecimal("1.50"), time));
        assertSame(receipts, teller.charge(id, 150, () -> receipts));
        assertEquals(receipts, teller.charge(id, 150, List::of));
        assertCode("HF_MISMATCH", () -> teller.charge(id, 151, List::of));
    }

    @Test
    void aResultNeedsNoEqualsButMustComeBackWhole() throws Exception {
        Teller.Bean bean = new Teller.Bean();
        bean.text = "paid";
        bean.hide(7);
        assertCode("HF_EINVALID", () -> teller.bean(id, () -> {
            deposit();
            return bean;
        }));
        assertEquals(0, balance());
        bean.hide(0);
        teller.bean(id, () -> bean);
        assertEquals("paid", teller.bean(id, Teller.Bean::new).text);
    }

    @Test
    void aPeriodIsDoneOnce() throws Exception {
        inCrowd(5, () -> {
            teller.periodic(id, () -> {
                assertNotNull(LockContext.current().period());
                return deposit();
            });
            return null;
        });
        assertEquals(1, balance());
    }

    @Test
    void eachRetryHasItsOwnTransaction() throws Exception {
        assertEquals("balance 1", teller.retryable(id, () -> {
            String result = deposit();
            if (runs.get() < 3) throw new IOException();
            return result;
        }));
        assertEquals(3, runs.get());
        assertEquals(1, balance());
    }

    @Test
    void aTransactionThatCannotBeJoinedIsRefused() {
        assertThat(assertCode("HF_ETRANSACTION", () -> teller.readOnly(() -> teller.locked(id, this::deposit))))
                .hasMessageContainingAll("Teller.locked()", "Teller.readOnly", "REQUIRES_NEW");
        assertCode("HF_ETRANSACTION", () -> teller.locked(id, () -> teller.once(id, this::deposit)));
        assertEquals(0, runs.get());
    }

    @Test
    void anInnerCallKeepsItsLockUntilTheOuterCommit() throws Exception {
        teller.retryingAtReadCommitted("order" + id, () -> {
            teller.locked(id, this::deposit);
            teller.withoutTransaction(id, this::deposit);
            return assertThat(store.asLock(id).isLocked()).isTrue();
        });
        assertThrows(IllegalStateException.class, () -> teller.retryingAtReadCommitted("order" + id, () -> {
            throw new IllegalStateException(teller.locked(id, this::deposit));
        }));
        assertEquals(2, balance());
        assertFalse(store.asLock(id).isLocked());
    }

    @Test
    void ordersThatShareAStockNeedAtMostOneRetry() throws Exception {
        assumeGuards();
        inCrowd(12, () -> teller.withRetries(Support.newName(), () -> {
            entities.find(Account.class, id);
            return teller.locked(id, this::deposit);
        }));
        assertEquals(12, balance());
    }

    @Test
    void oppositeOrdersAreRetried() throws Exception {
        assumeGuards();
        CountDownLatch bothHold = new CountDownLatch(2);
        AtomicInteger callers = new AtomicInteger();
        inCrowd(2, () -> {
            int own = callers.getAndIncrement();
            return teller.withRetries(id + own, () -> {
                bothHold.countDown();
                await(bothHold);
                return teller.impatient(id + (1 - own), this::deposit);
            });
        });
        assertEquals(2, balance());
    }

    @Test
    void aBusyInnerLockRepeatsNoWorkAtReadCommitted() throws Exception {
        AtomicInteger orders = new AtomicInteger();
        inCrowd(6, () -> teller.retryingAtReadCommitted(Support.newName(), () -> {
            orders.incrementAndGet();
            return teller.locked(id, () -> {
                Thread.sleep(100);
                return deposit();
            });
        }));
        assertEquals(List.of(6, 6), List.of(orders.get(), balance()));
    }

    /** Each of the rounds would last 8 seconds if nobody noticed the deadlock. */
    @ParameterizedTest
    @ValueSource(strings = {"01", "0", "1"})
    @Timeout(45)
    void oppositeOrdersDoNotWaitForEachOther(String callersWithRetries) throws Exception {
        assumeGuards();
        CyclicBarrier together = new CyclicBarrier(2);
        for (int round = 0; round < 7; round++) {
            CountDownLatch bothHold = new CountDownLatch(2);
            inCrowd(2, () -> {
                int own = together.await();
                Callable<String> work = () -> {
                    bothHold.countDown();
                    await(bothHold);
                    return teller.locked(id + (1 - own), this::deposit);
                };
                if (callersWithRetries.contains("" + own)) return teller.retryingAtReadCommitted(id + own, work);
                return teller.atReadCommitted(() -> teller.locked(id + own, work));
            });
        }
        assertEquals(14, balance());
    }

    @Test
    @Tag("slow")
    @Timeout(45)
    void waitersGiveTheirConnectionsToTheHolder() throws Exception {
        assumeGuards();
        Callable<String> order =
                () -> teller.retryingAtReadCommitted(Support.newName(), () -> teller.locked(id, this::deposit));
        for (int round = 0; round < 7; round++) {
            teller.withoutTransaction(id, () -> {
                Future<?> orders = inBackground(() -> inCrowd(6, order));
                await(() -> pool.getHikariPoolMXBean().getActiveConnections() == 3);
                teller.locked(id, this::deposit);
                return orders;
            }).get();
        }
        assertEquals(49, balance());
    }

    @Test
    void aBusyInnerLockEndsItsWait() throws Exception {
        Grant held = inBackground(() -> store.lock(id)).get();
        assertCode("HF_RETRY", () -> teller.locked("order" + id, () -> teller.impatient(id, this::deposit)));
        assertEquals("skipped", teller.withRetries("order" + id, () -> {
            teller.skipping(id, this::deposit);
            return "skipped";
        }));
        assertEquals(0, runs.get());
        held.close();
    }

    @Test
    void anInnerCallThatHasSeenALossRollsAllBack() {
        assertCode("HF_RETRY", () -> teller.locked("order" + id, () -> teller.locked(id, () -> {
            store.forceUnlock(id);
            LockContext.current().lost().get();
            return deposit();
        })));
        assertEquals(0, balance());
    }

    @Test
    void aHeldNameIsEnteredAgain() throws Exception {
        teller.locked(id, () -> teller.locked(id, () -> teller.withoutTransaction(id, this::deposit)));
        teller.withoutTransaction(id, () -> teller.locked(id, this::deposit));
        assertEquals(2, balance());
        assertFalse(store.asLock(id).isLocked());
    }

    @Test
    void theCacheOfMyBatisIsBypassed() throws Exception {
        assumeGuards();
        mapper.balance(id);
        jdbc.update("UPDATE account SET balance = 5 WHERE id = ?", id);
        assertEquals(0, mapper.balance(id));
        teller.locked(id, () -> {
            mapper.setBalance(id, mapper.balance(id) + 1);
            return null;
        });
        assertEquals(6, balance());
    }

    @Test
    void theBeanOfTransactionsSharesTheMarks(@Autowired SpringTransactions transactions) throws Exception {
        assumeGuards();
        teller.once(id, this::deposit);
        assertEquals("balance 1", transactions.once(id, Codec.TEXT, transaction -> deposit()));
    }
}
