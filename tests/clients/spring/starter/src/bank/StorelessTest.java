// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.await;
import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static bank.Support.newName;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.HoldfastException;
import holdfast.Jdbc;
import holdfast.JdbcTransactions;
import holdfast.Store;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import holdfast.spring.TransactionLocker;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Logger;
import javax.sql.DataSource;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.support.AopUtils;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.CachePut;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.cache.transaction.TransactionAwareCacheManagerProxy;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.CannotAcquireLockException;
import org.springframework.dao.PessimisticLockingFailureException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.test.util.ReflectionTestUtils;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;

/** Small applications that have transaction locks, and name no store. */
@ExtendWith(OutputCaptureExtension.class)
class StorelessTest {
    private static final DriverManagerDataSource DATABASE = Support.newTenant();
    private static final Logger LOG = Logger.getLogger("holdfast");
    private static final String WALLET = "wallet:1";

    private final int before = balanceIn(DATABASE);

    @BeforeAll
    static void protect() throws IOException {
        new JdbcTransactions(DATABASE).installGuards();
        Support.protect(new JdbcTemplate(DATABASE), "wallet", "CONCAT('wallet:', ROW.id)");
    }

    private static ApplicationContextRunner application(DataSource database, Class<?>... beans) {
        return Support.APPLICATION
                .withPropertyValues("holdfast.url=", "holdfast.guards.take-over=0")
                .withUserConfiguration(Support.WithTransactions.class)
                .withUserConfiguration(beans)
                .withBean(JdbcTransactionManager.class, () -> new JdbcTransactionManager(database));
    }

    private static int deposit() {
        depositIn(DATABASE);
        return balanceIn(DATABASE);
    }

    private static String health(ApplicationContext context) {
        Object health = ReflectionTestUtils.invokeMethod(context.getBean("holdfastHealthIndicator"), "health");
        return health.toString();
    }

    @Test
    void noAgentStartsUntilTheStoreIsUsed(CapturedOutput output) {
        List<ProcessHandle> earlier = ProcessHandle.current().children().toList();
        application(DATABASE, Cashier.class).run(context -> {
            Cashier cashier = context.getBean(Cashier.class);
            cashier.request(() -> cashier.locked(WALLET, StorelessTest::deposit));
            assertEquals(before + 2, cashier.once(WALLET, newName(), StorelessTest::deposit));
            assertThat(health(context)).startsWith("UP").contains("not in use");
            assertThat(ProcessHandle.current().children()).isSubsetOf(earlier);
            assertThat(output).doesNotContain("WARN");
            assertCode("HF_EINVALID", () -> context.getBean(Store.class).lock(newName()));
        });
    }

    record Command(TransactionLocker locker) {}

    @Test
    void theBeanNeedsNoStoreButOtherAnnotationsDo() {
        application(DATABASE, Command.class).run(context -> assertThat(health(context)).contains("not in use"));
        application(DATABASE, Cashier.class, Teller.class)
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining("Teller needs a store"));
    }

    static class Orders {
        @Once(key = "#key")
        @Transactional
        public int charge(String key, Callable<Integer> work) throws Exception {
            return work.call();
        }
    }

    @Test
    void aKeyInTheDatabaseNeedsNoStore() {
        AtomicInteger runs = new AtomicInteger();
        String key = newName();
        application(DATABASE, Orders.class).run(context -> {
            assertThat(inCrowd(8, () -> context.getBean(Orders.class).charge(key, runs::incrementAndGet)))
                    .containsOnly(1);
            assertThat(health(context)).contains("not in use");
        });
    }

    @Test
    void aLazyStoreThatCannotOpenDoesNotMatter() {
        application(DATABASE, Cashier.class).withPropertyValues("holdfast.lazy=true", "holdfast.url=none:").run(app -> {
            assertEquals(before + 1, app.getBean(Cashier.class).once(WALLET, newName(), StorelessTest::deposit));
            assertThat(health(app)).startsWith("DOWN");
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aRollbackToASavepointEndsOnlyLaterPermissions(boolean isOfStore) {
        application(DATABASE, Cashier.class, Teller.class).withPropertyValues("holdfast.url=memory:").run(context -> {
            Cashier cashier = context.getBean(Cashier.class);
            Callable<?> locked = isOfStore
                    ? () -> context.getBean(Teller.class).locked(WALLET, () -> depositIn(DATABASE))
                    : () -> cashier.locked(WALLET, StorelessTest::deposit);
            Runnable undone = () -> assertThrows(IllegalStateException.class, () -> cashier.nested(() -> {
                throw new IllegalStateException(cashier.locked(newName(), locked).toString());
            }));
            Callable<Integer> work = () -> {
                undone.run();
                Support.assertUnpermitted(() -> cashier.nested(StorelessTest::deposit));
                locked.call();
                undone.run();
                return deposit();
            };
            cashier.atReadCommitted(work);
            Callable<?> once = () -> cashier.once(newName(), newName(), work);
            if (isOfStore) cashier.atReadCommitted(once);
            else once.call();
            assertEquals(before + 4, balanceIn(DATABASE));
        });
    }

    @EnableCaching
    static class Cached {
        @TransactionLock(key = "#name")
        @CacheEvict(cacheNames = "balances", key = "#name")
        public Object evict(String name, Callable<?> work) throws Exception {
            return work.call();
        }

        @TransactionLock(key = "#name")
        @Transactional
        @CachePut(cacheNames = "balances", key = "#name")
        public Object put(String name, Callable<?> work) throws Exception {
            return work.call();
        }
    }

    @Test
    void aCacheIsEvictedBeforeTheCommitAndAfterIt() {
        CacheManager caches = new ConcurrentMapCacheManager();
        Cache cache = caches.getCache("balances");
        Callable<?> fillAroundCommit = () -> {
            cache.put(WALLET, "old");
            return Habits.afterCommit(() -> assertThat(cache.putIfAbsent(WALLET, "late")).isEqualTo(null));
        };
        application(DATABASE, Cashier.class, Cached.class)
                .withBean(CacheManager.class, () -> new TransactionAwareCacheManagerProxy(caches))
                .run(context -> {
                    Cached cached = context.getBean(Cached.class);
                    cached.evict(WALLET, fillAroundCommit);
                    assertNull(cache.get(WALLET));
                    cached.put(WALLET, fillAroundCommit);
                    assertNull(cache.get(WALLET));
                    context.getBean(Cashier.class).request(() -> {
                        cached.evict(WALLET, () -> cache.putIfAbsent(WALLET, "old"));
                        assertNull(cache.get(WALLET));
                        return fillAroundCommit.call();
                    });
                    assertNull(cache.get(WALLET));
                });
    }

    @Tag("slow")
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aWaiterEndsASilentHolder(boolean joins) {
        List<String> lines = new CopyOnWriteArrayList<>();
        LOG.setFilter(line -> lines.add(line.getMessage()));
        double takeOvers = Support.takeOvers();
        withTakeOver(DATABASE).run(context -> {
            Cashier cashier = context.getBean(Cashier.class);
            Callable<?> once = () -> cashier.withoutWait(WALLET, StorelessTest::deposit);
            Callable<?> waiter = joins ? () -> cashier.request(once) : once;
            assertThatThrownBy(() -> cashier.locked(WALLET, () -> {
                        deposit();
                        return inBackground(() -> untilNotBusy(waiter)).get();
                    }))
                    .hasStackTraceContaining("take-over");
            await(() -> lines.toString().contains("while this program waited for \"wallet:1\""));
            assertEquals(takeOvers + 1, Support.takeOvers());
            assertEquals(before + 1, balanceIn(DATABASE));
        });
        LOG.setFilter(null);
    }

    /** Each waiter has the pool's only connection, and the others queue for it. */
    @ParameterizedTest
    @ValueSource(strings = {"begins", "joins"})
    void takeOverNeedsNoConnectionOfThePool(String form) throws Exception {
        try (HikariDataSource pool = poolOfOne(); Connection silent = silentHolder()) {
            withTakeOver(pool).run(context -> {
                Cashier cashier = context.getBean(Cashier.class);
                Callable<?> waiter = () -> cashier.withoutWait(WALLET, () -> depositIn(pool));
                inCrowd(3, () -> untilNotBusy(form.equals("joins") ? () -> cashier.request(waiter) : waiter));
            });
            assertThat(silent.isValid(10)).isFalse();
        }
        assertEquals(before + 3, balanceIn(DATABASE));
    }

    @Test
    @Tag("slow")
    void aWaiterLooksThroughItsOwnConnection() throws Exception {
        try (Connection own = DATABASE.getConnection(); Connection silent = silentHolder()) {
            DataSource pool = new DelegatingDataSource(DATABASE) {
                @Override
                public Connection getConnection() throws SQLException {
                    if (Thread.currentThread().getName().startsWith("holdfast")) throw new SQLException("full");
                    return opaque(own);
                }
            };
            withTakeOver(pool)
                    .run(context -> untilNotBusy(() -> context.getBean(Cashier.class).withoutWait(WALLET, () -> true)));
            assertThat(silent.isValid(10)).isFalse();
        }
    }

    private static Object untilNotBusy(Callable<?> call) throws Exception {
        await(() -> {
            try {
                call.call();
                return true;
            } catch (HoldfastException.Busy e) {
                return false;
            }
        });
        return null;
    }

    private static ApplicationContextRunner withTakeOver(DataSource pool) {
        return application(pool, Cashier.class).withPropertyValues("holdfast.guards.take-over=1s");
    }

    private static Connection opaque(Connection connection) {
        InvocationHandler handler = (proxy, method, arguments) -> switch (method.getName()) {
            case "isWrapperFor" -> false;
            case "unwrap" -> proxy;
            case "close" -> null;
            default -> AopUtils.invokeJoinpointUsingReflection(connection, method, arguments);
        };
        Class<?>[] types = {Connection.class};
        return (Connection) Proxy.newProxyInstance(StorelessTest.class.getClassLoader(), types, handler);
    }

    private static HikariDataSource poolOfOne() {
        HikariDataSource pool = new HikariDataSource();
        pool.setDataSource(DATABASE);
        pool.setMaximumPoolSize(1);
        return pool;
    }

    private static Connection silentHolder() throws SQLException {
        Connection silent = DATABASE.getConnection();
        silent.setAutoCommit(false);
        Jdbc.lockIn(silent, WALLET);
        return silent;
    }

    @Test
    void aHandlerOfSpringsExceptionCatchesABusyLockAndAConflict() {
        var application = application(DATABASE, Cashier.class).withPropertyValues("holdfast.translate-exceptions=true");
        application.run(context -> {
            Cashier cashier = context.getBean(Cashier.class);
            TransactionLocker locker = context.getBean(TransactionLocker.class);
            String name = newName();
            cashier.locked(name, () -> inBackground(() -> assertThatThrownBy(() -> cashier.withoutWait(name, () -> 1))
                            .isInstanceOf(CannotAcquireLockException.class)
                            .hasCauseInstanceOf(HoldfastException.Busy.class))
                    .get());
            AtomicInteger runs = new AtomicInteger();
            Callable<?> conflict = () -> locker.lockIn(List.of(name), () -> {
                throw HoldfastException.of("HF_RETRY", "run " + runs.incrementAndGet(), null);
            });
            assertThatThrownBy(() -> cashier.withRetries(name, conflict))
                    .isInstanceOf(PessimisticLockingFailureException.class)
                    .hasMessageContaining("run 4");
        });
    }

    @Test
    void waitersOutliveTheRollbackOfANamesFirstHolder() {
        String name = newName();
        String waiters = Support.isPostgresql()
                ? "SELECT COUNT(*) FROM pg_stat_activity WHERE query LIKE 'SELECT holdfast_lock%'"
                : "SELECT COUNT(*) FROM information_schema.processlist WHERE db = DATABASE() AND id <> CONNECTION_ID()"
                        + " AND command = 'Query'";
        application(DATABASE, Cashier.class).run(context -> {
            Cashier cashier = context.getBean(Cashier.class);
            try (Connection first = DATABASE.getConnection()) {
                first.setAutoCommit(false);
                Jdbc.lockIn(first, name);
                Future<List<Object>> crowd = inBackground(() -> inCrowd(2, () -> cashier.locked(name, () -> "ran")));
                await(() -> new JdbcTemplate(DATABASE).queryForObject(waiters, Integer.class) == 2);
                first.rollback();
                assertThat(crowd.get()).containsExactly("ran", "ran");
            }
        });
    }

    /** The worker that is killed. Its argument is the database's URL. */
    static class Worker {
        public static void main(String[] arguments) {
            DataSource database = new DriverManagerDataSource(arguments[0]);
            application(database, Cashier.class).run(context -> context.getBean(Cashier.class).locked(WALLET, () -> {
                System.out.println(depositIn(database));
                return System.in.read();
            }));
        }
    }

    /** The call waits for 10 seconds, which is a third of a store's lease. The worker has no agent to start. */
    @Test
    @Tag("slow")
    void aKilledWorkerFreesItsName() {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        String path = System.getProperty("java.class.path");
        var command = new ProcessBuilder(java, "-cp", path, Worker.class.getName(), DATABASE.getUrl());
        command.environment().put("HOLDFAST_AGENT", "missing-agent");
        application(DATABASE, Cashier.class).run(context -> {
            Process worker = command.redirectErrorStream(true).start();
            try {
                assertThat(worker.inputReader().lines().anyMatch("paid"::equals)).isTrue();
            } finally {
                worker.destroyForcibly();
            }
            long killed = System.nanoTime();
            assertEquals(before + 1, context.getBean(Cashier.class).withRetries(WALLET, StorelessTest::deposit));
            System.out.println("habits: next commit after a kill: " + (System.nanoTime() - killed) / 1_000_000 + " ms");
        });
    }

    static class Job {
        @TransactionLock(key = "'wallet:1'")
        @Once(key = "'interest'", every = "0 0 3 1 1 *")
        public void run() {
            deposit();
        }
    }

    @Test
    void aPeriodicJobCanHaveTheLockToo() {
        application(DATABASE, Job.class).withPropertyValues("holdfast.url=memory:").run(context -> {
            for (int i = 0; i < 2; i++) context.getBean(Job.class).run();
            assertEquals(before + 1, balanceIn(DATABASE));
        });
    }

    static class BothKinds {
        @TransactionLock(key = "'a'")
        @Locked(key = "'b'")
        public void run() {}
    }

    static class NoTransaction {
        @TransactionLock(key = "'a'")
        @Transactional(propagation = Propagation.SUPPORTS)
        public void run() {}
    }

    static class SelfCall {
        @TransactionLock(key = "#name")
        public void run(String name) {}

        @Locked(key = "#name")
        @Transactional
        public void outer(String name) {
            run(name);
        }
    }

    @Test
    void aLockThatCannotTakeEffectStopsTheStart() {
        Map<Class<?>, String> reasons = Map.of(
                BothKinds.class, "one kind of lock",
                NoTransaction.class, "begins no transaction",
                SelfCall.class, "@TransactionLock has no effect");
        reasons.forEach((bean, reason) -> application(DATABASE, bean)
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining(reason)));
    }
}
