// SPDX-License-Identifier: MIT
package bank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.Option;
import holdfast.SpringGuards;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import java.util.List;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Locks with lockOnly, and @Locked beside a transaction that Holdfast does not begin. */
@SpringBootTest(
        classes = Bank.class,
        properties = {"holdfast.url=memory:", "holdfast.guards.install=true"})
class LockOnlyTest extends Habits {
    static class Service {
        @Locked(key = "#id", lockOnly = true)
        @Transactional
        public <T> T only(String id, Callable<T> work) throws Exception {
            return work.call();
        }

        @TransactionLock(key = "#id", lockOnly = true)
        public <T> T inDatabase(String id, Callable<T> work) throws Exception {
            return work.call();
        }

        @TransactionLock(key = "#id", lockOnly = true, refresh = Account.class)
        public <T> T refreshing(String id, Callable<T> work) throws Exception {
            return work.call();
        }

        @Once(key = "#id", lockOnly = true)
        @Transactional
        public String once(String id, Callable<String> work) throws Exception {
            return work.call();
        }

        @Locked(key = "#id")
        @Transactional(readOnly = true)
        public <T> T readOnly(String id, Callable<T> work) throws Exception {
            return work.call();
        }

        @Locked(key = "#id")
        @Transactional(propagation = Propagation.MANDATORY)
        public <T> T mandatory(String id, Callable<T> work) throws Exception {
            return work.call();
        }

        @Locked(key = "#id")
        @Transactional(propagation = Propagation.NESTED)
        public <T> T nested(String id, Callable<T> work) throws Exception {
            return work.call();
        }
    }

    private Service service;

    @BeforeEach
    void createService() {
        service = application.getAutowireCapableBeanFactory().createBean(Service.class);
    }

    private boolean isLocked() {
        return store.asLock(id).isLocked();
    }

    private int guards() {
        return jdbc.queryForObject("SELECT COUNT(*) FROM holdfast_guards WHERE stamp <> ''", Integer.class);
    }

    private <T> T underLockOnly(Callable<T> work) throws Exception {
        return Support.under(store.asLock(id, Option.lockOnly()), work);
    }

    @Test
    void itIsNeitherKeptNorGuarded() throws Exception {
        int before = guards();
        teller.withoutLock(() -> {
            underLockOnly(this::deposit);
            service.only(id, this::deposit);
            Grant grant = store.lock(id, Option.lockOnly());
            deposit();
            grant.close();
            assertFalse(isLocked());
            return null;
        });
        underLockOnly(() -> teller.withoutLock(this::deposit));
        service.only(id, this::deposit);
        assertEquals(before, guards());
    }

    @Test
    void itReloadsOnlyTheEntitiesThatItNames() throws Exception {
        teller.atReadCommitted(() -> {
            read();
            depositAsRival();
            assertEquals(List.of(0, 0), underLockOnly(this::read));
            assertEquals(List.of(0, 0), service.inDatabase("a" + id, this::read));
            new SpringGuards(jdbc.getDataSource()).join(store, List.of("c" + id), Option.lockOnly());
            assertEquals(List.of(0, 0), read());
            assertEquals(1, service.refreshing("b" + id, this::read).getLast());
            return null;
        });
    }

    @Test
    void aKeyKeepsItsMark() throws Exception {
        for (int i = 0; i < 2; i++) assertEquals("balance 1", service.once(id, this::deposit));
    }

    @Test
    void anOrdinaryLockInsideItIsStillKept() throws Exception {
        for (Callable<?> inner : List.<Callable<?>>of(
                () -> underLock(this::deposit), () -> teller.locked(id, this::deposit))) {
            assertTrue(teller.withoutLock(() -> {
                service.only(id, inner);
                return isLocked();
            }));
        }
        assertFalse(isLocked());
    }

    @Test
    void lockedAcceptsEachKindOfTransaction() throws Exception {
        assertTrue(service.readOnly(
                id, () -> isLocked() && TransactionSynchronizationManager.isCurrentTransactionReadOnly()));
        assertThrows(IllegalTransactionStateException.class, () -> service.mandatory(id, this::deposit));
        assertTrue(teller.withoutLock(() -> service.mandatory(id, this::deposit) != null && isLocked()));
        int before = guards();
        assertEquals("balance 2", service.nested("new" + id, this::deposit));
        assertEquals(before + 1, guards());
    }
}
