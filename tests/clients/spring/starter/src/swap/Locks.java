// SPDX-License-Identifier: MIT
package swap;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import holdfast.ThreadLock;
import java.util.function.BooleanSupplier;
import java.util.function.LongConsumer;
import org.redisson.api.RLock;

/** The locks of one library. */
interface Locks {
    /** The argument of lock is the lease in milliseconds, or -1. */
    record Handle(LongConsumer lock, BooleanSupplier isHeld, Runnable unlock) {
        static Handle of(RLock lock) {
            return new Handle(
                    lease -> lock.lock(lease, MILLISECONDS),
                    () -> lock.isLocked() && lock.isHeldByCurrentThread(),
                    lock::unlock);
        }

        static Handle of(ThreadLock lock) {
            return new Handle(
                    lease -> lock.lock(lease, MILLISECONDS),
                    () -> lock.isLocked() && lock.isHeldByCurrentThread(),
                    lock::unlock);
        }
    }

    Handle get(String name);
}
