// SPDX-License-Identifier: MIT
package bank;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HoldfastException;
import holdfast.Store;
import holdfast.spring.LockContext;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import holdfast.spring.TransactionLocker;
import jakarta.persistence.EntityManager;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDate;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Import;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.TestPropertySource;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Transactional;

/** The examples of docs/guide/spring.md and README.md, word for word, on H2. RecipeTest runs them on servers. */
@TestPropertySource(properties = "spring.datasource.url=jdbc:h2:mem:manual")
@Import(ManualTest.Shop.class)
@SpringBootTest(properties = "holdfast.url=memory:")
class ManualTest {
    record Receipt(String order, int balance) {}

    static class Shop {
        @Autowired private JdbcTemplate jdbc;
        @Autowired private EntityManager entities;

        @Locked(key = "'order:' + #order", waitAtMost = "3s")
        public void ship(long order) {
            System.out.println("one call at a time for order " + order);
        }

        @Locked(key = "'account:' + #account")
        @Transactional
        public void deposit(String account, int cents) {
            int balance = readBalance(account);
            writeBalance(account, balance + cents);
        }

        @TransactionLock(key = "'account:' + #account", refresh = Account.class)
        @Transactional
        public void credit(String account, int cents) {
            entities.find(Account.class, account).balance += cents;
        }

        @TransactionLock(key = "'account:' + #account")
        @Once(key = "'charge:' + #order", request = "#account + ' ' + #cents")
        @Transactional
        public Receipt charge(String account, String order, int cents) {
            int balance = readBalance(account) - cents;
            writeBalance(account, balance);
            return new Receipt(order, balance);
        }

        @Scheduled(cron = "0 0 2 * * *")
        @Once(key = "'statistics'")
        @Transactional
        public void statistics() {
            summarize(LockContext.current().period());
        }

        @Locked(key = "'import'")
        public void importRows(List<String> rows) {
            CompletableFuture<Void> lost = LockContext.current().lost();
            for (String row : rows) {
                if (lost.isDone()) throw new IllegalStateException("the import has lost its lock");
                importRow(row);
            }
        }

        private int readBalance(String account) {
            return jdbc.queryForObject("SELECT balance FROM account WHERE id = ?", Integer.class, account);
        }

        private void writeBalance(String account, int balance) {
            jdbc.update("UPDATE account SET balance = ? WHERE id = ?", balance, account);
        }

        /** A second run for the same day would violate the primary key. */
        private void summarize(String day) {
            jdbc.update("INSERT INTO account (id, balance) VALUES (?, 0)", "statistics of " + day);
        }

        private void importRow(String row) {
            jdbc.update("UPDATE account SET balance = balance + 1");
            LockSupport.parkNanos(10_000_000);
        }
    }

    @SuppressWarnings("serial")
    static class RoomTaken extends RuntimeException {}

    /** Its table has no unique key, so only the lock prevents a second booking. */
    static class Bookings {
        @Autowired private JdbcTemplate jdbc;
        volatile Runnable afterCheck = () -> {};

        boolean exists(int room, LocalDate day) {
            boolean isTaken = !jdbc.queryForList("SELECT 1 FROM booking WHERE room = ? AND night = ?", room, day)
                    .isEmpty();
            afterCheck.run();
            return isTaken;
        }

        void add(int room, LocalDate day, String guest) {
            jdbc.update("INSERT INTO booking VALUES (?, ?, ?)", room, day, guest);
        }
    }

    static class Hotel {
        @Autowired private Bookings bookings;

        @TransactionLock(key = "'room:' + #room + ':' + #day")
        @Transactional
        public void book(int room, LocalDate day, String guest) {
            if (bookings.exists(room, day)) throw new RoomTaken();
            bookings.add(room, day, guest);
        }
    }

    record Order(String account, int cents) {}

    static class Refunds {
        @Autowired private JdbcTemplate jdbc;
        @Autowired private Shop shop;

        @Transactional(isolation = Isolation.READ_COMMITTED)
        public void refund(long id) {
            Order order = readOrder(id);
            shop.credit(order.account(), order.cents());
        }

        private Order readOrder(long id) {
            return new Order(jdbc.queryForObject("SELECT id FROM account", String.class), (int) id);
        }
    }

    @Autowired private JdbcTemplate jdbc;

    @BeforeEach
    void createAnAccount() {
        jdbc.execute("CREATE TABLE IF NOT EXISTS account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)");
        jdbc.update("DELETE FROM account");
        jdbc.update("INSERT INTO account (id, balance) VALUES ('7', 100)");
    }

    @Test
    @Transactional
    void aTransactionalTestMayCallALockedMethod(@Autowired Shop shop) {
        shop.deposit("7", 20);
        assertEquals(120, jdbc.queryForObject("SELECT balance FROM account", Integer.class));
    }

    @Test
    @Transactional
    void aTransactionalTestMayTakeATransactionLock(@Autowired Shop shop, @Autowired EntityManager entities) {
        shop.credit("7", 20);
        assertEquals(120, entities.find(Account.class, "7").balance);
    }

    @Test
    void refreshIsAcceptedInMemory(@Autowired Shop shop) {
        shop.credit("7", 20);
        assertEquals(120, jdbc.queryForObject("SELECT balance FROM account", Integer.class));
    }

    @Test
    void theBeanLocksInMemoryToo(@Autowired TransactionLocker locker, @Autowired Store store) {
        Order order = new Order("7", 20);
        List<?> holders = locker.lockIn(List.of("order:1"), () -> {
            locker.lockIn("account:" + order.account());
            return store.holders("account:7");
        });
        assertThat(holders).hasSize(1);
        assertThat(store.holders("account:7")).isEmpty();
    }

    @RepeatedTest(2)
    @DirtiesContext
    @Tag("slow")
    void aNewContextHasForgottenTheMarks(@Autowired Shop shop) {
        shop.charge("7", "1002", 30);
        assertEquals(70, jdbc.queryForObject("SELECT balance FROM account", Integer.class));
    }

    @Test
    void anOrderIsChargedOnce(@Autowired Shop shop) {
        Receipt first = shop.charge("7", "1001", 30);
        assertEquals(first, shop.charge("7", "1001", 30));
        HoldfastException refusal = assertThrows(HoldfastException.class, () -> shop.charge("7", "1001", 31));
        assertEquals(HoldfastException.HF_MISMATCH, refusal.code());
    }

    /** tests/examples/paths runs the blocks that name their files. */
    @ParameterizedTest
    @ValueSource(strings = {"docs/guide/spring.md", "README.md"})
    void theManualHasNoOtherExamples(String page) throws IOException {
        String source = read("tests/clients/spring/starter/src/bank/ManualTest.java");
        assertThat(Pattern.compile("```java (?!// src/)(.*?)```").matcher(read(page)).results())
                .isNotEmpty()
                .allMatch(example -> source.contains(example.group(1)));
    }

    private static String read(String path) throws IOException {
        return Files.readString(Path.of(System.getProperty("source"), path)).replaceAll("\\s+", " ");
    }
}
