// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.await;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.HoldfastException;
import holdfast.JdbcTransactions;
import holdfast.SpringGuards;
import holdfast.Store;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import holdfast.spring.TransactionLocker;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Transactional;

/** A further lock in a transaction, at the server's default isolation level. */
class NestingTest {
    private static final HikariDataSource POOL = new HikariDataSource();
    private static final JdbcTemplate JDBC = new JdbcTemplate(POOL);
    private static final int SHOP = 0;
    private static final String SHOPS_LOCK = "wallet:0";

    private final ApplicationContextRunner application = Support.applicationOn(POOL)
            .withPropertyValues("holdfast.url=" + Support.SHARED_STORE)
            .withUserConfiguration(Wallets.class, Transfers.class, Settlement.class);

    static class Wallets {
        @Locked(key = "'wallet:' + #id")
        @Transactional
        public void credit(int id) {
            add(id, 1);
        }

        @TransactionLock(key = "'wallet:' + #id")
        public void creditInDatabase(int id) {
            add(id, 1);
        }

        @TransactionLock(key = "'wallet:' + #id")
        @Once(key = "#order")
        @Transactional
        public void creditOnce(int id, String order) {
            add(id, 1);
        }
    }

    /** The ways to take the lock of the shop's wallet inside a transaction. */
    enum Inner {
        LOCKED(true),
        AS_LOCK(true),
        JOIN(true),
        TRANSACTION_LOCK(false),
        LOCKER(false),
        ONCE(false);

        final boolean isOfStore;

        Inner(boolean isOfStore) {
            this.isOfStore = isOfStore;
        }

        Object creditShop(ApplicationContext context) {
            Wallets wallets = context.getBean(Wallets.class);
            Store store = context.getBean(Store.class);
            switch (this) {
                case LOCKED -> wallets.credit(SHOP);
                case AS_LOCK -> creditUnder(store.asLock(SHOPS_LOCK));
                case JOIN -> {
                    new SpringGuards(POOL).join(store, SHOPS_LOCK);
                    add(SHOP, 1);
                }
                case TRANSACTION_LOCK -> wallets.creditInDatabase(SHOP);
                case LOCKER -> context.getBean(TransactionLocker.class).lockIn(List.of(SHOPS_LOCK), () -> add(SHOP, 1));
                case ONCE -> wallets.creditOnce(SHOP, Support.newName());
            }
            return null;
        }

        private static void creditUnder(Lock lock) {
            lock.lock();
            try {
                add(SHOP, 1);
            } finally {
                lock.unlock();
            }
        }
    }

    /** The outer calls. */
    static class Transfers {
        @Locked(key = "#keys")
        @Transactional
        public Object inStore(List<String> keys, Callable<?> work) throws Exception {
            return work.call();
        }

        @TransactionLock(key = "#keys")
        public Object inDatabase(List<String> keys, Callable<?> work) throws Exception {
            return work.call();
        }

        @Locked(key = "#key", retries = 1, waitAtMost = "2m")
        @Transactional
        public Object retryingInStore(String key, Callable<?> work) throws Exception {
            return work.call();
        }

        @TransactionLock(key = "#key", retries = 1, waitAtMost = "2m")
        public Object retryingInDatabase(String key, Callable<?> work) throws Exception {
            return work.call();
        }

        @TransactionLock(key = "#key")
        @Transactional(isolation = Isolation.READ_COMMITTED)
        public Object atReadCommitted(String key, Callable<?> work) throws Exception {
            return work.call();
        }
    }

    /** Its code shows a further lock, and no locking read. */
    static class Settlement {
        private final Wallets wallets;

        Settlement(Wallets wallets) {
            this.wallets = wallets;
        }

        @Locked(key = "'report'")
        @Transactional
        public boolean seesCommitsUnderTwoLocks() throws Exception {
            wallets.credit(SHOP);
            return seesCommits();
        }

        /** Its first update locks the range of the open sales, so that none can come between the sum and the mark. */
        @Locked(key = "'payout'")
        @Transactional
        public int payOut(boolean hasBonus, Runnable meanwhile) {
            JDBC.update("UPDATE sale SET fee = 1 WHERE paid = 0");
            int sum = JDBC.queryForObject("SELECT SUM(cents) FROM sale WHERE paid = 0", Integer.class);
            meanwhile.run();
            JDBC.update("UPDATE sale SET paid = 1 WHERE paid = 0");
            if (hasBonus) wallets.credit(SHOP);
            return sum;
        }
    }

    private static int balance(int id) {
        return JDBC.queryForObject("SELECT balance FROM wallet WHERE id = ?", Integer.class, id);
    }

    private static int add(int id, int cents) {
        return JDBC.update("UPDATE wallet SET balance = ? WHERE id = ?", balance(id) + cents, id);
    }

    private static boolean seesCommits() throws Exception {
        int before = balance(1);
        inBackground(() -> add(1, 1)).get();
        return balance(1) != before;
    }

    @BeforeAll
    static void connect() {
        POOL.setJdbcUrl(Support.newTenant().getUrl());
        new JdbcTransactions(POOL).installGuards();
        JDBC.execute("ALTER TABLE wallet ADD PRIMARY KEY (id)");
    }

    @AfterAll
    static void close() {
        POOL.close();
    }

    @BeforeEach
    void fill() {
        JDBC.update("DELETE FROM wallet");
        for (int id = 0; id <= 8; id++) JDBC.update("INSERT INTO wallet VALUES (?, 0)", id);
    }

    static Stream<Arguments> pairs() {
        return Stream.of(true, false)
                .flatMap(isOfStore -> Stream.of(Inner.values()).map(inner -> Arguments.of(isOfStore, inner)));
    }

    private static Object under(ApplicationContext context, boolean isOfStore, List<String> keys, Callable<?> work)
            throws Exception {
        Transfers transfers = context.getBean(Transfers.class);
        return isOfStore ? transfers.inStore(keys, work) : transfers.inDatabase(keys, work);
    }

    private static Object retrying(ApplicationContext context, boolean isOfStore, String key, Callable<?> work)
            throws Exception {
        Transfers transfers = context.getBean(Transfers.class);
        return isOfStore ? transfers.retryingInStore(key, work) : transfers.retryingInDatabase(key, work);
    }

    /** Reads, lets another holder credit the shop if this is the first run, and then credits the shop itself. */
    private static Callable<?> afterAnotherHolder(ApplicationContext context, Inner inner, AtomicInteger runs) {
        Teller teller = context.getBean(Teller.class);
        return () -> {
            balance(SHOP);
            if (runs.incrementAndGet() == 1) {
                inBackground(() -> teller.withoutLock(() -> inner.creditShop(context))).get();
            }
            return inner.creditShop(context);
        };
    }

    @ParameterizedTest
    @MethodSource("pairs")
    void aSecondLockPassesWithoutAnotherHolder(boolean isOuterOfStore, Inner inner) {
        application.run(context -> {
            for (int i = 0; i < 2; i++) {
                under(context, isOuterOfStore, List.of("wallet:1"), () -> {
                    add(1, -1);
                    return inner.creditShop(context);
                });
            }
            assertEquals(2, balance(SHOP));
        });
    }

    @ParameterizedTest
    @MethodSource("pairs")
    void afterAnotherHolderItNamesTheRemediesAndARetryPasses(boolean isOuterOfStore, Inner inner) {
        assumeFalse(Support.isPostgresql());
        application.run(context -> {
            Callable<?> work = afterAnotherHolder(context, inner, new AtomicInteger());
            assertThat(assertCode("HF_RETRY", () -> under(context, isOuterOfStore, List.of("wallet:1"), work)))
                    .hasMessageContainingAll("all locks in the outer call", "retries", "READ COMMITTED");
            assertEquals(1, balance(SHOP));

            AtomicInteger runs = new AtomicInteger();
            retrying(context, isOuterOfStore, "wallet:1", afterAnotherHolder(context, inner, runs));
            assertEquals(List.of(2, 3), List.of(runs.get(), balance(SHOP)));
        });
    }

    /** A store's lock is not taken before the transaction lock of the outer call, so one retry may not do there. */
    static Stream<Arguments> pairsThatARetryTakesFirst() {
        return pairs().filter(pair -> (Boolean) pair.get()[0] || !((Inner) pair.get()[1]).isOfStore);
    }

    @ParameterizedTest
    @MethodSource("pairsThatARetryTakesFirst")
    void oneRetryIsEnoughInACrowd(boolean isOuterOfStore, Inner inner) {
        application.run(context -> {
            Outer outer = (key, work) -> retrying(context, isOuterOfStore, key, work);
            payInCrowd(context, inner, outer);
        });
    }

    @ParameterizedTest
    @EnumSource
    void allKeysInTheOuterCallNeedNoRetry(Inner inner) {
        application.run(context -> {
            Outer outer = (key, work) -> under(context, inner.isOfStore, List.of(key, SHOPS_LOCK), work);
            payInCrowd(context, inner, outer);
        });
    }

    @ParameterizedTest
    @EnumSource
    void aLevelThatTheUserWritesNeedsNoRetry(Inner inner) {
        application.run(context -> {
            Callable<?> work = afterAnotherHolder(context, inner, new AtomicInteger());
            context.getBean(Transfers.class).atReadCommitted("wallet:1", work);
            assertEquals(2, balance(SHOP));
        });
    }

    private interface Outer {
        Object run(String key, Callable<?> work) throws Exception;
    }

    private static void payInCrowd(ApplicationContext context, Inner inner, Outer outer) throws Exception {
        AtomicInteger payers = new AtomicInteger();
        inCrowd(6, () -> {
            int from = payers.incrementAndGet();
            for (int i = 0; i < 5; i++) {
                outer.run("wallet:" + from, () -> {
                    add(from, -1);
                    return inner.creditShop(context);
                });
            }
            return null;
        });
        assertEquals(30, balance(SHOP));
    }

    @Test
    void aMethodWithASecondLockKeepsItsSnapshot() {
        assumeFalse(Support.isPostgresql());
        application.run(context -> assertFalse(context.getBean(Settlement.class).seesCommitsUnderTwoLocks()));
    }

    @Test
    void aMethodWithASecondLockKeepsItsGapLocks() {
        assumeFalse(Support.isPostgresql());
        JDBC.execute("CREATE TABLE sale (id INT PRIMARY KEY, cents INT, fee INT, paid INT, KEY (paid))");
        JDBC.update("INSERT INTO sale VALUES (1, 100, 0, 0)");
        application.run(context -> {
            int paidOut = context.getBean(Settlement.class).payOut(false, NestingTest::tryToSell);
            assertEquals(paidOut, JDBC.queryForObject("SELECT SUM(cents) FROM sale WHERE paid = 1", Integer.class));
        });
    }

    private static void tryToSell() {
        try (Connection other = DriverManager.getConnection(POOL.getJdbcUrl());
                Statement statement = other.createStatement()) {
            statement.execute("SET innodb_lock_wait_timeout = 1");
            statement.execute("INSERT INTO sale VALUES (2, 10, 0, 0)");
        } catch (SQLException e) {
            assertEquals(1205, e.getErrorCode(), e.getMessage());
        }
    }

    @ParameterizedTest
    @EnumSource
    void aLockKeepsTheLevelThatWasSetForOneTransaction(Inner inner) {
        assumeFalse(Support.isPostgresql());
        application.run(context -> assertTrue(context.getBean(Teller.class).withoutLock(() -> {
            JDBC.execute("SET TRANSACTION ISOLATION LEVEL READ COMMITTED");
            inner.creditShop(context);
            return seesCommits();
        })));
    }

    /** Without guards, only the driver's status shows a snapshot, and the reply to a failed statement has no status. */
    @Test
    void withoutGuardsALockIsRefusedOnlyAfterTheUseOfATable() {
        assumeFalse(Support.isPostgresql());
        Support.APPLICATION
                .withUserConfiguration(Support.WithTransactions.class, Unguarded.class)
                .withBean(JdbcTransactionManager.class, () -> new JdbcTransactionManager(POOL))
                .withPropertyValues("holdfast.guards.enabled=false")
                .run(context -> {
                    Unguarded bean = context.getBean(Unguarded.class);
                    Lock lock = context.getBean(Store.class).asLock(SHOPS_LOCK);
                    bean.creditAfterFailure("no statement", lock);
                    assertCode("HF_RETRY", () -> bean.creditAfterFailure("SELECT (SELECT id FROM wallet)", lock));
                });
    }

    static class Unguarded {
        @Transactional
        public void creditAfterFailure(String sql, Lock lock) {
            assertThrows(DataAccessException.class, () -> JDBC.execute(sql));
            Inner.creditUnder(lock);
        }
    }

    @Test
    void aPlainTransactionLocksTwiceAndARetryCuresItsConflicts() {
        application.run(context -> {
            Wallets wallets = context.getBean(Wallets.class);
            Teller teller = context.getBean(Teller.class);
            AtomicInteger payers = new AtomicInteger();
            Callable<?> request = () -> {
                int from = payers.incrementAndGet();
                return teller.withoutLock(() -> {
                    wallets.credit(1 + from % 8);
                    wallets.credit(SHOP);
                    return null;
                });
            };
            request.call();
            inCrowd(8, () -> {
                await(() -> succeeds(request));
                return null;
            });
            assertEquals(9, balance(SHOP));
        });
    }

    private static boolean succeeds(Callable<?> request) throws Exception {
        try {
            request.call();
            return true;
        } catch (HoldfastException.Retry e) {
            return false;
        }
    }

    @Test
    void aHolderInAnotherProcessIsNoticedWithoutAGuard(@TempDir Path folder) {
        assumeFalse(Support.isPostgresql());
        application.run(context -> {
            Store store = context.getBean(Store.class);
            Path end = folder.resolve("end");
            String script = "for i in $(seq 1200); do [ -e '" + end + "' ] && break; sleep 0.1; done";
            String[] command = {
                System.getenv("HOLDFAST_AGENT"), "run", "--store", Support.SHARED_STORE, "wallet:0", "-c", script
            };
            Process rival = new ProcessBuilder(command).start();
            await(() -> store.asLock("wallet:0").isLocked());
            Future<?> call = inBackground(() -> assertCode("HF_RETRY", () -> context.getBean(Teller.class)
                    .withoutLock(() -> {
                        balance(SHOP);
                        context.getBean(Wallets.class).credit(SHOP);
                        return null;
                    })));
            await(() -> store.metrics().value("holdfast_client_waiting") > 0);
            add(SHOP, 100);
            Files.createFile(end);
            call.get();
            assertEquals(0, rival.waitFor());
            assertEquals(100, balance(SHOP));
        });
    }
}
