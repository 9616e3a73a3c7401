// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import java.util.List;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Test;

/** Annotated methods inside and after their caller's transaction.  */
abstract class NestedCalls extends Habits {
    @Test
    void aTransactionMayReadBeforeItLocks() throws Exception {
        inCrowd(16, () -> teller.atReadCommitted(() -> {
            read();
            teller.locked(id, this::deposit);
            return teller.withoutTransaction(id, this::deposit);
        }));
        assertEquals(32, balance());
    }

    @Test
    void aJoinedLockLastsUntilTheRollback() {
        assertThrows(ArithmeticException.class, () -> teller.atReadCommitted(() -> {
            teller.locked(id, this::deposit);
            assertTrue(store.asLock(id).isLocked());
            throw new ArithmeticException();
        }));
        assertEquals(0, balance());
        assertFalse(store.asLock(id).isLocked());
    }

    @Test
    void aBusyFirstLockLetsTheTransactionGoOn() throws Exception {
        Grant rival = inBackground(() -> store.lock(id)).get();
        teller.atReadCommitted(() -> {
            assertCode("HF_BUSY", () -> teller.impatient(id, this::deposit));
            return deposit();
        });
        rival.close();
        assertEquals(1, balance());
    }

    @Test
    void aNewTransactionOutlastsItsCallersRollback() {
        Callable<?> work = () -> {
            teller.lockedInNewTransaction(id, this::deposit);
            teller.onceInNewTransaction("order" + id, this::deposit);
            deposit();
            throw new ArithmeticException();
        };
        assertThrows(ArithmeticException.class, () -> teller.atReadCommitted(work));
        assertThrows(ArithmeticException.class, () -> teller.retryingAtReadCommitted("other" + id, work));
        assertThrows(ArithmeticException.class, () -> teller.retryingAtReadCommitted(id, work));
        assertThrows(ArithmeticException.class, () -> teller.atReadCommitted(() -> teller.locked(id, work)));
        assertEquals(5, balance());
        assertFalse(store.asLock(id).isLocked());
    }

    @Test
    void aNewTransactionHasItsOwnSnapshotAndRollback() throws Exception {
        teller.atRepeatableRead(() -> {
            read();
            depositAsRival();
            assertThrows(ArithmeticException.class, () -> teller.lockedInNewTransaction(id, () -> {
                throw new ArithmeticException(deposit());
            }));
            assertFalse(store.asLock(id).isLocked());
            return teller.lockedInNewTransaction(id, this::deposit);
        });
        assertEquals("balance 3", teller.lockedInNewTransaction(id, this::deposit));
    }

    @Test
    void aCallAfterTheCommitHasItsOwnTransaction() throws Exception {
        Callable<String> locked = () -> teller.locked(id, this::deposit);
        List<Callable<String>> calls = List.of(
                locked,
                () -> teller.once(Support.newName(), this::deposit),
                () -> teller.withoutTransaction(id, locked),
                () -> teller.inNewTransaction(locked));
        Callable<?> publish = () -> {
            for (Callable<String> call : calls) {
                afterCommit(call::call);
                application.publishEvent(new Teller.Event(call));
            }
            application.publishEvent(new Teller.LockedEvent(id, this::deposit));
            return null;
        };
        teller.atReadCommitted(publish);
        assertEquals(9, balance());
        teller.locked(id, publish);
        assertEquals(18, balance());
        teller.atReadCommitted(() -> teller.locked(id, publish));
        assertEquals(27, balance());
        assertFalse(store.asLock(id).isLocked());
    }

    @Test
    void aCallAfterTheRollbackHasItsOwnTransaction() {
        assertThrows(ArithmeticException.class, () -> teller.locked(id, () -> {
            application.publishEvent(new Teller.Event(() -> teller.locked(id, this::deposit)));
            throw new ArithmeticException(deposit());
        }));
        assertEquals(1, balance());
    }

    @Test
    void aTransactionNeverOverwritesANewOneUnderItsLock() throws Exception {
        Callable<String> inner = () -> teller.lockedInNewTransaction(id, this::deposit);
        teller.atReadCommitted(() -> teller.locked(id, this::read) + inner.call() + teller.locked(id, this::deposit));
        teller.retryingAtReadCommitted(id, () -> read() + inner.call() + deposit());
        assertEquals(4, balance());
        assertCode("HF_ETRANSACTION", () -> teller.retryingAtReadCommitted(id, () -> deposit() + inner.call()));
        assertEquals(5, balance());
    }

    private Void publish(Callable<?> listener) {
        application.publishEvent(new Teller.Event(listener));
        return null;
    }

    @Test
    void aListenersLockWithoutANewTransactionIsRefused() throws Exception {
        teller.withoutLock(() -> publish(() -> underLock(() -> teller.inNewTransaction(this::deposit))));
        teller.withoutLock(() -> afterCommit(() -> underLock(this::balance)));
        Callable<?> late = () -> afterCommit(() -> underLock(() -> teller.withoutLock(this::deposit)));
        assertThat(assertCode("HF_ETRANSACTION", () -> teller.withoutLock(late))).hasMessageContaining("REQUIRES_NEW");
        assertEquals(1, balance());
        assertFalse(store.asLock(id).isLocked());
    }

    @Test
    void aListenerThatWaitsInVainLearnsOfKeptLocks() throws Exception {
        Grant rival = inBackground(() -> store.lock(id)).get();
        Callable<?> listener = () -> afterCommit(() -> teller.impatient(id, this::deposit));
        assertThat(assertCode("HF_BUSY", () -> teller.locked("order" + id, listener)))
                .hasMessageContaining("may be waiting for a commit");
        rival.close();
    }

    @Test
    void aThreadLockEntersTheLockOfItsTransaction() throws Exception {
        teller.locked(id, () -> {
            underLock(() -> underLock(this::deposit));
            assertTrue(store.asLock(id).isLocked());
            return publish(() -> underLock(() -> teller.inNewTransaction(this::deposit)));
        });
        assertEquals(2, balance());
        assertTrue(teller.locked(id, () -> store.asLock(id).tryLock()));
        assertFalse(store.asLock(id).isLocked());
        assertCode("HF_LOST", store.asLock(id)::unlock);
    }
}
