// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.Support.KEEP;
import static holdfast.Support.NO_WAIT;
import static holdfast.Support.PATIENCE;
import static holdfast.Support.assertCode;
import static holdfast.Support.inOtherThread;
import static holdfast.Support.isFree;
import static holdfast.Support.until;
import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.MINUTES;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.internal.agent.Lease;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.locks.HeldPermits;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class ThreadLockTest {
    static final Option SHORT_LEASE = Option.lease(Duration.ofSeconds(2));

    @AutoClose
    final Store store = Support.open();

    final String name = UUID.randomUUID().toString();
    final ThreadLock lock = store.asLock(name);
    final ThreadLock read = store.asReadWriteLock(name).readLock();
    final ThreadLock write = store.asReadWriteLock(name).writeLock();

    @Test
    void eachLockCountsItsOwnThreadsHolds() throws Exception {
        for (ThreadLock each : List.of(lock, read, write)) {
            assertFalse(each.isLocked());
            assertEquals(-2, each.remainTimeToLive());
            each.lock();
            assertTrue(each.tryLock(0, 1, HOURS));
            assertEquals(2, each.getHoldCount());
            assertTrue(inOtherThread(each::isLocked));
            assertFalse(inOtherThread(each::isHeldByCurrentThread));
            inOtherThread(() -> assertThrows(IllegalMonitorStateException.class, each::unlock));
            each.unlock();
            assertTrue(each.isHeldByCurrentThread());
            each.unlock();
            assertEquals(0, each.getHoldCount());
        }
    }

    @Test
    void anInterruptedThreadCanAskAndUnlock() {
        Thread.currentThread().interrupt();
        lock.lock(1, HOURS);
        assertTrue(lock.isHeldByCurrentThread());
        assertTrue(lock.isLocked());
        lock.unlock();
        assertFalse(lock.isLocked());
        assertThrows(InterruptedException.class, () -> lock.tryLock(1, 1, SECONDS));
    }

    @Test
    void aLeaseThatHasRunOutIsReportedAndPoisonsNothing() {
        lock.lock(2, SECONDS);
        lock.grant().lost().join();
        lock.lock();
        assertEquals(1, lock.getHoldCount());
        lock.unlock();
        assertFalse(lock.isLocked());
        assertThrows(HoldfastException.Lost.class, lock::unlock);
        assertThrows(IllegalMonitorStateException.class, lock::unlock);
    }

    /** The margin is a tenth of the lease. A machine that is too busy to unlock within it proves nothing. */
    @Test
    void anUnlockInsideTheLeaseSucceedsUnlessTheWorkWasTold() throws Exception {
        ThreadLock told = store.asLock(name + "-told");
        told.lock(8, SECONDS);
        lock.lock(8, SECONDS);
        Lease lease = Bridge.stateOf(lock.grant()).lease;
        lease.lost.join();
        until(() -> !told.grant().isHeld());
        try {
            lock.unlock();
        } catch (HoldfastException.Lost e) {
            assertTrue(lease.endsWithin(100), "it has reported a loss inside the lease");
        }
        assertThrows(HoldfastException.Lost.class, told::unlock);
    }

    @Test
    void aReentryReportsALossOnce() {
        store.asLock(name, SHORT_LEASE).lock();
        lock.grant().lost().join();
        assertThrows(HoldfastException.Lost.class, lock::lock);
        assertTrue(lock.tryLock());
    }

    @Test
    void aThreadThatHasAskedNeedsNoUnlock() {
        lock.lock();
        assertEquals(1, store.forceUnlock(name));
        assertFalse(lock.isHeldByCurrentThread());
        assertTrue(lock.tryLock());
        assertTrue(lock.forceUnlock());
        assertFalse(lock.forceUnlock());
        assertTrue(lock.tryLock());
    }

    @Test
    void aReentryGetsALongerLeaseButNoShorterOne() throws Exception {
        store.asLock(name, Option.lease(Duration.ofSeconds(20))).lock();
        store.asLock(name, Option.lease(Duration.ofMinutes(10))).lock();
        assertTrue(lock.remainTimeToLive() > MINUTES.toMillis(5));
        lock.lock(1, HOURS);
        lock.lock(1, SECONDS);
        assertTrue(lock.remainTimeToLive() > MINUTES.toMillis(55));
        lock.grant().extend(Duration.ofHours(2));
        assertTrue(lock.remainTimeToLive() > MINUTES.toMillis(115));
    }

    @Test
    void aReentryWithoutALeaseIsRenewed() throws Exception {
        lock.lock(10, SECONDS);
        lock.lock();
        until(() -> lock.remainTimeToLive() > SECONDS.toMillis(10));
    }

    @Test
    void aLeaseOutlastsItsThread() throws Exception {
        Thread owner = new Thread(() -> {
            lock.lock(1, HOURS);
            store.asLock(name + "-renewed", Option.maxHold(Duration.ofSeconds(10)))
                    .lock();
        });
        owner.start();
        owner.join();
        assertTrue(store.asLock(name + "-renewed").tryLock(60, SECONDS));
        assertFalse(lock.tryLock());
    }

    @Test
    void aWriterMayReadAndDowngrade() throws Exception {
        write.lock();
        assertFalse(read.isLocked());
        assertTrue(read.tryLock());
        assertTrue(read.isLocked());
        assertFalse(isFree(read));
        write.unlock();
        assertFalse(write.isLocked());
        assertFalse(write.isHeldByCurrentThread());
        assertEquals(List.of(), read.grant().stamps());
        assertTrue(isFree(read));
        assertFalse(isFree(write));
        read.unlock();
        assertTrue(isFree(write));
    }

    @Test
    void aWriterThatStopsReadingStaysTheWriter() throws Exception {
        write.lock();
        read.lock();
        read.unlock();
        assertThrows(IllegalMonitorStateException.class, read::unlock);
        assertFalse(isFree(read));
    }

    @Test
    void forceRemovesOnlyItsOwnSide() {
        read.lock();
        assertFalse(write.forceUnlock());
        assertTrue(read.forceUnlock());
        write.lock();
        assertFalse(read.forceUnlock());
        assertTrue(write.forceUnlock());
        assertFalse(write.isLocked());
    }

    @Test
    void aThreadNeverWaitsForItself() throws Exception {
        read.lock();
        assertFalse(write.tryLock(1, HOURS));
        assertCode("HF_WOULD_DEADLOCK", write::lock);
        read.unlock();
        lock.lock(1, HOURS);
        assertCode("HF_WOULD_DEADLOCK", () -> store.lockAll(List.of("other", name)));
        Option wait = Option.waitAtMost(Duration.ofDays(1));
        assertTrue(
                assertCode("HF_BUSY", () -> store.lock(name, wait)).getMessage().contains("wait for itself"));
        lock.unlock();
        assertCode(
                "HF_WOULD_DEADLOCK", () -> store.once(name, outer -> store.once(name, inner -> "inner", KEEP), KEEP));
        assertEquals("false", store.once(name, grant -> "" + lock.tryLock(1, HOURS), KEEP));
        store.lock(name, NO_WAIT).close();
    }

    @Test
    void aFairLockServesTheFirstWaiterFirst() throws Exception {
        ThreadLock fair = store.asFairLock(name);
        AtomicInteger turns = new AtomicInteger();
        Callable<Integer> turn = () -> {
            fair.lock();
            int mine = turns.incrementAndGet();
            fair.unlock();
            return mine;
        };
        fair.lock();
        FutureTask<Integer> first = Support.start(turn);
        until(() -> store.client
                        .agents
                        .greeted()
                        .call(Map.of("op", "holders", "names", List.of(name)))
                        .join()
                        .number("waiters")
                == 1);
        fair.unlock();
        assertEquals(2, turn.call());
        assertEquals(1, first.get());
    }

    @Test
    void readersAndWritersInACrowdSurviveInterrupts() throws Exception {
        AtomicInteger readers = new AtomicInteger();
        AtomicInteger writers = new AtomicInteger();
        AtomicInteger overlaps = new AtomicInteger();
        Callable<Void> turn = () -> {
            write.lockInterruptibly(1, HOURS);
            if (writers.incrementAndGet() > 1 || readers.get() > 0) overlaps.incrementAndGet();
            read.lock();
            readers.incrementAndGet();
            writers.decrementAndGet();
            write.unlock();
            if (writers.get() > 0) overlaps.incrementAndGet();
            readers.decrementAndGet();
            read.unlock();
            return null;
        };
        ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
        for (int i = 0; i < 200; i++) {
            Future<Void> call = threads.submit(turn);
            LockSupport.parkNanos(5000L * i);
            call.cancel(true);
        }
        for (Future<Void> call : threads.invokeAll(Collections.nCopies(100, turn))) call.get();
        assertTrue(write.tryLock(PATIENCE.toSeconds(), SECONDS));
        assertEquals(0, overlaps.get());
    }

    @Test
    void anyThreadReleasesPermitsButCreatesNone() throws Exception {
        Permits permits = store.asSemaphore(name, 3);
        permits.acquire(2);
        assertEquals(1, permits.availablePermits());
        assertFalse(permits.tryAcquire(2));
        assertEquals(true, inOtherThread(() -> permits.tryAcquire()));
        assertFalse(permits.tryAcquire(1, MILLISECONDS));
        store.asSemaphore(name, 3).release();
        assertThrows(IllegalStateException.class, permits::release);
        permits.release(2);
        assertEquals(3, permits.availablePermits());
        assertCode("HF_EINVALID", () -> permits.acquire(0));
        assertTrue(permits.tryAcquire(3, Duration.ofMinutes(2)));
        assertFalse(permits.tryAcquire(Duration.ofMillis(1)));
        permits.release(3);
    }

    @Test
    void expiredPermitsAreOnlyCounted() throws Exception {
        HeldPermits held = new HeldPermits();
        Grant expired = store.lock(name + "-brief", Option.lease(Duration.ofSeconds(1)));
        store.lock(name + "-brief", Option.waitAtMost(PATIENCE)).close();
        try (Grant live = store.lock(name)) {
            for (int i = 0; i < 2000; i++) held.add(name, 1, Bridge.stateOf(expired));
            held.add(name, 1, Bridge.stateOf(live));
            for (int i = 0; i < 3000; i++) held.add("order:" + i, 1, Bridge.stateOf(expired));
            assertThrows(IllegalStateException.class, () -> held.remove("order:0", 1));
            for (int i = 0; i < 2000; i++) assertThrows(HoldfastException.Lost.class, () -> held.remove(name, 1));
            assertEquals(Bridge.stateOf(live), held.remove(name, 1));
        }
    }

    @Test
    void theStoreListsItsHolders() throws Exception {
        Grant grant = store.lock(name, Option.note("a \"note\""));
        Holder holder = store.holders(name).get(0);
        assertEquals(Holder.Mode.EXCLUSIVE, holder.mode());
        assertEquals("a \"note\"", holder.note());
        assertEquals(grant.fence(), holder.fence());
        assertEquals(!store.url().startsWith("memory:") && !store.url().startsWith("sqlite:"), store.isShared());
    }
}
