// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.inCrowd;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.Store;
import holdfast.ThreadLock;
import holdfast.spring.Locked;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.extension.ExtendWith;
import org.slf4j.bridge.SLF4JBridgeHandler;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.function.ThrowingSupplier;

/** A settlement in several wrong ways. */
@ExtendWith(OutputCaptureExtension.class)
abstract class Habits {
    private static final int THREADS = 4;
    private static final int DEPOSITS = Integer.getInteger("deposits", 200);

    interface Settlement {
        void settle(String id, Callable<?> deposit) throws Exception;
    }

    static class SameBean implements Settlement {
        @Override
        public void settle(String id, Callable<?> deposit) throws Exception {
            locked(id, deposit);
        }

        @Locked(key = "#id")
        @Transactional
        public void locked(String id, Callable<?> deposit) throws Exception {
            deposit.call();
        }
    }

    static class Facade implements Settlement {
        @Override
        @Locked(key = "#id", waitAtMost = "2m")
        public void settle(String id, Callable<?> deposit) throws Exception {
            deposit.call();
        }
    }

    static class UnlockInside implements Settlement {
        @Autowired private Store store;

        @Override
        @Transactional
        public void settle(String id, Callable<?> deposit) throws Exception {
            ThreadLock lock = store.asLock(id);
            try {
                assertTrue(lock.tryLock(120, 30, TimeUnit.SECONDS));
                deposit.call();
            } finally {
                if (lock.isHeldByCurrentThread()) lock.unlock();
            }
        }
    }

    static class CloseInside implements Settlement {
        @Autowired private Store store;

        @Override
        @Transactional
        public void settle(String id, Callable<?> deposit) throws Exception {
            Grant grant = store.lockAll(List.of(id));
            try (grant) {
                deposit.call();
            }
        }
    }

    final String id = Support.newName();

    @Autowired ApplicationContext application;
    @Autowired Teller teller;
    @Autowired Store store;
    @Autowired JdbcTemplate jdbc;
    @Autowired private EntityManager entities;
    @Autowired private EntityManagerFactory factory;
    @Autowired private Bank.CachedAccounts mapper;

    /** Boot stops forwarding the JDK's log when any application closes, although this one stays in the tests' cache. */
    @BeforeEach
    void forwardTheLog() {
        if (!SLF4JBridgeHandler.isInstalled()) SLF4JBridgeHandler.install();
    }

    @BeforeEach
    void createAccount() {
        jdbc.execute("CREATE TABLE IF NOT EXISTS account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)");
        jdbc.update("INSERT INTO account (id, balance) VALUES (?, 0)", id);
    }

    int balance() {
        return jdbc.queryForObject("SELECT balance FROM account WHERE id = ?", Integer.class, id);
    }

    String deposit() {
        return "balance " + ++entities.find(Account.class, id).balance;
    }

    String decline() {
        deposit();
        TransactionAspectSupport.currentTransactionStatus().setRollbackOnly();
        return "declined";
    }

    <T> T underLock(Callable<T> work) throws Exception {
        return Support.under(store.asLock(id), work);
    }

    String depositAsRival() throws Exception {
        return Support.inBackground(() -> teller.locked(id, this::deposit)).get();
    }

    /** Returns the balances that MyBatis and JPA see. */
    List<Integer> read() {
        return List.of(mapper.balanceInSession(id), entities.find(Account.class, id).balance);
    }

    <T> T lockAfterOutdatedRead(Callable<T> work) throws Exception {
        read();
        depositAsRival();
        return underLock(work);
    }

    static Void afterCommit(ThrowingSupplier<?> work) {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCommit() {
                work.get();
            }
        });
        return null;
    }

    private String depositWithMyBatis() {
        mapper.setBalance(id, mapper.balance(id) + 1);
        return null;
    }

    /** Prints the counts for MyBatis and for JPA, and returns how many confirmed deposits were lost. */
    int lostBy(Class<? extends Settlement> habit) throws Exception {
        Settlement bean = application.getAutowireCapableBeanFactory().createBean(habit);
        String name = getClass().getSimpleName() + ", " + habit.getSimpleName();
        return lostBy(name + ", MyBatis", bean, this::depositWithMyBatis) + lostBy(name + ", JPA", bean, this::deposit);
    }

    private int lostBy(String name, Settlement bean, Callable<?> deposit) throws Exception {
        int before = balance();
        AtomicInteger confirmed = new AtomicInteger();
        inCrowd(THREADS, () -> {
            for (int i = 0; i < DEPOSITS / THREADS; i++) {
                request(bean, deposit);
                confirmed.incrementAndGet();
            }
            return null;
        });
        int lost = confirmed.get() - (balance() - before);
        System.out.printf("habits: %s: %d confirmed, %d lost%n", name, confirmed.get(), lost);
        return lost;
    }

    /** A web request under open-in-view, which looks at the account first. */
    private void request(Settlement bean, Callable<?> deposit) throws Exception {
        try (EntityManager session = factory.createEntityManager()) {
            TransactionSynchronizationManager.bindResource(factory, new EntityManagerHolder(session));
            session.find(Account.class, id);
            bean.settle(id, () -> teller.withoutLock(deposit));
        } finally {
            TransactionSynchronizationManager.unbindResource(factory);
        }
    }
}
