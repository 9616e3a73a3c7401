// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.await;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static bank.Support.newName;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.spring.TransactionLock;
import holdfast.spring.TransactionLocker;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.orm.jpa.JpaSystemException;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.test.context.transaction.TestTransaction;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Transaction locks on a protected table, with MyBatis, JPA, the guide's properties, a prefix and a pool of 10. */
@SpringBootTest(
        classes = {Bank.class, Cashier.class, TransactionLockTest.Service.class},
        properties = {
            "holdfast.url=memory:",
            "holdfast.prefix=shop/",
            "holdfast.guards.install=true",
            "holdfast.guards.take-over=30s",
            "spring.datasource.hikari.transaction-isolation=TRANSACTION_READ_COMMITTED"
        })
@DirtiesContext
class TransactionLockTest {
    private static final DriverManagerDataSource DATABASE = Support.newDatabase();
    private static final JdbcTemplate OUTSIDE = new JdbcTemplate(DATABASE);

    private final String id = newName();

    @Autowired private Cashier cashier;
    @Autowired private Service service;
    @Autowired private TransactionLocker locker;
    @Autowired private JdbcTemplate jdbc;
    @Autowired private HikariDataSource pool;

    enum Library {
        JPA,
        MYBATIS
    }

    static class Service {
        @Autowired private EntityManager entities;
        @Autowired private Bank.CachedAccounts accounts;

        public int read(Library library, String id) {
            return library == Library.JPA ? entities.find(Account.class, id).balance : accounts.balance(id);
        }

        @TransactionLock(key = "#id")
        @Transactional
        public int deposit(Library library, String id) {
            int balance = read(library, id) + 1;
            if (library == Library.JPA) entities.find(Account.class, id).balance = balance;
            else accounts.setBalance(id, balance);
            return balance;
        }

        @TransactionLock(shared = "#event", waitAtMost = "1s")
        public Object browse(String event, Callable<?> work) throws Exception {
            return work.call();
        }

        @TransactionLock(key = "#quota", shared = "#event", waitAtMost = "1s")
        public Object buy(String event, String quota, Callable<?> work) throws Exception {
            return work.call();
        }
    }

    @DynamicPropertySource
    static void useOwnDatabase(DynamicPropertyRegistry properties) {
        properties.add("spring.datasource.url", DATABASE::getUrl);
    }

    @BeforeAll
    static void protect(@Autowired JdbcTemplate jdbc) throws IOException {
        jdbc.execute("CREATE TABLE account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)");
        Support.protect(jdbc, "account", "CONCAT('shop/', ROW.id)");
    }

    @BeforeEach
    void createAnAccount() throws Exception {
        cashier.lockedInNewTransaction(id, () -> jdbc.update("INSERT INTO account VALUES (?, 0)", id));
    }

    private int balance() {
        return OUTSIDE.queryForObject("SELECT balance FROM account WHERE id = ?", Integer.class, id);
    }

    private int write() {
        return jdbc.update("UPDATE account SET balance = balance + 1 WHERE id = ?", id);
    }

    private int writeAndFail() {
        throw new IllegalStateException("has written " + write());
    }

    @Test
    void readersMeetAndExcludeAWriter() throws Exception {
        String event = newName();
        service.browse(event, () -> null);
        Callable<?> rivals = () -> {
            assertCode("HF_BUSY", () -> cashier.withoutWait(event, () -> null));
            return locker.lockIn(List.of(), () -> "met", Option.shared(event));
        };
        Callable<?> thirdReader = () -> service.browse(event, () -> inBackground(rivals).get());
        Callable<?> secondReader =
                () -> cashier.request(() -> service.buy(event, newName(), () -> inBackground(thirdReader).get()));
        assertEquals("met", service.buy(event, id, () -> write() == 1 ? inBackground(secondReader).get() : null));
        assertEquals(1, balance());
    }

    @Test
    void aSharedNameHasThePrefixAndGivesNoPermission() throws Exception {
        cashier.locked(id, () -> inBackground(() -> {
            assertCode("HF_BUSY", () -> service.browse(id, () -> null));
            Option noWait = Option.waitAtMost(Duration.ZERO);
            assertCode("HF_BUSY", () -> locker.lockIn(List.of(), () -> null, Option.shared(id), noWait));
            return null;
        }).get());
        assertThat(assertThrows(Exception.class, () -> service.browse(id, this::write)))
                .hasStackTraceContaining("LK012");
        Callable<?> innerWriter = () -> cashier.lockedInNewTransaction(id, this::write);
        assertCode("HF_WOULD_DEADLOCK", () -> service.browse(id, innerWriter));
        service.browse(id, () -> cashier.locked(id, this::write));
        assertEquals(1, balance());
    }

    @ParameterizedTest
    @EnumSource
    void oneMethodWorksAloneInARequestAndUnderItsOwnLock(Library library) throws Exception {
        Callable<Integer> deposit = () -> service.deposit(library, id);
        deposit.call();
        cashier.request(deposit);
        cashier.locked(id, () -> deposit.call() + deposit.call());
        cashier.request(() -> Habits.afterCommit(deposit::call));
        assertEquals(5, balance());
    }

    @ParameterizedTest
    @EnumSource
    @Transactional
    void itWorksInATransactionalTest(Library library, @Autowired EntityManager entities) throws Exception {
        assertEquals(1, service.deposit(library, id));
        for (int i = 0; i < 2; i++) assertEquals(2, cashier.once(id, id, () -> service.deposit(library, id)));
        entities.flush();
        TestTransaction.end();
        Support.assertUnpermitted(() -> cashier.request(this::write));
        assertEquals(1, cashier.once(id, id, () -> service.deposit(library, id)));
    }

    @ParameterizedTest
    @EnumSource
    void depositsAndRefundsOf24ThreadsAllPass(Library library) throws Exception {
        inCrowd(24, () -> {
            service.deposit(library, id);
            return cashier.request(() -> service.read(library, id) + service.deposit(library, id));
        });
        assertEquals(48, balance());
    }

    @ParameterizedTest
    @EnumSource
    void noCacheAnswersWithAValueFromBeforeTheLock(Library library) throws Exception {
        service.read(library, id);
        cashier.request(() -> {
            service.read(library, id);
            inBackground(() -> cashier.locked(id, this::write)).get();
            return service.deposit(library, id);
        });
        assertEquals(2, balance());
    }

    @ParameterizedTest
    @EnumSource
    void aNewNameBesideAnOldOneIsLockedAndReadAgain(Library library) throws Exception {
        String old = newName();
        cashier.locked(old, () -> {
            service.read(library, id);
            inBackground(() -> cashier.locked(id, this::write)).get();
            locker.lockIn(old, id);
            assertEquals(1, service.read(library, id));
            return write();
        });
        assertEquals(2, balance());
    }

    @Test
    void theBeanTakesTheSameLocks() throws Exception {
        assertCode("HF_ETRANSACTION", () -> locker.lockIn(id));
        locker.lockIn(List.of(id), this::write);
        cashier.request(() -> locker.lockIn(List.of(id), this::write, Option.retries(1)));
        cashier.request(() -> {
            assertCode("HF_EINVALID", () -> locker.lockIn(""));
            locker.lockIn(newName(), id);
            return write();
        });
        assertEquals(3, balance());
    }

    /** The pool gives a thread the connection that it has used last. */
    @Test
    void thePermissionEndsWithTheTransaction() throws Exception {
        Support.assertUnpermitted(() -> cashier.locked(newName(), this::write));
        assertThrows(IllegalStateException.class, () -> cashier.locked(id, this::writeAndFail));
        Support.assertUnpermitted(() -> cashier.request(this::write));
        Support.assertUnpermitted(() -> cashier.locked(id, () -> Habits.afterCommit(this::write)));
        for (int i = 0; i < 2; i++) {
            cashier.once(id, id, this::write);
            Support.assertUnpermitted(() -> cashier.request(this::write));
        }
        assertEquals(1, balance());
    }

    @Test
    void thePermissionLastsThroughTheCallbacksBeforeTheCommit() throws Exception {
        Callable<?> call = () -> cashier.locked(id, () -> {
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void beforeCommit(boolean readOnly) {
                    write();
                }

                @Override
                public void beforeCompletion() {
                    write();
                }
            });
            return null;
        });
        call.call();
        cashier.request(call);
        assertEquals(4, balance());
    }

    @Test
    void workWithAKeyIsDoneOnceWhetherOrNotItJoins() throws Exception {
        assertThrows(IllegalStateException.class, () -> cashier.once(id, id, this::writeAndFail));
        Callable<Integer> charge = () -> cashier.once(id, id, () -> service.deposit(Library.JPA, id));
        AtomicInteger callers = new AtomicInteger();
        assertThat(inCrowd(6, () -> callers.getAndIncrement() % 2 == 0 ? charge.call() : cashier.request(charge)))
                .containsOnly(1);
        assertEquals(1, balance());
    }

    @Test
    void aHotNameLeavesThePoolToOthers() throws Exception {
        List<Thread> waiters = new CopyOnWriteArrayList<>();
        Callable<?> waiter = () -> {
            waiters.add(Thread.currentThread());
            return cashier.locked(id, this::write);
        };
        Future<?> crowd = (Future<?>) cashier.locked(id, () -> {
            Future<?> started = inBackground(() -> inCrowd(23, waiter));
            await(() -> waiters.stream().filter(each -> each.getState() == Thread.State.TIMED_WAITING).count() >= 22);
            assertThat(pool.getHikariPoolMXBean().getActiveConnections()).isLessThanOrEqualTo(3);
            assertEquals("other", cashier.lockedInNewTransaction(newName(), () -> "other"));
            inBackground(() -> assertCode("HF_BUSY", () -> cashier.withoutWait(id, this::write))).get();
            return started;
        });
        crowd.get();
        assertEquals(23, balance());
    }

    /** Those that have a turn would otherwise wait for the connections of those that have none. */
    @Test
    void requestsThatKeepAConnectionOpenInViewDoNotQueue(@Autowired EntityManagerFactory factory) throws Exception {
        inCrowd(24, () -> {
            service.deposit(Library.JPA, id);
            try (EntityManager view = factory.createEntityManager()) {
                TransactionSynchronizationManager.bindResource(factory, new EntityManagerHolder(view));
                return service.read(Library.JPA, id) + service.deposit(Library.JPA, id);
            }
        });
        assertEquals(48, balance());
    }

    @Test
    void aNewTransactionDoesNotWaitForItsOwnThread() throws Exception {
        cashier.locked(id, () -> {
            assertCode("HF_WOULD_DEADLOCK", () -> cashier.lockedInNewTransaction(id, this::write));
            assertCode("HF_WOULD_DEADLOCK", () -> cashier.newTransaction(() -> cashier.locked(id, this::write)));
            Habits.afterCommit(() -> cashier.lockedInNewTransaction(id, this::write));
            return write();
        });
        assertEquals(2, balance());
    }

    @Test
    void aTransactionGoesOnAfterABusyLock() throws Exception {
        String busy = newName();
        Callable<?> request = () -> cashier.locked(id, () -> {
            write();
            assertThat(assertCode("HF_BUSY", () -> cashier.withoutWait(busy, this::write))).hasMessageContaining(busy);
            return write();
        });
        cashier.locked(busy, () -> inBackground(request).get());
        assertEquals(2, balance());
    }

    @Test
    void theLoserOfADeadlockStartsOverEvenIfItHidesTheError() throws Exception {
        List<String> names = List.of(id, newName());
        AtomicInteger callers = new AtomicInteger();
        AtomicInteger deadlocks = new AtomicInteger();
        CountDownLatch haveOne = new CountDownLatch(2);
        inCrowd(2, () -> cashier.withRetries(names.get(callers.getAndIncrement()), () -> {
            haveOne.countDown();
            await(haveOne);
            try {
                return cashier.locked(names, this::write);
            } catch (HoldfastException.Retry e) {
                return deadlocks.incrementAndGet();
            }
        }));
        assertThat(deadlocks).hasPositiveValue();
        assertEquals(2, balance());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void workThatHidesADeadlockOfItsOwnStatementFails(boolean joins) throws Exception {
        OUTSIDE.execute("DROP TABLE IF EXISTS pair");
        OUTSIDE.execute("CREATE TABLE pair (id int PRIMARY KEY, visits int)");
        OUTSIDE.execute("INSERT INTO pair VALUES (0, 0), (1, 0)");
        AtomicInteger callers = new AtomicInteger();
        CountDownLatch haveOne = new CountDownLatch(2);
        Callable<?> visit = () -> cashier.locked(newName(), () -> visitBoth(callers.getAndIncrement(), haveOne));
        List<Object> outcomes = inCrowd(2, () -> {
            try {
                return joins ? cashier.request(visit) : visit.call();
            } catch (HoldfastException e) {
                return e.code();
            } catch (JpaSystemException e) {
                assertThat(joins).isTrue();
                return ((HoldfastException) e.getCause().getCause()).code();
            }
        });
        assertThat(outcomes).containsExactlyInAnyOrder("visited", "HF_ETRANSACTION");
        assertThat(OUTSIDE.queryForList("SELECT visits FROM pair", Integer.class)).containsExactly(1, 1);
    }

    private String visitBoth(int first, CountDownLatch haveOne) throws InterruptedException {
        String visit = "UPDATE pair SET visits = visits + 1 WHERE id = ?";
        jdbc.update(visit, first);
        haveOne.countDown();
        await(haveOne);
        try {
            jdbc.update(visit, 1 - first);
        } catch (RuntimeException deadlock) {
            if (!Support.isPostgresql()) jdbc.update(visit, 1 - first);
        }
        return "visited";
    }

    @Test
    void anOldSnapshotIsRefusedUnlessTheCallCanBeginAgain() throws Exception {
        inCrowd(8, () -> cashier.withSnapshot(id, () -> service.deposit(Library.JPA, id)));
        HoldfastException refusal = assertCode("HF_RETRY", () -> cashier.withSnapshot(newName(), () -> {
            jdbc.queryForObject("SELECT COUNT(*) FROM account", Integer.class);
            inBackground(() -> cashier.locked(id, this::write)).get();
            return service.deposit(Library.JPA, id);
        }));
        assertThat(refusal).hasMessageContaining("READ COMMITTED");
        assertEquals(9, balance());
    }

    @Test
    void springsRulesForRollbacksApply() throws Exception {
        Callable<?> checked = () -> {
            throw new IOException("has written " + write());
        };
        assertThrows(IOException.class, () -> cashier.withoutWait(id, checked));
        assertThrows(IOException.class, () -> cashier.locked(id, checked));
        assertEquals(1, cashier.locked(id, () -> {
            TransactionAspectSupport.currentTransactionStatus().setRollbackOnly();
            return write();
        }));
        assertCode("HF_ETRANSACTION", () -> cashier.readOnly(() -> cashier.locked(id, this::write)));
        assertEquals(1, balance());
    }

    @Test
    void aSessionThatReturnsItsConnectionAtTheCommitLeavesNoPermission() throws Exception {
        String mode = "hibernate.connection.handling_mode=DELAYED_ACQUISITION_AND_RELEASE_AFTER_TRANSACTION";
        try (var application = new SpringApplicationBuilder(Bank.class, Cashier.class, Service.class)
                .properties("holdfast.url=memory:", "holdfast.prefix=shop/", "spring.jpa.properties." + mode)
                .run("--spring.datasource.url=" + DATABASE.getUrl())) {
            Cashier early = application.getBean(Cashier.class);
            Callable<Integer> deposit = () -> application.getBean(Service.class).deposit(Library.JPA, id);
            early.once(id, id, deposit);
            early.request(deposit);
            deposit.call();
            JdbcTemplate same = application.getBean(JdbcTemplate.class);
            Support.assertUnpermitted(() -> same.update("DELETE FROM account WHERE id = ?", id));
        }
        assertEquals(3, balance());
    }
}
