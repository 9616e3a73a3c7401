// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.await;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.HoldfastException;
import holdfast.JdbcTransactions;
import holdfast.Store;
import holdfast.spring.Locked;
import holdfast.spring.TransactionLock;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.mybatis.spring.SqlSessionFactoryBean;
import org.mybatis.spring.mapper.MapperFactoryBean;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Transactional;

/** A further lock in a transaction, at the server's default isolation level. */
class NestingTest {
    private static final HikariDataSource POOL = new HikariDataSource();
    private static final JdbcTemplate JDBC = new JdbcTemplate(POOL);
    private static final int SHOP = 0;

    private final ApplicationContextRunner application = Support.applicationOn(POOL)
            .withPropertyValues("holdfast.url=" + Support.SHARED_STORE)
            .withUserConfiguration(Wallets.class, Transfers.class);

    interface Credits {
        void credit(int id);
    }

    static class Wallets implements Credits {
        @Override
        @Locked(key = "'wallet:' + #id")
        @Transactional
        public void credit(int id) {
            add(id, 1);
        }

        @TransactionLock(key = "'wallet:' + #id")
        public void creditInDatabase(int id) {
            add(id, 1);
        }
    }

    static class Transfers {
        @Autowired
        Credits credits;

        String range = "SELECT id FROM wallet WHERE id > 5 FOR UPDATE";

        @Autowired
        Wallets wallets;

        @Locked(key = "'wallet:' + #from")
        @Transactional
        public Object pay(int from) {
            add(from, -1);
            creditShop();
            return null;
        }

        private void creditShop() {
            credits.credit(SHOP);
        }

        @TransactionLock(key = "'wallet:' + #from")
        public Object payInDatabase(int from) {
            add(from, -1);
            wallets.creditInDatabase(SHOP);
            return null;
        }

        @Locked(key = "'report'")
        @Transactional
        public boolean seesCommitsAlone() throws Exception {
            return seesCommits();
        }

        @Locked(key = "'report'")
        @Transactional
        public boolean seesCommitsWithLock() throws Exception {
            creditShop();
            return seesCommits();
        }

        @Locked(key = "'report'")
        @Transactional(isolation = Isolation.REPEATABLE_READ)
        public boolean seesCommitsAtOwnLevel() throws Exception {
            creditShop();
            return seesCommits();
        }

        @Locked(key = "'report'")
        @Transactional
        public boolean seesCommitsWithRange(int from) throws Exception {
            creditShop();
            JDBC.queryForList("SELECT id FROM wallet WHERE id > " + from + " FOR UPDATE");
            return seesCommits();
        }

        @Locked(key = "'report'")
        @Transactional
        public boolean seesCommitsWithRangeInField() throws Exception {
            creditShop();
            JDBC.queryForList(range);
            return seesCommits();
        }
    }

    interface Rooms {
        int lockFree();
    }

    static class Desk {
        @Autowired
        Wallets wallets;

        @Autowired
        Rooms rooms;

        @Bean
        static MapperFactoryBean<Rooms> rooms() throws Exception {
            SqlSessionFactoryBean sessions = new SqlSessionFactoryBean();
            sessions.setDataSource(POOL);
            MapperFactoryBean<Rooms> mapper = new MapperFactoryBean<>(Rooms.class);
            mapper.setSqlSessionFactory(sessions.getObject());
            return mapper;
        }

        @TransactionLock(key = "'desk'")
        public boolean seesCommitsWithMapper(boolean books) throws Exception {
            wallets.credit(SHOP);
            if (books) rooms.lockFree();
            return seesCommits();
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

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aCrowdOfNestedLocksNeedsNoOption(boolean isOfStore) {
        application.run(context -> {
            Transfers transfers = context.getBean(Transfers.class);
            AtomicInteger payers = new AtomicInteger();
            inCrowd(8, () -> {
                int from = payers.incrementAndGet();
                for (int i = 0; i < 5; i++) {
                    if (isOfStore) transfers.pay(from);
                    else transfers.payInDatabase(from);
                }
                return null;
            });
            assertEquals(40, balance(SHOP));
        });
    }

    @Test
    void noOtherTransactionLosesItsLevel() {
        assumeFalse(Support.isPostgresql());
        application.withUserConfiguration(Desk.class).run(context -> {
            assertFalse(context.getBean(Desk.class).seesCommitsWithMapper(false));
            Transfers transfers = context.getBean(Transfers.class);
            assertTrue(transfers.seesCommitsWithLock());
            assertFalse(context.getBean(Teller.class).withoutLock(NestingTest::seesCommits));
            assertFalse(transfers.seesCommitsAlone());
            assertFalse(transfers.seesCommitsAtOwnLevel());
            assertFalse(transfers.seesCommitsWithRange(5));
            assertFalse(transfers.seesCommitsWithRangeInField());
        });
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
