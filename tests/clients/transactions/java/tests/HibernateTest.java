// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import holdfast.Codec;
import holdfast.Grant;
import holdfast.Jdbc;
import holdfast.Option;
import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import jakarta.persistence.Cacheable;
import jakarta.persistence.CascadeType;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Id;
import jakarta.persistence.JoinColumn;
import jakarta.persistence.OneToMany;
import jakarta.persistence.Table;
import java.io.IOException;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;
import org.hibernate.annotations.Cache;
import org.hibernate.annotations.CacheConcurrencyStrategy;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.engine.spi.TransactionCompletionCallbacks.BeforeCompletionCallback;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.ObjectOptimisticLockingFailureException;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

/** Each kind of guard against the caches and the delayed writes of Hibernate, under open-in-view. */
class HibernateTest extends Bank {
    @Entity(name = "cached_account")
    @Table(name = "account")
    @Cacheable
    @Cache(usage = CacheConcurrencyStrategy.READ_WRITE)
    static class CachedAccount {
        @Id
        String id;
        int balance;
    }

    @Entity(name = "basket")
    static class Basket {
        @Id
        String id;
        @OneToMany(cascade = CascadeType.ALL, orphanRemoval = true)
        @JoinColumn(name = "basket")
        List<Item> items;
    }

    @Entity(name = "item")
    static class Item {
        @Id
        String id;
    }

    private static final Map<String, String> SHARED_CACHE = Map.of(
            "hibernate.cache.region.factory_class", "jcache", "hibernate.javax.cache.missing_cache_strategy", "create");
    private static final SpringJpa JPA = new SpringJpa(POOL, true, SHARED_CACHE,
            Account.class.getName(), CachedAccount.class.getName(), Basket.class.getName(), Item.class.getName());
    private static final EntityManager ENTITIES = JPA.entities;
    private static final SpringTransactions TRANSACTIONS = new SpringTransactions(STORE, JPA.manager(), POOL);
    private static final SpringGuards GUARDS = new SpringGuards(POOL);

    interface Steps {
        void run() throws Exception;
    }

    @BeforeAll
    static void createTables() {
        outside("CREATE TABLE IF NOT EXISTS basket (id VARCHAR(64) PRIMARY KEY)");
        outside("CREATE TABLE IF NOT EXISTS item (id VARCHAR(64) PRIMARY KEY, basket VARCHAR(64))");
    }

    private static void inRequest(Steps steps) throws Exception {
        JPA.inRequest(() -> {
            steps.run();
            return null;
        });
    }

    private <T> T guarded(String form, Callable<T> work) throws Exception {
        if (form.equals("run")) return TRANSACTIONS.run(id, transaction -> work.call());
        try (Grant grant = form.equals("guard") ? STORE.lock(id) : null) {
            return JPA.inTransaction(() -> {
                if (grant != null) grant.guard(DataSourceUtils.getConnection(POOL));
                if (grant == null) GUARDS.join(STORE, id);
                return work.call();
            });
        }
    }

    private Account account() {
        return ENTITIES.find(Account.class, id);
    }

    @ParameterizedTest
    @ValueSource(strings = {"run", "join", "guard"})
    void earlierEntitiesAreFreshAndStayManaged(String form) throws Exception {
        inRequest(() -> {
            Account held = account();
            outside(deposit);
            guarded(form, () -> account().balance++);
            outside(deposit);
            guarded(form, () -> held.balance++);
        });
        assertEquals(4, balance(id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"run", "join", "guard"})
    void aDeletedRowIsAConflict(String form) throws Exception {
        inRequest(() -> {
            account();
            outside("DELETE FROM account WHERE id = '" + id + "'");
            assertThrows(ObjectOptimisticLockingFailureException.class, () -> guarded(form, this::account));
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"run", "join", "guard"})
    void collectionsAreFresh(String form) throws Exception {
        outside("INSERT INTO basket VALUES ('%s')".formatted(id));
        outside("INSERT INTO item VALUES ('%1$s-a', '%1$s'), ('%1$s-b', '%1$s')".formatted(id));
        inRequest(() -> {
            Basket basket = ENTITIES.find(Basket.class, id);
            assertEquals(2, basket.items.size());
            outside("UPDATE item SET basket = NULL WHERE id = '%s-a'".formatted(id));
            outside("INSERT INTO item VALUES ('%1$s-c', '%1$s'), ('%1$s-d', '%1$s')".formatted(id));
            assertEquals(3, guarded(form, () -> basket.items.size()));
        });
        assertEquals(3, OUTSIDE.queryForObject("SELECT count(*) FROM item WHERE basket = ?", Integer.class, id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"run", "join", "guard"})
    void changesToHeldChildrenAreSaved(String form) throws Exception {
        outside("INSERT INTO basket VALUES ('%s')".formatted(id));
        outside("INSERT INTO item VALUES ('%1$s-a', '%1$s'), ('%1$s-b', '%1$s')".formatted(id));
        inRequest(() -> {
            Basket basket = ENTITIES.find(Basket.class, id);
            Item held = basket.items.get(0);
            guarded(form, () -> ENTITIES.contains(held) && basket.items.remove(held));
        });
        assertEquals(1, OUTSIDE.queryForObject("SELECT count(*) FROM item WHERE id LIKE ?", Integer.class, id + "%"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"run", "join", "guard"})
    void theSecondLevelCacheIsBypassed(String form) throws Exception {
        Callable<Integer> read = () -> ENTITIES.find(CachedAccount.class, id).balance;
        JPA.inRequest(read);
        outside(deposit);
        assertEquals(0, JPA.inRequest(read));
        assertEquals(1, guarded(form, read));
        outside(deposit);
        inRequest(() -> {
            guarded(form, () -> null);
            assertTrue(read.call() < 2, "the cache serves again after the transaction");
            assertEquals(2, guarded(form, read));
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"run", "join", "guard"})
    void earlierChangesSurviveUnlessTheyAreStale(String form) throws Exception {
        inRequest(() -> {
            account().balance++;
            guarded(form, () -> account().balance++);
            account().balance++;
            outside(deposit);
            assertCode("HF_RETRY", () -> guarded(form, () -> null));
        });
        assertEquals(3, balance(id));
    }

    @Test
    void aSecondJoinKeepsTheWorkOfTheFirst() throws Exception {
        String other = newAccount();
        TransactionTemplate readCommitted = new TransactionTemplate(JPA.manager());
        readCommitted.setIsolationLevel(TransactionDefinition.ISOLATION_READ_COMMITTED);
        readCommitted.execute(status -> {
            GUARDS.join(STORE, id);
            account().balance++;
            GUARDS.join(STORE, other);
            return ENTITIES.find(Account.class, other).balance++;
        });
        assertEquals(List.of(1, 1), List.of(balance(id), balance(other)));
    }

    @Test
    void aReplayLeavesTheEntitiesOfTheRequestManaged() throws Exception {
        TRANSACTIONS.once(id, Codec.TEXT, transaction -> "paid");
        inRequest(() -> {
            Account held = account();
            assertEquals("paid", TRANSACTIONS.once(id, Codec.TEXT, transaction -> "again"));
            assertTrue(ENTITIES.contains(held));
        });
    }

    private void conflictOnce(Runnable work) {
        AtomicBoolean isFirst = new AtomicBoolean(true);
        TRANSACTIONS.run(id, transaction -> {
            work.run();
            if (isFirst.getAndSet(false)) throw new RuntimeException(new SQLException("a conflict", "40001"));
            return null;
        }, Option.retries(1));
    }

    @Test
    void aRetryLosesNoChangeToADetachedEntity() throws Exception {
        inRequest(() -> {
            Account held = account();
            assertCode("HF_ETRANSACTION", () -> conflictOnce(() -> held.balance = 7));
            account();
            conflictOnce(() -> account().balance++);
        });
        assertEquals(1, balance(id));
    }

    @Test
    void aFailureInACallbackOfHibernateIsNoSuccess() throws Exception {
        assumeTrue(SERVER.isPostgresql());
        inRequest(() -> {
            assertCode("HF_ETRANSACTION", () -> TRANSACTIONS.run(id, transaction -> {
                BeforeCompletionCallback callback = session -> failQuietly(transaction.connection());
                var callbacks = ENTITIES.unwrap(SessionImplementor.class).getTransactionCompletionCallbacks();
                callbacks.registerCallback(callback);
                return account().balance++;
            }));
            TRANSACTIONS.run(id, transaction -> account().balance++);
            JPA.inTransaction(() -> account().balance++);
        });
        assertEquals(2, balance(id));
    }

    @Test
    void aManagerThatWouldNotFlushIsRefused() {
        var ofJdbc = new SpringTransactions(STORE, new JdbcTransactionManager(POOL), POOL);
        assertCode("HF_ETRANSACTION", () -> inRequest(() -> ofJdbc.run(id, transaction -> account().balance++)));
    }

    @Test
    void onceInRefusesAReadOnlyTransaction() {
        TransactionTemplate template = new TransactionTemplate(JPA.manager());
        template.setReadOnly(true);
        Runnable pay = () -> template.execute(status -> GUARDS.onceIn(id, () -> "paid " + account().balance++));
        assertCode("HF_ETRANSACTION", pay::run);
        template.setReadOnly(false);
        pay.run();
        assertEquals(1, balance(id));
    }

    @Test
    void theChangesOfAFailedWorkNeverCommitWithoutTheMark() {
        assertCode("HF_ETRANSACTION", () -> JPA.inTransaction(() -> {
            Connection connection = DataSourceUtils.getConnection(POOL);
            return assertThrows(IOException.class, () -> Jdbc.onceIn(connection, id, () -> {
                throw new IOException("after " + account().balance++);
            }));
        }));
        assertEquals(0, balance(id));
    }

    @Test
    void aStoresOnceIsRefusedOnlyForTheChangesOfItsOwnWork() throws Exception {
        assertThrows(IOException.class, () -> JPA.inTransaction(() -> {
            assertCode("HF_ETRANSACTION", () -> STORE.once(id + "-first", grant -> "" + account().balance++, KEEP));
            assertCode("HF_ETRANSACTION", () -> STORE.once(id + "-second", grant -> "" + account().balance++, KEEP));
            STORE.once(id + "-gateway", grant -> "charged", KEEP);
            throw new IOException();
        }));
        assertEquals("charged", STORE.once(id + "-gateway", grant -> "again", KEEP));
    }
}
