// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.inBackground;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.ThreadLock;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.transaction.interceptor.TransactionAspectSupport;

/** In strict mode, each habit is right or refused. */
@SpringBootTest(
        classes = Bank.class,
        properties = {"holdfast.url=memory:", "holdfast.guards.install=true", "holdfast.strict=true"})
class StrictTest extends Habits {
    @ParameterizedTest
    @ValueSource(classes = {Facade.class, UnlockInside.class})
    void noDepositIsLost(Class<? extends Settlement> habit) throws Exception {
        assertEquals(0, lostBy(habit));
    }

    @Test
    void aCallFromTheSameBeanIsRefused() {
        assertThatThrownBy(() -> lostBy(SameBean.class)).hasMessageContaining("on the same bean");
        System.out.println("habits: StrictTest, SameBean: refused at start-up");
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

    private String decline() {
        deposit();
        TransactionAspectSupport.currentTransactionStatus().setRollbackOnly();
        return "declined";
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
        assertCode("HF_ETRANSACTION", () -> teller.locked("order" + id, () -> teller.locked(id, this::decline)));
        assertEquals(0, balance());
    }
}
