// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Store;
import holdfast.ThreadLock;
import holdfast.spring.LockContext;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import javax.sql.DataSource;
import org.assertj.core.api.ThrowingConsumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Each habit that loses updates with other locks is made right or refused. */
@SpringBootTest(
        classes = Bank.class,
        properties = {"holdfast.url=memory:", "holdfast.guards.install=true"})
class HabitsTest extends NestedCalls {
    @ParameterizedTest
    @ValueSource(classes = {Facade.class, UnlockInside.class})
    void noDepositIsLost(Class<? extends Settlement> habit) throws Exception {
        assertEquals(0, lostBy(habit));
    }

    @Test
    void aCallFromTheSameBeanIsRefused() {
        assertThatThrownBy(() -> lostBy(SameBean.class)).hasMessageContaining("on the same bean");
        System.out.println("habits: HabitsTest, SameBean: refused at start-up");
    }

    @Test
    void theCheckForSelfCallsHasASwitch() {
        var sameBean = Support.applicationOn(new DriverManagerDataSource("jdbc:h2:mem:switch"))
                .withBean(SameBean.class);
        String off = "holdfast.check-self-calls=false";
        sameBean.run(context -> assertThat(context).getFailure().hasMessageContaining(off));
        sameBean.withPropertyValues(off).run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    void aRefusalPassesTheUnlocksAndNamesItsRemedy() {
        ThreadLock lock = store.asLock(id);
        ThreadLock second = store.asLock("second" + id);
        assertThat(assertCode("HF_RETRY", () -> teller.atRepeatableRead(() -> {
            balance();
            inBackground(() -> underLock(() -> teller.withoutLock(this::deposit))).get();
            try {
                lock.lock();
                second.lock();
                return deposit();
            } finally {
                second.unlock();
                lock.unlock();
            }
        }))).hasMessageContainingAll("READ COMMITTED", "lockOnly");
        assertEquals(1, balance());
        assertFalse(lock.isLocked());
        assertThrows(IllegalMonitorStateException.class, lock::unlock);
    }

    @Test
    void anUnlockAfterAFailedTryIsStillAMistake() throws Exception {
        Grant rival = inBackground(() -> store.lock(id)).get();
        teller.withoutLock(() -> {
            assertFalse(store.asLock(id).tryLock());
            return assertThrows(IllegalMonitorStateException.class, store.asLock(id)::unlock);
        });
        rival.close();
    }

    @Test
    void aTransactionUnderALostThreadLockIsRefused() {
        assertThat(assertCode("HF_LOST", () -> underLock(() -> {
            store.forceUnlock(id);
            depositAsRival();
            return teller.withoutLock(this::deposit);
        }))).hasCauseInstanceOf(HoldfastException.Stale.class);
        assertEquals(1, balance());
    }

    @Test
    void anOuterThreadLockDoesNotAgeTheSnapshot() throws Exception {
        ThreadLock outer = store.asLock("order" + id);
        outer.lock();
        teller.atRepeatableRead(() -> {
            depositAsRival();
            return underLock(this::deposit);
        });
        teller.atRepeatableRead(() -> balance() + teller.inNewTransaction(this::deposit));
        outer.unlock();
        assertEquals(3, balance());
    }

    @Test
    void theWorkUnderAnEndedLeaseIsRefusedAfterALaterHolder() throws Exception {
        inCrowd(1, () -> {
            store.asLock(id).lock(500, TimeUnit.MILLISECONDS);
            depositAsRival();
            for (int i = 0; i < 2; i++) {
                assertThat(assertCode("HF_STALE", () -> teller.withoutLock(this::deposit)))
                        .hasMessageContainingAll("without an unlock", "lockOnly");
            }
            assertCode("HF_LOST", store.asLock(id)::unlock);
            return teller.withoutLock(this::deposit);
        });
        assertEquals(2, balance());
    }

    @Test
    void theOldestOfManyLeasesIsGuardedToo() throws Exception {
        inCrowd(1, () -> {
            store.asLock(id).lock(1, TimeUnit.MINUTES);
            for (int i = 0; i < 9; i++) store.asLock(i + id).lock(1, TimeUnit.MINUTES);
            store.forceUnlock(id);
            depositAsRival();
            return assertThrows(HoldfastException.class, () -> teller.withoutLock(this::deposit));
        });
        assertEquals(1, balance());
    }

    @Test
    void aThreadLockNeedsTheSchemaUnlessTheGuardsAreOff() {
        DataSource bare = Support.newTenant();
        var application = Support.APPLICATION.withBean(JdbcTransactionManager.class, bare);
        ThrowingConsumer<ApplicationContext> deposit = context -> {
            ThreadLock lock = context.getBean(Store.class).asLock(id);
            lock.lock();
            try {
                new TransactionTemplate(context.getBean(JdbcTransactionManager.class))
                        .execute(status -> Support.depositIn(bare));
            } finally {
                lock.unlock();
            }
        };
        application.run(context -> assertCode("HF_ETRANSACTION", () -> deposit.acceptThrows(context)));
        application.withPropertyValues("holdfast.guards.enabled=false").run(deposit::accept);
        assertEquals(1, Support.balanceIn(bare));
    }

    @Test
    void aJoinNeverOverwritesAHolderWithoutAGuard() throws Exception {
        Callable<?> inAutocommit = () -> underLock(() -> write(balance() + 1));
        Callable<?> request = () -> {
            balance();
            inBackground(inAutocommit).get();
            return teller.locked(id, () -> write(balance() + 1));
        };
        assertThrows(RuntimeException.class, () -> teller.atRepeatableRead(request));
        assertEquals(1, balance());
        teller.atReadCommitted(request);
        teller.atRepeatableRead(() -> teller.locked(id, this::deposit));
        assertEquals(4, balance());
    }

    private int write(int balance) {
        return jdbc.update("UPDATE account SET balance = ? WHERE id = ?", balance, id);
    }

    @Test
    void aSnapshotThatHidesAnInnerCommitAllowsNoFurtherWrite() throws Exception {
        assumeFalse(Support.isPostgresql());
        Callable<String> inner = () -> teller.lockedInNewTransaction(id, this::deposit);
        teller.locked(id, inner);
        assertCode("HF_ETRANSACTION", () -> teller.locked(id, () -> inner.call() + write(balance() + 10)));
        assertEquals(2, balance());
    }

    @Test
    void aLossAfterGuardedCommitsIsNoErrorUnlessAGuardHasRefused() throws Exception {
        Callable<?> lose = () -> {
            teller.withoutLock(this::deposit);
            store.forceUnlock(id);
            return store.asLock(id).grant().lost().get();
        };
        teller.withoutTransaction(id, lose);
        assertCode("HF_LOST", () -> teller.withoutTransaction(id, () -> {
            lose.call();
            depositAsRival();
            return assertCode("HF_STALE", () -> teller.withoutLock(this::deposit));
        }));
        assertEquals(3, balance());
    }

    @Test
    void aTransactionUnderALostLockIsRefused() {
        assertCode("HF_STALE", () -> teller.withoutTransaction(id, () -> {
            store.forceUnlock(id);
            inBackground(() -> teller.locked(id, this::deposit)).get();
            return teller.withoutLock(this::deposit);
        }));
        assertEquals(1, balance());
    }

    @Test
    void aTransactionNeverWaitsForItsOwnThreadsGuard() throws Exception {
        teller.withoutTransaction(id, () -> {
            teller.withoutLock(() -> teller.inNewTransaction(this::deposit));
            teller.locked(id, () -> teller.inNewTransaction(this::deposit));
            return teller.withoutLock(() -> teller.locked(id, this::deposit));
        });
        assertEquals(3, balance());
        assertFalse(store.asLock(id).isLocked());
    }

    @Test
    void anUnlockedNameStaysTakenUntilTheTransactionEnds() {
        for (ThreadLock lock : List.of(store.asLock(id), store.asReadWriteLock("rw" + id).writeLock())) {
            assertThrows(ArithmeticException.class, () -> teller.withoutLock(() -> {
                for (int i = 0; i < 2; i++) {
                    assertTrue(lock.tryLock());
                    write(i + 1);
                    lock.unlock();
                    assertFalse(lock.isHeldByCurrentThread());
                    assertTrue(lock.isLocked());
                }
                throw new ArithmeticException();
            }));
            assertFalse(lock.isLocked());
        }
    }

    @Test
    void aLockFromBeforeTheTransactionIsKeptToo() throws Exception {
        ThreadLock lock = store.asLock(id);
        lock.lock();
        assertTrue(teller.withoutLock(() -> {
            lock.unlock();
            return lock.isLocked();
        }));
        assertFalse(lock.isLocked());
    }

    @Test
    void aReturnedFailureIsRolledBackAndNotDone() throws Exception {
        assertEquals("declined", teller.locked(id, this::decline));
        assertEquals("declined", teller.once(id, this::decline));
        teller.periodic("job" + id, this::decline);
        assertEquals("balance 1", teller.once(id, this::deposit));
        teller.periodic("job" + id, this::deposit);
        assertEquals(2, balance());
    }

    @Test
    void anInnerMethodsRollbackIsNoSuccess() {
        assertCode("HF_ETRANSACTION", () -> teller.locked(id, () -> teller.withoutLock(this::decline)));
        assertCode("HF_ETRANSACTION", () -> teller.locked(id, () -> teller.locked(id, this::decline)));
        assertCode("HF_ETRANSACTION",
                () -> teller.retryingAtReadCommitted("order" + id, () -> teller.locked(id, this::decline)));
        assertEquals(0, balance());
    }

    @Test
    void aLockedTransactionDoesNotWaitForASuspendedOne() throws Exception {
        Callable<String> inner = () -> teller.impatient(id, this::deposit);
        teller.withoutTransaction(id, () -> teller.withoutLock(() -> {
            teller.suspending(inner);
            return teller.suspending(inner);
        }));
        assertEquals(2, balance());
    }

    @Test
    void aLockWithoutAWritableTransactionReadsAnew() throws Exception {
        assertEquals(List.of(1, 1), teller.readOnly(() -> lockAfterOutdatedRead(this::read)));
        assertEquals(List.of(2, 2), teller.suspending(() -> lockAfterOutdatedRead(this::read)));
    }

    @Test
    void anOuterSnapshotDoesNotFailATransactionThatHasItsOwn() throws Exception {
        Callable<String> write = () -> teller.inNewTransaction(this::deposit);
        assertEquals("balance 2", teller.inSnapshot(() -> lockAfterOutdatedRead(write)));
        assertEquals("balance 4", teller.readOnly(() -> lockAfterOutdatedRead(write)));
        assertEquals("balance 6", teller.atRepeatableRead(() -> lockAfterOutdatedRead(write)));
    }

    @Test
    void aGrantMustOutlastTheWritesUnderIt() throws Exception {
        Settlement bean = application.getAutowireCapableBeanFactory().createBean(CloseInside.class);
        Callable<?> update = () -> jdbc.update("UPDATE account SET balance = 7 WHERE id = ?", id);
        assertCode("HF_ETRANSACTION", () -> bean.settle(id, update));
        assertCode("HF_ETRANSACTION", () -> bean.settle(id, this::deposit));
        bean.settle(id, () -> teller.inNewTransaction(this::deposit));
        teller.withoutLock(() -> {
            Grant grant = store.lock(id);
            deposit();
            return afterCommit(() -> {
                grant.close();
                return null;
            });
        });
        assertEquals(2, balance());
    }

    @Test
    void aTransactionAfterTheCommitIsGuarded() throws Exception {
        Callable<?> late = () -> afterCommit(() -> {
            store.forceUnlock(id);
            depositAsRival();
            return teller.inNewTransaction(this::deposit);
        });
        assertCode("HF_STALE", () -> teller.withRetries(id, late));
        assertCode("HF_STALE", () -> teller.withoutLock(() -> underLock(() -> write(balance()) + "" + late.call())));
        teller.locked(id, () -> afterCommit(() -> teller.inNewTransaction(this::deposit)));
        assertEquals(3, balance());
    }

    @Test
    void aCaughtErrorOfPostgresqlIsNoSuccess() {
        assumeTrue(System.getenv("SPRING_DATASOURCE_URL").startsWith("jdbc:postgresql:"));
        Callable<?> work = () -> assertThrows(DataAccessException.class, () -> jdbc.execute("SELECT 1 / 0"));
        assertCode("HF_ETRANSACTION", () -> teller.withoutTransaction(id, () -> teller.withoutLock(work)));
        assertCode("HF_ETRANSACTION", () -> teller.withoutLock(() -> underLock(work)));
    }

    @Test
    void aMarkInTheStoreFollowsTheTransactionsInside() throws Exception {
        assertEquals("declined", teller.onceInStore(id, () -> teller.withoutLock(this::decline)));
        assertEquals("declined", teller.onceInStore(id, () -> teller.locked(id, this::decline)));
        assertCode("HF_ETRANSACTION", () -> teller.onceInStore(id, () -> {
            teller.withoutLock(() -> "committed");
            return teller.withoutLock(this::decline);
        }));
        teller.onceInStore(id, () -> {
            String result = teller.withoutLock(this::deposit);
            store.forceUnlock(id);
            return result;
        });
        assertEquals("balance 1", teller.onceInStore(id, () -> teller.withoutLock(this::deposit)));
    }

    @Test
    void aRetryHappensWhateverTheMethodDoesWithTheError() throws Exception {
        Callable<String> wrap = () -> {
            throw new IllegalStateException("no stock");
        };
        for (Callable<String> handler : List.of(() -> "ignored", wrap, this::decline)) {
            Grant rival = inBackground(() -> store.lock(id)).get();
            teller.withRetries("order" + id, () -> {
                try {
                    return teller.impatient(id, this::deposit);
                } catch (RuntimeException e) {
                    rival.close();
                    return handler.call();
                }
            });
        }
        assertEquals(3, balance());
    }

    @Test
    void workThatHasUsedUpAnInnerLeaseIsRepeated() {
        AtomicInteger runs = new AtomicInteger();
        assertCode("HF_RETRY", () -> teller.retryingAtReadCommitted("order" + id, () -> teller.withLease(id, () -> {
            runs.incrementAndGet();
            return LockContext.current().lost().get();
        })));
        assertEquals(2, runs.get());
    }

    @Test
    void aHolderWithoutAConnectionIsReported(CapturedOutput output) {
        try (HikariDataSource pool = new HikariDataSource()) {
            pool.setJdbcUrl(System.getenv("SPRING_DATASOURCE_URL"));
            pool.setMaximumPoolSize(1);
            Support.applicationOn(pool).run(context -> {
                Teller crowded = context.getBean(Teller.class);
                crowded.withoutLock(() -> {
                    var holder = inBackground(
                            () -> crowded.withoutTransaction(id, () -> crowded.withoutLock(() -> "")));
                    Support.await(() -> pool.getHikariPoolMXBean().getThreadsAwaitingConnection() == 1);
                    for (int i = 0; i < 2; i++) assertCode("HF_BUSY", () -> crowded.impatient(id, () -> "paid"));
                    return holder;
                }).get();
            });
        }
        assertThat(output).containsOnlyOnce("whose holder waits for a connection");
    }
}
