// SPDX-License-Identifier: MIT
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Codec;
import holdfast.Grant;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Option;
import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import holdfast.Store;
import jakarta.persistence.EntityManager;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.time.LocalDate;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.mybatis.spring.SqlSessionTemplate;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import tools.jackson.databind.json.JsonMapper;

/** The examples with a database of docs/guide/java.md, the package's README and the Javadoc, word for word. */
class ManualTest extends Bank {
    private static final SpringJpa JPA = new SpringJpa(POOL, false);
    private static final AnnotationConfigApplicationContext APPLICATION = startApplication();

    private final SpringTransactions transactions = APPLICATION.getBean(SpringTransactions.class);
    private final JdbcTemplate jdbc = JPA.jdbc;
    private final EntityManager entities = JPA.entities;
    private final SpringMyBatis.Mapper mapper =
            new SqlSessionTemplate(new SpringMyBatis(POOL).factory).getMapper(SpringMyBatis.Mapper.class);

    ManualTest() throws Exception {}

    @EnableTransactionManagement
    static class Beans {
        @Bean
        SpringTransactions transactions(Store store, PlatformTransactionManager manager, DataSource dataSource) {
            return new SpringTransactions(store, manager, dataSource);
        }
    }

    static class Settlements {
        private final Store store = STORE;
        private final SpringGuards guards = new SpringGuards(POOL);

        @Transactional(rollbackFor = Exception.class)
        public String settle(String id, String order) {
            guards.join(store, "account:" + id);
            return guards.onceIn("order:" + order, () -> charge(id));
        }

        private String charge(String id) {
            return "balance " + --JPA.entities.find(Account.class, id).balance;
        }
    }

    private static AnnotationConfigApplicationContext startApplication() {
        var application = new AnnotationConfigApplicationContext();
        application.getBeanFactory().registerSingleton("store", STORE);
        application.getBeanFactory().registerSingleton("dataSource", POOL);
        application.getBeanFactory().registerSingleton("manager", JPA.manager());
        application.register(Beans.class, Settlements.class);
        application.refresh();
        return application;
    }

    @AfterAll
    static void stopApplication() {
        APPLICATION.close();
    }

    static int deposit(JdbcTransactions transactions, String id, int cents) throws SQLException {
        return transactions.run("account:" + id, tx -> {
            int balance = readBalance(tx.connection(), id) + cents;
            writeBalance(tx.connection(), id, balance);
            return balance;
        }, Option.waitAtMost(Duration.ofSeconds(3)));
    }

    static boolean book(Connection db, int room, LocalDate day, String guest) throws SQLException {
        return Jdbc.lockIn(db, List.of("room:" + room + ":" + day), () -> {
            if (isBooked(db, room, day)) return false;
            addBooking(db, room, day, guest);
            return true;
        });
    }

    static String refund(JdbcTransactions transactions, String order, String id, int cents) throws SQLException {
        return transactions.once(List.of("account:" + id), "refund:" + order, Codec.TEXT, tx -> {
            int balance = readBalance(tx.connection(), id) + cents;
            writeBalance(tx.connection(), id, balance);
            return "the new balance is " + balance;
        }, Option.request((id + " " + cents).getBytes(UTF_8)));
    }

    String chargeDailyFee(String id) {
        return transactions.once("fee:" + id, Codec.TEXT, tx -> {
            jdbc.update("UPDATE account SET balance = balance - 5 WHERE id = ?", id);
            return "charged for " + tx.period();
        }, Option.every("day"));
    }

    boolean withdraw(String id, int cents) {
        if (mapper.balance(id) < cents) return false;
        return transactions.run("account:" + id, tx -> {
            int balance = mapper.balance(id);
            if (balance >= cents) mapper.setBalance(id, balance - cents);
            return balance >= cents;
        });
    }

    record Receipt(String order, int balance) {}

    static final JsonMapper JACKSON = new JsonMapper();
    static final Codec<Receipt> RECEIPT =
            Codec.json(JACKSON::writeValueAsString, json -> JACKSON.readValue(json, Receipt.class));

    Receipt charge(String order, String id, int cents) {
        return transactions.once(List.of("account:" + id), "order:" + order, RECEIPT, tx -> {
            Account account = entities.find(Account.class, id);
            account.balance -= cents;
            return new Receipt(order, account.balance);
        }, Option.request((id + " " + cents).getBytes(UTF_8)), Option.refresh(Account.class));
    }

    static String settle(Store store, DataSource pool, String id, String order) throws Exception {
        try (Grant grant = store.lock("account:" + id); Connection db = pool.getConnection()) {
            db.setAutoCommit(false);
            try {
                grant.guard(db);
                String receipt = Jdbc.onceIn(db, "order:" + order, () -> charge(db, id));
                db.commit();
                return receipt;
            } catch (Throwable e) {
                db.rollback();
                throw e;
            }
        }
    }

    private static int readBalance(Connection db, String id) throws SQLException {
        return new PlainJdbc.Table(db).read(id);
    }

    private static void writeBalance(Connection db, String id, int balance) throws SQLException {
        new PlainJdbc.Table(db).write(id, balance);
    }

    private static String charge(Connection db, String id) throws SQLException {
        writeBalance(db, id, readBalance(db, id) - 1);
        return "balance " + readBalance(db, id);
    }

    private static JdbcTemplate on(Connection db) {
        return new JdbcTemplate(new SingleConnectionDataSource(db, true));
    }

    private static boolean isBooked(Connection db, int room, LocalDate day) {
        return !on(db).queryForList("SELECT 1 FROM booking WHERE room = ? AND night = ?", room, day).isEmpty();
    }

    private static void addBooking(Connection db, int room, LocalDate day, String guest) {
        on(db).update("INSERT INTO booking VALUES (?, ?, ?)", room, day, guest);
    }

    /** The table has no unique key, and Bob cannot see Ann's row before her commit. */
    @Test
    void twoGuestsDoNotGetOneRoom() throws Exception {
        outside("DROP TABLE IF EXISTS booking");
        outside("CREATE TABLE booking (room INT, night DATE, guest VARCHAR(64))");
        LocalDate day = LocalDate.of(2026, 3, 10);
        try (Connection ann = POOL.getConnection(); Connection bob = POOL.getConnection()) {
            ann.setAutoCommit(false);
            bob.setAutoCommit(false);
            assertTrue(book(ann, 12, day, "Ann"));
            FutureTask<Boolean> second = new FutureTask<>(() -> book(bob, 12, day, "Bob"));
            new Thread(second).start();
            assertThrows(TimeoutException.class, () -> second.get(500, TimeUnit.MILLISECONDS));
            ann.commit();
            assertFalse(second.get());
            bob.commit();
        }
        assertEquals(List.of("Ann"), OUTSIDE.queryForList("SELECT guest FROM booking", String.class));
    }

    @Test
    void noDepositIsLost() throws Exception {
        JdbcTransactions shared = new JdbcTransactions(STORE, POOL);
        FutureTask<Integer> second = new FutureTask<>(() -> deposit(shared, id, 20));
        new Thread(second).start();
        deposit(shared, id, 10);
        second.get();
        assertEquals(30, balance(id));
    }

    @Test
    void theExamplesWork() throws Exception {
        transactions.installGuards();
        transactions.pruneGuards();
        assertEquals(100, deposit(new JdbcTransactions(STORE, POOL), id, 100));
        assertTrue(chargeDailyFee(id).startsWith("charged for "));
        assertTrue(withdraw(id, 15));
        assertFalse(withdraw(id, 81));
        for (int i = 0; i < 2; i++) {
            assertEquals(new Receipt(id, 50), charge(id, id, 30));
            assertEquals("balance 49", APPLICATION.getBean(Settlements.class).settle(id, id + "-second"));
            assertEquals("balance 48", settle(STORE, POOL, id, id + "-third"));
        }
        assertCode("HF_MISMATCH", () -> charge(id, id, 31));
        assertEquals(48, balance(id));
    }

    @Test
    void aRefundCommitsOnce() throws Exception {
        JdbcTransactions shared = new JdbcTransactions(STORE, POOL);
        for (int i = 0; i < 2; i++) assertEquals("the new balance is 30", refund(shared, id, id, 30));
        assertEquals(30, balance(id));
    }
}
