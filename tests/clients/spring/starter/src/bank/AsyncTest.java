// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.APPLICATION;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import holdfast.spring.LockContext;
import holdfast.spring.Locked;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import javax.sql.DataSource;
import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.Around;
import org.aspectj.lang.annotation.Aspect;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.CachePut;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.reactive.AbstractReactiveTransactionManager;
import org.springframework.transaction.reactive.GenericReactiveTransaction;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import org.springframework.transaction.reactive.TransactionalOperator;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Methods with {@link Locked} whose work ends after their return. */
class AsyncTest {
    static final Duration PATIENCE = Duration.ofMinutes(1);

    static class Worker {
        @Locked(key = "'job'", waitAtMost = "60s")
        CompletableFuture<Object> stage(Supplier<CompletionStage<Object>> work) {
            return work.get().toCompletableFuture();
        }

        @Locked(key = "'job'", waitAtMost = "60s")
        Mono<Object> mono(Supplier<Mono<Object>> work) {
            return work.get();
        }

        @Locked(key = "#names", waitAtMost = "0")
        Flux<Object> flux(List<String> names, Flux<Object> work) {
            return work;
        }

        @Locked(key = "'job'", skipIfBusy = true)
        Mono<Void> skipping(Runnable work) {
            return Mono.fromRunnable(work);
        }

        @Locked(key = "'job'")
        @CachePut(cacheNames = "jobs", key = "'last'")
        Mono<Object> caching(Mono<Object> work) {
            return work;
        }

        @Async
        @Locked(key = "'job'")
        CompletableFuture<Object> onExecutor(Supplier<CompletableFuture<Object>> work) {
            return work.get();
        }
    }

    /** It lies inside the lock, and so runs on another thread than the proxy's first advice. */
    @Aspect
    static class Tracing {
        @Around("execution(* bank.AsyncTest.Worker.*(..))")
        Object trace(ProceedingJoinPoint call) throws Throwable {
            return call.proceed();
        }
    }

    @EnableAsync
    @EnableCaching
    static class Features {}

    interface Scene {
        void run(Worker worker, Store store) throws Exception;
    }

    final ConcurrentMapCacheManager caches = new ConcurrentMapCacheManager();
    final AtomicInteger runs = new AtomicInteger();

    /** Each scene must end with no wait and no lock. */
    void play(Scene scene) {
        APPLICATION
                .withUserConfiguration(Features.class, Tracing.class, Worker.class)
                .withBean(CacheManager.class, () -> caches)
                .run(context -> {
                    Store store = context.getBean(Store.class);
                    scene.run(context.getBean(Worker.class), store);
                    until(() -> figure(store, "waiting") == 0 && figure(store, "held") == 0);
                    store.lock("job", Option.waitAtMost(PATIENCE)).close();
                });
    }

    static void until(Callable<Boolean> condition) {
        await().atMost(PATIENCE).pollInterval(5, MILLISECONDS).until(condition);
    }

    static double figure(Store store, String name) {
        return store.metrics().value("holdfast_client_" + name);
    }

    static Mono<Object> holdersLater(Store store, String name) {
        return Mono.delay(Duration.ofMillis(5)).map(_ -> store.holders(name).size());
    }

    static <T> Supplier<T> throwing(RuntimeException error) {
        return () -> {
            throw error;
        };
    }

    <T> T counted(T work) {
        runs.incrementAndGet();
        return work;
    }

    @Test
    void theLockLastsFromBeforeTheMethodUntilItsResult() {
        play((worker, store) -> {
            Mono<Object> holders = holdersLater(store, "job");
            Grant rival = store.lock("job");
            CompletableFuture<Object> stage = worker.stage(() -> counted(holders.toFuture()));
            assertThat(runs).hasValue(0);
            rival.close();
            assertThat(stage.get()).isEqualTo(1);
            assertThat(store.holders("job")).isEmpty();
            assertThat(worker.flux(List.of("a", "job"), holders.repeat(1)).collectList().block()).containsExactly(1, 1);
            assertThat(store.holders("job")).isEmpty();
        });
    }

    @Test
    void eachSubscriptionLocks() {
        play((worker, store) -> {
            Mono<Object> locked = worker.mono(() -> counted(holdersLater(store, "job")));
            assertThat(figure(store, "waiting") + figure(store, "held") + runs.get()).isZero();
            assertThat(locked.repeat(2).collectList().block()).containsExactly(1, 1, 1);
            assertThat(runs).hasValue(3);
        });
    }

    @Test
    void anErrorEndsTheLock() {
        play((worker, store) -> {
            RuntimeException error = new IllegalStateException();
            assertThatThrownBy(worker.stage(() -> CompletableFuture.failedStage(error))::get).hasCause(error);
            assertThatThrownBy(worker.stage(throwing(error))::get).hasCause(error);
            assertThatThrownBy(worker.mono(() -> Mono.error(error))::block).isSameAs(error);
            assertThatThrownBy(worker.mono(throwing(error))::block).isSameAs(error);
            assertThat(store.holders("job")).isEmpty();
        });
    }

    @Test
    void aBusyLockFailsOrSkipsTheCall() {
        play((worker, store) -> {
            Grant rival = store.lock("job");
            assertThatThrownBy(worker.flux(List.of("job"), Flux.empty())::blockLast)
                    .isInstanceOf(HoldfastException.Busy.class);
            worker.skipping(runs::incrementAndGet).block();
            rival.close();
            worker.skipping(runs::incrementAndGet).block();
            assertThat(runs).hasValue(1);
        });
    }

    @Test
    void aLossFailsTheCall() {
        play((worker, store) -> {
            Supplier<Mono<Object>> work = () -> {
                CompletableFuture<Void> lost = LockContext.current().lost();
                store.forceUnlock("job");
                return Mono.fromFuture(lost).thenReturn("late");
            };
            assertThatThrownBy(worker.mono(work)::block).isInstanceOf(HoldfastException.Lost.class);
            assertThatThrownBy(worker.stage(() -> work.get().toFuture())::get)
                    .hasCauseInstanceOf(HoldfastException.Lost.class);
        });
    }

    @Test
    void aCancellationWithdrawsTheWait() {
        play((worker, store) -> {
            Grant rival = store.lock("job");
            worker.stage(() -> counted(completedFuture(1))).cancel(false);
            worker.stage(() -> counted(completedFuture(1))).orTimeout(1, MILLISECONDS);
            worker.mono(() -> counted(Mono.just(1))).subscribe().dispose();
            until(() -> figure(store, "waiting") == 0);
            rival.close();
        });
        assertThat(runs).hasValue(0);
    }

    @Test
    void aCancellationEndsTheLockOfAPublisherButNotThatOfAFuture() {
        play((worker, store) -> {
            Disposable subscription = worker.mono(() -> counted(Mono.never())).subscribe();
            until(() -> runs.get() == 1);
            subscription.dispose();
            CompletableFuture<Object> work = new CompletableFuture<>();
            CompletableFuture<Object> stage = worker.stage(() -> counted(work));
            until(() -> runs.get() == 2);
            stage.cancel(true);
            assertThat(store.holders("job")).hasSize(1);
            work.complete("done");
        });
    }

    @Test
    void aCrowdThatCancelsAtAnyMomentNeverOverlaps() {
        play((worker, store) -> {
            AtomicInteger inside = new AtomicInteger();
            AtomicInteger overlaps = new AtomicInteger();
            Supplier<Mono<Object>> work = () -> {
                if (inside.incrementAndGet() > 1) overlaps.incrementAndGet();
                store.holders("job");
                inside.decrementAndGet();
                return counted(Mono.just(1));
            };
            Flux.range(0, 1000)
                    .flatMap(i -> {
                        Mono<Object> call = i % 2 == 0
                                ? worker.mono(work)
                                : Mono.fromFuture(worker.stage(() -> work.get().toFuture()));
                        long micros = ThreadLocalRandom.current().nextLong(5000);
                        return i % 25 == 0 ? call : call.timeout(Duration.ofNanos(micros * 1000), Mono.empty());
                    }, 8)
                    .blockLast(PATIENCE);
            assertThat(overlaps).hasValue(0);
            assertThat(runs).hasValueGreaterThanOrEqualTo(40);
        });
    }

    @Test
    void aBlockingWaitOfTheMethodForItsOwnLockFailsAtOnce() {
        play((worker, store) -> {
            Mono<Object> inner = Mono.fromCallable(() -> store.lock("job"));
            assertThatThrownBy(worker.stage(inner::toFuture)::get).hasMessageContaining("would wait for itself");
        });
    }

    @Test
    void aCacheGetsTheValue() {
        play((worker, store) -> worker.caching(holdersLater(store, "job")).block());
        Cache.ValueWrapper cached = caches.getCache("jobs").get("last");
        assertThat(cached.get()).isEqualTo(1);
    }

    @Test
    void anAsyncMethodStaysOnItsExecutorAndKeepsTheLockForItsFuture() {
        play((worker, store) -> {
            CompletableFuture<Object> seen = worker.onExecutor(() -> {
                boolean isOwner = store.asLock("job").isHeldByCurrentThread();
                return holdersLater(store, "job").<Object>map(count -> List.of(isOwner, count)).toFuture();
            });
            assertThat(seen.get()).isEqualTo(List.of(true, 1));
        });
    }

    @Test
    void aBlockingTransactionIsGuardedInsideAndRefusedAround() {
        DataSource database = Support.newTenant();
        Support.applicationOn(database)
                .withPropertyValues("holdfast.guards.install=true")
                .withUserConfiguration(Worker.class)
                .run(context -> {
                    Worker worker = context.getBean(Worker.class);
                    var transaction = new TransactionTemplate(context.getBean(PlatformTransactionManager.class));
                    worker.stage(() -> completedFuture(transaction.execute(_ -> Support.depositIn(database)))).get();
                    String guards = "SELECT count(*) FROM holdfast_guards";
                    assertThat(new JdbcTemplate(database).queryForObject(guards, Integer.class)).isOne();
                    assertThatThrownBy(() -> transaction.execute(_ -> worker.stage(() -> completedFuture(1))))
                            .hasMessageContaining("lockOnly");
                });
    }

    /** Its commit takes a while, and notes the holders at its end. */
    @SuppressWarnings("serial")
    static class SlowManager extends AbstractReactiveTransactionManager {
        final List<Object> holdersAtCommit = new CopyOnWriteArrayList<>();
        final Store store;

        SlowManager(Store store) {
            this.store = store;
        }

        @Override
        protected Object doGetTransaction(TransactionSynchronizationManager thread) {
            return new Object();
        }

        @Override
        protected Mono<Void> doBegin(TransactionSynchronizationManager thread, Object own, TransactionDefinition how) {
            return Mono.empty();
        }

        @Override
        protected Mono<Void> doCommit(TransactionSynchronizationManager thread, GenericReactiveTransaction status) {
            return holdersLater(store, "job").doOnNext(holdersAtCommit::add).then();
        }

        @Override
        protected Mono<Void> doRollback(TransactionSynchronizationManager thread, GenericReactiveTransaction status) {
            return Mono.empty();
        }
    }

    static class Unguarded {
        @Locked(key = "'job'")
        @Transactional
        Mono<String> work() {
            return Mono.just("done");
        }
    }

    static class OnlyLocked {
        @Locked(key = "'job'", lockOnly = true)
        @Transactional
        Mono<String> work() {
            return Mono.just("done");
        }
    }

    @Test
    void aReactiveTransactionNeedsLockOnlyAndCommitsUnderTheLock() {
        ApplicationContextRunner reactive =
                APPLICATION.withUserConfiguration(Support.WithTransactions.class, SlowManager.class);
        reactive.withBean(Unguarded.class)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("give lockOnly"));
        reactive.withUserConfiguration(OnlyLocked.class, Worker.class).run(context -> {
            SlowManager manager = context.getBean(SlowManager.class);
            assertThat(context.getBean(OnlyLocked.class).work().block()).isEqualTo("done");
            assertThat(manager.holdersAtCommit).containsExactly(1);
            assertThat(manager.store.holders("job")).isEmpty();
            Mono<Object> inner = context.getBean(Worker.class).mono(Mono::empty);
            assertThatThrownBy(TransactionalOperator.create(manager).transactional(inner)::block)
                    .hasMessageContaining("its caller's transaction");
        });
    }
}
