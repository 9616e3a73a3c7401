// SPDX-License-Identifier: MIT
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.SpringEntities;
import holdfast.SpringGuards;
import holdfast.Store;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.Id;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.sql.results.spi.LoadContexts;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.annotation.AnnotationTransactionAttributeSource;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** SpringGuards under both transaction managers, on the database of the property "url". */
class SpringTest {
    @Entity(name = "wallet")
    static class Wallet {
        @Id int id;
        int balance;
    }

    public static class Service {
        @Transactional
        public <T> T call(Callable<T> work) throws Exception { return work.call(); }
    }

    static final DriverManagerDataSource SOURCE =
            new DriverManagerDataSource(Worker.jdbcUrl(System.getProperty("url")));
    static final SpringGuards GUARDS = new SpringGuards(SOURCE);
    static final JdbcTemplate SQL = new JdbcTemplate(SOURCE);
    static final Store STORE = Store.open();
    static Service jdbc, jpa;
    static EntityManager entities;

    static Service service(TransactionManager manager) {
        ProxyFactory factory = new ProxyFactory(new Service());
        factory.addAdvice(new TransactionInterceptor(manager, new AnnotationTransactionAttributeSource()));
        return (Service) factory.getProxy();
    }

    static EntityManagerFactory newFactory() {
        var factory = new LocalContainerEntityManagerFactoryBean();
        factory.setDataSource(SOURCE);
        factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
        factory.setManagedTypes(PersistenceManagedTypes.of(Wallet.class.getName()));
        factory.afterPropertiesSet();
        return factory.getObject();
    }

    @BeforeAll
    static void start() {
        SQL.execute("CREATE TABLE wallet AS SELECT 1 AS id, 0 AS balance");
        EntityManagerFactory factory = newFactory();
        SpringEntities.install(factory);
        entities = SharedEntityManagerCreator.createSharedEntityManager(factory);
        jpa = service(new JpaTransactionManager(factory));
        jdbc = service(new DataSourceTransactionManager(SOURCE));
    }

    @BeforeEach
    void empty() { SQL.update("UPDATE wallet SET balance = 0"); }

    static int balance() { return SQL.queryForObject("SELECT balance FROM wallet", Integer.class); }

    static String deposit() { return "balance " + ++entities.find(Wallet.class, 1).balance; }

    static String joinAndDeposit() {
        GUARDS.join(STORE, "wallet");
        return deposit();
    }

    @Test
    void noDepositIsLost() throws Exception {
        Callable<String> twice = () -> jpa.call(() -> joinAndDeposit() + joinAndDeposit());
        twice.call();
        for (var result : Executors.newFixedThreadPool(6).invokeAll(Collections.nCopies(39, twice))) result.get();
        assertEquals(80, balance());
    }

    @Test
    void theLockEndsAfterTheCommit() throws Exception {
        jdbc.call(() -> {
            GUARDS.join(STORE, "wallet");
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCommit() { assertTrue(!STORE.asLock("wallet").tryLock()); }
            });
            return null;
        });
        STORE.lock("wallet", Option.waitAtMost(Duration.ZERO)).close();
    }

    @Test
    void aJoinDoesNotWaitForItsOwnThread() {
        STORE.asLock("own").lock();
        var refusal = assertThrows(HoldfastException.Busy.class, () -> jdbc.call(() -> {
            GUARDS.join(STORE, "own");
            return null;
        }));
        assertTrue(refusal.getMessage().contains("wait for itself"));
        STORE.asLock("own").unlock();
    }

    @Test
    void aChangeFromBeforeTheLockSurvives() throws Exception {
        jpa.call(() -> deposit() + joinAndDeposit());
        assertEquals(2, balance());
    }

    @Test
    void theJarAloneChangesNoSessionSoAnEarlierEntityNeedsTheSetUp() throws Exception {
        try (EntityManagerFactory plain = newFactory()) {
            EntityManager ofPlain = SharedEntityManagerCreator.createSharedEntityManager(plain);
            Service service = service(new JpaTransactionManager(plain));
            var refusal = assertThrows(HoldfastException.class, () -> service.call(() -> {
                GUARDS.join(STORE, "first");
                ofPlain.find(Wallet.class, 1);
                var loads = ofPlain.unwrap(SessionImplementor.class).getPersistenceContextInternal().getLoadContexts();
                assertEquals(LoadContexts.class, loads.getClass());
                GUARDS.join(STORE, "second");
                return null;
            }));
            assertTrue(refusal.getMessage().contains("SpringEntities.install"), refusal.getMessage());
        }
    }

    @Test
    void aCallWithoutATransactionIsRefused() {
        assertThrows(HoldfastException.class, SpringTest::joinAndDeposit);
        assertThrows(HoldfastException.class, () -> GUARDS.onceIn("alone", () -> ""));
        var other = new DriverManagerDataSource(SOURCE.getUrl());
        assertThrows(HoldfastException.class, () -> jdbc.call(() -> {
            DataSourceUtils.getConnection(other).setAutoCommit(false);
            return new SpringGuards(other).onceIn("elsewhere", () -> "");
        }));
    }

    @Test
    void aCheckedExceptionCommitsNothing() throws Exception {
        assertThrows(HoldfastException.class, () -> jpa.call(() -> GUARDS.onceIn("checked", () -> {
            throw new IOException(deposit());
        })));
        for (int i = 0; i < 2; i++) {
            assertEquals("balance 1", jpa.call(() -> GUARDS.onceIn("checked", SpringTest::deposit)));
        }
        assertEquals(1, balance());
    }
}
