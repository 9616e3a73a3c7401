// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.Support.KEEP;
import static holdfast.Support.NO_WAIT;
import static holdfast.Support.PATIENCE;
import static holdfast.Support.assertCode;
import static holdfast.Support.until;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.*;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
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

    static void giveUp(CompletableFuture<Grant> future) {
        if (!future.cancel(false)) future.join().close();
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
            giveUp(lazy.lockAsync("a"));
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
        List<Consumer<CompletableFuture<Grant>>> ends = List.of(
                future -> future.cancel(false),
                future -> future.complete(null),
                future -> future.completeExceptionally(new IOException()),
                future -> future.orTimeout(1, MILLISECONDS),
                future -> future.completeOnTimeout(null, 1, MILLISECONDS));
        Grant holder = store.lock("a");
        for (var end : ends) {
            CompletableFuture<Grant> future = store.lockAsync("a");
            future.thenAccept(grant -> runs.addAndGet(grant == null ? 0 : 1));
            end.accept(future);
            until(() -> future.isDone() && figure("waiting") == 0);
        }
        holder.close();
        assertNothingIsLeft("a");
        assertEquals(0, runs.get());
    }

    @Test
    void theEndOfAnotherStageLeavesTheWaitAlone() throws Throwable {
        List<Function<CompletableFuture<Grant>, CompletableFuture<?>>> sides = List.of(
                future -> future.copy().orTimeout(1, MILLISECONDS),
                future -> future.thenRun(() -> {}).completeOnTimeout(null, 1, MILLISECONDS),
                future -> future.applyToEither(
                        new CompletableFuture<Grant>().completeOnTimeout(null, 1, MILLISECONDS), grant -> grant));
        for (var side : sides) {
            Grant holder = store.lock("a");
            CompletableFuture<Grant> future = store.lockAsync("a");
            until(side.apply(future)::isDone);
            holder.close();
            assertTrue(await(future).isHeld());
            future.join().close();
        }
    }

    @Test
    void workThatHasTimedOutIsSkipped() throws Throwable {
        AtomicInteger runs = new AtomicInteger();
        Grant holder = store.lock("a");
        CompletableFuture<Grant> future = store.lockAsync("a");
        CompletableFuture<Void> closed = future.thenCompose(Grant::closeAsync);
        CompletableFuture<Integer> work =
                future.thenApply(_ -> runs.incrementAndGet()).orTimeout(1, MILLISECONDS);
        assertThrows(TimeoutException.class, () -> await(work));
        holder.close();
        await(closed);
        assertNothingIsLeft("a");
        assertEquals(0, runs.get());
    }

    @Test
    void pollingSeesTheGrantAfterATimeoutOfGet() throws Exception {
        List<Predicate<CompletableFuture<Grant>>> polls = List.of(
                CompletableFuture::isDone,
                future -> future.state() == Future.State.SUCCESS,
                future -> future.getNow(null) != null);
        for (var poll : polls) {
            Grant holder = store.lock("a");
            CompletableFuture<Grant> future = store.lockAsync("a");
            assertThrows(TimeoutException.class, () -> future.get(1, MILLISECONDS));
            holder.close();
            until(() -> poll.test(future));
            assertTrue(future.join().isHeld());
            future.join().close();
        }
    }

    @Test
    void aLockOutlastsItsUnreachableGrant() throws Throwable {
        WeakReference<?> future = lockForGood("a");
        until(() -> {
            System.gc();
            return future.refersTo(null);
        });
        assertCode("HF_BUSY", () -> store.lock("a", Option.waitAtMost(Duration.ofMillis(200))));
    }

    WeakReference<?> lockForGood(String name) throws Throwable {
        CompletableFuture<Grant> future = store.lockAsync(name);
        await(future);
        assertFalse(future.cancel(true));
        return new WeakReference<>(future);
    }

    @Test
    void aGrantThatCrossesACancellationIsReleased() throws Exception {
        for (int i = 0; i < 1000; i++) {
            CompletableFuture<Grant> future = store.lockAsync("a");
            LockSupport.parkNanos(i * 300L);
            giveUp(future);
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
