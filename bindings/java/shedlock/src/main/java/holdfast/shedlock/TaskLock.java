// SPDX-License-Identifier: MIT
package holdfast.shedlock;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.internal.base.Daemons;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.locks.GrantState;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import net.javacrumbs.shedlock.core.AbstractSimpleLock;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;

/**
 * The lock of one task, until its unlock or its extension. A timer releases it at lockAtMostFor, because the store's
 * lease may be longer: a lease has a least length, and an extension never shortens it.
 */
final class TaskLock extends AbstractSimpleLock {
    /** A shorter lease could run out on a busy machine before its grant arrives. */
    private static final Duration LEAST_LEASE = Duration.ofSeconds(2);

    private static final ScheduledThreadPoolExecutor TIMER = Daemons.executor("holdfast-shedlock");

    private final Grant grant;

    /** The store itself keeps the name taken until this time, even after a release. */
    private final Instant minHoldEnd;

    private final Future<?> expiry;

    private TaskLock(Grant grant, LockConfiguration configuration, Instant minHoldEnd) {
        super(configuration);
        this.grant = grant;
        this.minHoldEnd = minHoldEnd;
        expiry = releaseAt(configuration.getLockAtMostUntil());
    }

    static TaskLock of(Grant grant, LockConfiguration configuration) {
        GrantState state = Bridge.stateOf(grant);
        if (state != null) state.lease.muteLoss(); // the unlock warns of it
        return new TaskLock(grant, configuration, ClockProvider.now().plus(configuration.getLockAtLeastFor()));
    }

    static Duration leaseOf(LockConfiguration configuration) {
        Duration longest = configuration.getLockAtMostFor();
        return longest.compareTo(LEAST_LEASE) < 0 ? LEAST_LEASE : longest;
    }

    @Override
    protected void doUnlock() {
        expiry.cancel(false);
        if (!grant.isHeld()) warnOfLoss();
        Instant earliest = lockConfiguration.getLockAtLeastUntil();
        if (earliest.isAfter(minHoldEnd) && isFuture(earliest)) {
            releaseAt(earliest);
        } else {
            release();
        }
    }

    @Override
    protected Optional<SimpleLock> doExtend(LockConfiguration extended) {
        if (!tryExtend(extended)) {
            expiry.cancel(false);
            release();
            return Optional.empty();
        }
        return Optional.of(new TaskLock(grant, extended, minHoldEnd));
    }

    /** If the store fails, the exception leaves this lock as it was. */
    private boolean tryExtend(LockConfiguration extended) {
        try {
            grant.extend(leaseOf(extended));
        } catch (HoldfastException.Lost e) {
            return false;
        }
        expiry.cancel(false);
        return isFuture(lockConfiguration.getLockAtMostUntil()); // then the timer has not begun its release
    }

    private static boolean isFuture(Instant time) {
        return time.isAfter(ClockProvider.now());
    }

    /** ShedLock expects no exception from the unlock of a task that has outlasted its lock. */
    private void warnOfLoss() {
        String text = "the lock %s ended before its task, which may have overlapped with another run; "
                + "raise lockAtMostFor if the task took nearly that long";
        System.getLogger("holdfast").log(Level.WARNING, text.formatted(lockConfiguration.getName()));
    }

    private Future<?> releaseAt(Instant time) {
        Duration delay = Duration.between(ClockProvider.now(), time);
        return TIMER.schedule(this::release, delay.toNanos(), TimeUnit.NANOSECONDS);
    }

    private void release() {
        try {
            grant.close();
        } catch (HoldfastException.Lost e) {
            // The unlock warns of a loss, and the extension returns nothing.
        }
    }
}
