// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.base.Interrupts;
import holdfast.internal.locks.CountedAcquire;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.values.Options;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * A semaphore with the methods of Redisson's {@code RSemaphore}. Permits belong to the store that has acquired them, so
 * any of its threads may release them, through any object of the same name. They are renewed until then, and return by
 * themselves if the program dies. A release never creates a permit.
 *
 * <p>Each method throws a {@link HoldfastException} if the store fails, or with {@code HF_ECONFLICT} if another user of
 * the name has given another limit. To learn of a loss while you work, use {@link Store#semaphore} instead.
 */
public final class Permits {
    private final StoreClient store;
    private final String name;
    private final int limit;
    private final Map<String, Object> options;

    Permits(StoreClient store, String name, int limit, Map<String, Object> options) {
        if (options.containsKey("weight")) {
            throw HoldfastException.of("HF_EINVALID", "asSemaphore has no option weight; call acquire(permits)");
        }
        this.store = store;

        this.name = name;
        this.limit = limit;
        this.options = options;
    }

    /**
     * Waits for one permit.
     *
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public void acquire() throws InterruptedException {
        acquire(1);
    }

    /**
     * Waits for several permits, and takes them together.
     *
     * @param permits from 1 to the limit
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public void acquire(int permits) throws InterruptedException {
        take(permits, new HashMap<>(options));
    }

    /**
     * Takes one permit if one is free, also on an interrupted thread.
     *
     * @return false if none is free
     */
    public boolean tryAcquire() {
        return tryAcquire(1);
    }

    /**
     * Takes several permits if they are free, also on an interrupted thread.
     *
     * @param permits from 1 to the limit
     * @return false if too few are free
     */
    public boolean tryAcquire(int permits) {
        Interrupts.Wait<Boolean> attempt = () -> tryAcquire(permits, 0, TimeUnit.MILLISECONDS);
        return CountedAcquire.around(store, List.of(name), () -> Interrupts.outlast(attempt));
    }

    /**
     * Waits for one permit for a limited time.
     *
     * @param waitTime the longest wait. Zero or less tries once
     * @param unit the unit of that time
     * @return false if none has become free
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public boolean tryAcquire(long waitTime, TimeUnit unit) throws InterruptedException {
        return tryAcquire(1, waitTime, unit);
    }

    /**
     * Waits for several permits for a limited time, and takes them together.
     *
     * @param permits from 1 to the limit
     * @param waitTime the longest wait. Zero or less tries once
     * @param unit the unit of that time
     * @return false if too few have become free
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public boolean tryAcquire(int permits, long waitTime, TimeUnit unit) throws InterruptedException {
        Map<String, Object> request = new HashMap<>(options);
        Option.waitAtMost(Duration.ofNanos(unit.toNanos(waitTime))).addTo(request);
        try {
            take(permits, request);
            return true;
        } catch (HoldfastException.Busy e) {
            return false;
        }
    }

    /**
     * Like {@link #tryAcquire(int, Duration)}, for one permit.
     *
     * @param waitTime the longest wait. Zero or less tries once
     * @return false if none has become free
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public boolean tryAcquire(Duration waitTime) throws InterruptedException {
        return tryAcquire(1, waitTime);
    }

    /**
     * Waits for several permits for a limited time, and takes them together.
     *
     * @param permits from 1 to the limit
     * @param waitTime the longest wait. Zero or less tries once
     * @return false if too few have become free
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public boolean tryAcquire(int permits, Duration waitTime) throws InterruptedException {
        return tryAcquire(permits, Options.millis(waitTime), TimeUnit.MILLISECONDS);
    }

    private void take(int permits, Map<String, Object> request) throws InterruptedException {
        if (permits < 1) throw HoldfastException.of("HF_EINVALID", "a call needs at least 1 permit, not " + permits);
        request.put("limit", limit);
        request.put("weight", permits);
        store.heldPermits.add(name, permits, store.acquire("semaphore", List.of(name), request));
    }

    /** Like {@link #release(int)}, for one permit. */
    public void release() {
        release(1);
    }

    /**
     * Gives back the permits of one earlier call, also on an interrupted thread.
     *
     * @param permits as many as that call has acquired
     * @throws IllegalStateException if no call through this store holds that many
     * @throws HoldfastException.Lost if the permits were lost before, so that the limit may have been exceeded
     */
    public void release(int permits) {
        store.heldPermits.remove(name, permits).close();
    }

    /** {@return how many permits were free a moment ago, according to the store} */
    public int availablePermits() {
        long taken = store.holders(name).stream().mapToLong(Holder::weight).sum();
        return (int) Math.max(limit - taken, 0);
    }
}
