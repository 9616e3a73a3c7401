// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.Support.KEEP;
import static holdfast.Support.NO_WAIT;
import static holdfast.Support.PATIENCE;
import static holdfast.Support.assertCode;
import static holdfast.Support.until;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;
import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.*;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(180)
class AsyncTest {
    @AutoClose
    final Store store = Store.open("memory:");

    static <T> T await(CompletableFuture<T> future) throws Throwable {
        try {
            return future.get(PATIENCE.toSeconds(), SECONDS);
        } catch (ExecutionException e) {
            throw e.getCause();
        }
    }

    double figure(String name) {
        return store.metrics().value("holdfast_client_" + name);
    }

    void assertNothingIsLeft(String name) throws Exception {
        until(() -> figure("waiting") == 0 && figure("held") == 0);
        store.lock(name, Option.waitAtMost(PATIENCE)).close();
    }

    @Test
    void eachKindExcludesWhatItShould() throws Throwable {
        await(store.readLockAsync("rw"));
        await(store.readLockAsync("rw"));
        assertCode("HF_BUSY", () -> await(store.writeLockAsync("rw", NO_WAIT)));
        await(store.semaphoreAsync("permits", 3, Option.weight(3)));
        assertCode("HF_BUSY", () -> await(store.semaphoreAsync("permits", 3, NO_WAIT)));
        Grant both = await(store.lockAllAsync(List.of("a", "b"), Option.firmLease(Duration.ofHours(1))));
        assertCode("HF_BUSY", () -> store.lock("b", NO_WAIT));
        CompletableFuture<Grant> next = store.lockAsync("b");
        await(both.closeAsync());
        assertTrue(await(next).isHeld());
    }

    @Test
    void errorsArriveThroughTheFuture() {
        CompletableFuture<Grant> unnamed = store.lockAsync("");
        assertCode("HF_EINVALID", () -> await(unnamed));
        CompletableFuture<String> unkept = store.onceAsync("a", _ -> completedFuture(""));
        assertCode("HF_EINVALID", () -> await(unkept));
    }

    @Test
    void closingTheStoreEndsTheWaits() throws Exception {
        store.lock("a");
        CompletableFuture<Grant> waiting = store.lockAsync("a");
        store.close();
        assertCode("HF_ECLOSED", () -> await(waiting));
        CompletableFuture<Grant> late = store.lockAsync("a");
        assertCode("HF_ECLOSED", () -> await(late));
    }

    @Test
    void aLazyStoreConnectsWithoutItsCaller() throws Throwable {
        try (Store lazy = Store.open("memory:", Option.lazy())) {
            lazy.lockAsync("a").thenCompose(Grant::closeAsync).cancel(false);
            assertTrue(await(lazy.lockAsync("a")).isHeld());
        }
    }

    @Test
    void theCloseReportsALoss() throws Throwable {
        Grant grant = await(store.lockAsync("a"));
        store.forceUnlock("a");
        assertCode("HF_LOST", () -> await(grant.closeAsync()));
        await(grant.closeAsync());
    }

    @Test
    void eachEarlyEndWithdrawsTheWait() throws Exception {
        AtomicInteger runs = new AtomicInteger();
        Consumer<Grant> work = _ -> runs.incrementAndGet();
        List<Consumer<CompletableFuture<Grant>>> ends = List.of(
                future -> future.cancel(false),
                future -> future.complete(null),
                future -> future.completeExceptionally(new IOException()),
                future -> future.orTimeout(1, MILLISECONDS),
                future -> future.completeOnTimeout(null, 1, MILLISECONDS),
                future -> future.thenAccept(work).cancel(false),
                future -> future.thenAcceptAsync(work).thenApply(_ -> "").orTimeout(1, MILLISECONDS),
                future -> future.exceptionally(_ -> null).cancel(false),
                future -> future.orTimeout(1, HOURS).thenAccept(work).cancel(false),
                future -> List.of(future.thenAccept(work), future.copy()).forEach(stage -> stage.cancel(false)),
                future -> {
                    CompletableFuture<Grant> timeout = new CompletableFuture<>();
                    future.applyToEither(timeout, _ -> "");
                    timeout.complete(null);
                });
        Grant holder = store.lock("a");
        for (var end : ends) {
            CompletableFuture<Grant> future = store.lockAsync("a");
            end.accept(future);
            until(() -> future.isDone() && figure("waiting") == 0);
        }
        holder.close();
        assertNothingIsLeft("a");
        assertEquals(0, runs.get());
    }

    @Test
    void aGrantDoesNotReachAStageWhoseTimeoutIsStillBeingHandled() throws Throwable {
        Grant holder = store.lock("a");
        CompletableFuture<Grant> future = store.lockAsync("a");
        CompletableFuture<Void> stage = future.thenAccept(_ -> {});
        CompletableFuture<Void> fallback = stage.exceptionally(_ -> {
            holder.close();
            store.lockAsync("a").join().close();
            return null;
        });
        stage.cancel(false);
        await(fallback);
        assertTrue(future.isCancelled());
    }

    @Test
    void aFunctionGetsTheGrantThatHasComeBeforeItsCancellation() throws Throwable {
        Grant holder = store.lock("a");
        CompletableFuture<Runnable> queued = new CompletableFuture<>();
        CompletableFuture<Void> stage = store.lockAsync("a").thenAcceptAsync(Grant::close, queued::complete);
        holder.close();
        Runnable function = await(queued);
        stage.cancel(false);
        function.run();
        assertNothingIsLeft("a");
    }

    @Test
    void anObserverThatGivesUpLeavesTheWaitToTheOthers() throws Throwable {
        List<Function<CompletableFuture<Grant>, CompletableFuture<?>>> others =
                List.of(future -> future.thenApply(grant -> grant), CompletableFuture::allOf);
        for (var other : others) {
            Grant holder = store.lock("a");
            CompletableFuture<Grant> future = store.lockAsync("a");
            CompletableFuture<?> waiting = other.apply(future);
            future.thenRun(() -> {}).cancel(false);
            assertNull(await(future.copy().completeOnTimeout(null, 1, MILLISECONDS)));
            holder.close();
            await(waiting);
            future.join().close();
        }
    }

    @Test
    void aLaterStageClosesTheGrantAlthoughItWasCancelled() throws Throwable {
        for (boolean isGranted : List.of(false, true)) {
            Grant holder = store.lock("a");
            CompletableFuture<Grant> future = store.lockAsync("a");
            if (isGranted) await(holder.closeAsync().thenCompose(_ -> future));
            CompletableFuture<Runnable> queued = new CompletableFuture<>();
            CompletableFuture<Void> last =
                    future.thenApplyAsync(grant -> grant, queued::complete).thenCompose(Grant::closeAsync);
            holder.close();
            Runnable passThrough = await(queued);
            assertTrue(last.cancel(false));
            passThrough.run();
            assertFalse(future.join().isHeld());
        }
    }

    /** As Reactor does when its subscriber leaves just then, the function ignores the grant. */
    @Test
    void aGrantThatIsDroppedAfterALateCancellationIsReleased() throws Throwable {
        await(store.lockAsync("never closed"));
        CompletableFuture<Grant> kept = store.lockAsync("kept");
        await(kept);
        assertFalse(kept.cancel(true));
        dropGrant();
        until(() -> {
            System.gc();
            return store.holders("a").isEmpty();
        });
        assertTrue(kept.join().isHeld());
        assertEquals(1, store.holders("never closed").size());
    }

    void dropGrant() throws Throwable {
        CompletableFuture<Grant> future = store.lockAsync("a");
        await(future.handle((_, _) -> null));
        assertFalse(future.cancel(true));
    }

    @Test
    void aTimeoutOfGetLeavesNoLockAndAllowsAnotherGet() throws Throwable {
        List<Function<CompletableFuture<Grant>, CompletableFuture<?>>> returns =
                List.of(future -> future, CompletableFuture::copy, CompletableFuture::allOf);
        for (var askAgain : returns) {
            Grant holder = store.lock("a");
            CompletableFuture<Grant> future = store.lockAsync("a");
            assertThrows(TimeoutException.class, () -> future.get(1, MILLISECONDS));
            assertEquals(1, figure("waiting"));
            holder.close();
            assertNothingIsLeft("a");
            await(askAgain.apply(future));
            assertTrue(future.join().isHeld());
            future.join().close();
        }
    }

    @Test
    void aGrantThatCrossesACancellationIsReleased() throws Exception {
        for (int i = 0; i < 1000; i++) {
            CompletableFuture<Grant> future = store.lockAsync("a");
            CompletableFuture<?> cancelled = i % 2 == 0 ? future : future.thenComposeAsync(Grant::closeAsync);
            LockSupport.parkNanos(i * 300L);
            if (!cancelled.cancel(false) && cancelled == future) future.join().close();
        }
        assertNothingIsLeft("a");
    }

    @Test
    void aCallbackMayBlockAndInheritsNothing() throws Throwable {
        InheritableThreadLocal<String> tenant = new InheritableThreadLocal<>();
        tenant.set("first");
        Grant holder = store.lock("a");
        CompletableFuture<String> seen = store.lockAsync("a").thenApply(grant -> {
            store.lockAsync("b").thenCompose(Grant::closeAsync).join();
            grant.close();
            return Thread.currentThread().getName() + " " + tenant.get();
        });
        holder.close();
        until(seen::isDone);
        assertEquals("holdfast-callback null", seen.join());
    }

    @Test
    void aCrowdWaitsWithoutThreads() throws Throwable {
        Grant holder = store.writeLock("a");
        var threads = ManagementFactory.getThreadMXBean();
        int before = threads.getThreadCount();
        List<CompletableFuture<Grant>> crowd =
                Stream.generate(() -> store.readLockAsync("a")).limit(10_000).toList();
        store.holders("a");
        assertEquals(10_000, figure("waiting"));
        assertTrue(threads.getThreadCount() < before + 10);
        crowd.stream().skip(100).forEach(future -> future.cancel(false));
        holder.close();
        for (var future : crowd.subList(0, 100)) await(future.thenCompose(Grant::closeAsync));
        until(() -> figure("waiting") == 0 && figure("held") == 0);
        store.writeLock("a", Option.waitAtMost(PATIENCE));
    }

    @Test
    void workIsDoneOnceAndAFailureIsRepeated() throws Throwable {
        assertThrows(IOException.class, () -> await(store.onceAsync("a", _ -> failedFuture(new IOException()), KEEP)));
        assertThrows(NullPointerException.class, () -> await(store.onceAsync("a", _ -> null, KEEP)));
        assertEquals("first", await(store.onceAsync("a", Codec.TEXT, _ -> completedFuture("first"), KEEP)));
        assertEquals("first", await(store.onceAsync("a", _ -> completedFuture("second"), KEEP)));
        assertEquals("first", store.once("a", _ -> "third", KEEP));
    }

    @Test
    void workThatHasBegunOutlastsTheCancellation() throws Throwable {
        CompletableFuture<String> work = new CompletableFuture<>();
        CompletableFuture<Void> hasBegun = new CompletableFuture<>();
        CompletableFuture<String> first = store.onceAsync(
                "a",
                _ -> {
                    hasBegun.complete(null);
                    return work;
                },
                KEEP);
        await(hasBegun);
        first.copy().cancel(true);
        assertTrue(first.cancel(true));
        assertCode("HF_BUSY", () -> store.once("a", _ -> "second", KEEP, NO_WAIT));
        work.complete("first");
        assertEquals("first", store.once("a", _ -> "second", KEEP));
    }

    @Test
    void workThatHasLostItsLockIsNotMarked() throws Throwable {
        assertCode(
                "HF_LOST", () -> await(store.onceAsync("a", _ -> completedFuture("" + store.forceUnlock("a")), KEEP)));
        assertEquals("again", store.once("a", _ -> "again", KEEP));
    }
}
