// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.APPLICATION;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.Store;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.CacheConfig;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.CachePut;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCache;
import org.springframework.cache.support.SimpleCacheManager;
import org.springframework.cache.transaction.TransactionAwareCacheDecorator;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.util.function.ThrowingConsumer;

/** Spring's caches change after the commit, and before the release. */
class CacheTest {
    private static final DriverManagerDataSource DATABASE = Support.newTenant();

    private final List<String> changes = new ArrayList<>();
    private final int before = Support.balanceIn(DATABASE);
    private Store store;
    private boolean isDown;

    @EnableCaching
    static class WithCaches {}

    @CacheConfig(cacheNames = "wallets")
    static class Wallets {
        @Locked(key = "'wallet'")
        @Transactional
        @CacheEvict
        public void evict() {
            Support.depositIn(DATABASE);
        }

        @Locked(key = "'wallet'")
        @Transactional(propagation = Propagation.REQUIRES_NEW)
        @CachePut(key = "#result")
        public String put(Runnable work) {
            work.run();
            return Support.depositIn(DATABASE);
        }

        @Locked(key = "'wallet'")
        @Transactional
        @CacheEvict(beforeInvocation = true)
        public void evictFirst() {
            Support.depositIn(DATABASE);
        }

        @Locked(key = "'wallet'")
        @Once(key = "'order'", keep = "1h")
        @CacheEvict
        public void once() {
            Support.depositIn(DATABASE);
        }

        @Locked(key = "'wallet'")
        @Transactional
        @CachePut(key = "#result")
        public String joinAndPut() {
            return Support.depositIn(DATABASE);
        }

        @CacheEvict
        public void withoutLock() {}
    }

    private final Cache cache = new ConcurrentMapCache("wallets") {
        @Override
        public void evict(Object key) {
            note("evict");
        }

        @Override
        public boolean evictIfPresent(Object key) {
            note("evict");
            return true;
        }

        @Override
        public void put(Object key, Object value) {
            note("put " + value);
        }
    };

    /** Notes how many deposits another connection sees at this change. */
    private void note(String change) {
        if (isDown) throw new IllegalStateException("the cache is down");
        int committed = Support.balanceIn(new DriverManagerDataSource(DATABASE.getUrl())) - before;
        changes.add(change + " at " + committed + (store.asLock("wallet").isLocked() ? "" : ", unlocked"));
    }

    private void run(Cache used, ThrowingConsumer<ApplicationContext> test) {
        SimpleCacheManager manager = new SimpleCacheManager();
        manager.setCaches(List.of(used));
        APPLICATION
                .withUserConfiguration(WithCaches.class, Support.WithTransactions.class, Teller.class, Wallets.class)
                .withBean(JdbcTransactionManager.class, () -> new JdbcTransactionManager(DATABASE))
                .withBean(CacheManager.class, () -> manager)
                .withPropertyValues("holdfast.guards.install=true")
                .run(context -> {
                    store = context.getBean(Store.class);
                    test.accept(context);
                });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aCacheChangesBetweenTheCommitAndTheRelease(boolean isTransactionAware) {
        run(isTransactionAware ? new TransactionAwareCacheDecorator(cache) : cache, context -> {
            Wallets wallets = context.getBean(Wallets.class);
            wallets.evict();
            wallets.put(() -> {});
            wallets.once();
            wallets.withoutLock();
            wallets.evictFirst();
        });
        assertThat(changes).containsExactly(
                "evict at 1", "put paid at 2", "evict at 3", "evict at 3, unlocked", "evict at 3", "evict at 4");
    }

    @Test
    void aJoiningCallChangesTheCacheAtOnce() {
        run(cache, context -> context.getBean(Teller.class).withoutLock(() -> {
            context.getBean(Wallets.class).evict();
            return assertThat(changes).containsExactly("evict at 0");
        }));
    }

    @Test
    void nothingIsPutAfterARollback() {
        Runnable decline = () -> TransactionAspectSupport.currentTransactionStatus().setRollbackOnly();
        run(cache, context -> context.getBean(Wallets.class).put(decline));
        assertThat(changes).isEmpty();
    }

    @Test
    void aFailureOfTheCacheReachesTheCallerAndRepeatsNoWork() {
        run(cache, context -> {
            Wallets wallets = context.getBean(Wallets.class);
            isDown = true;
            assertThrows(IllegalStateException.class, wallets::evict);
            assertThrows(IllegalStateException.class, wallets::once);
            isDown = false;
            wallets.once();
        });
        assertThat(changes).containsExactly("evict at 2, unlocked");
    }

    @Test
    void aRollbackToASavepointEvictsWhatAJoiningCallHasPut() {
        run(cache, context -> context.getBean(Teller.class).withoutLock(() -> {
            var nested = new TransactionTemplate(context.getBean(JdbcTransactionManager.class));
            nested.setPropagationBehavior(Propagation.NESTED.value());
            return nested.execute(status -> {
                String result = context.getBean(Wallets.class).joinAndPut();
                status.setRollbackOnly();
                return result;
            });
        }));
        assertThat(changes).containsExactly("put paid at 0", "evict at 0");
    }

    @Test
    void aRollbackEvictsWhatAJoiningCallHasPut() {
        run(cache, context -> assertThrows(ArithmeticException.class, () -> context.getBean(Teller.class)
                .withoutLock(() -> {
                    throw new ArithmeticException(context.getBean(Wallets.class).joinAndPut());
                })));
        assertThat(changes).containsExactly("put paid at 0", "evict at 0");
    }
}
