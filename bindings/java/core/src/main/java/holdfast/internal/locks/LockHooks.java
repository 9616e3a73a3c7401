// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import java.util.Collection;
import java.util.Map;
import java.util.function.BooleanSupplier;

/** Ties the exclusive locks of one store to the transactions of a framework. */
public interface LockHooks {
    /** Takes the lock, in place of {@link NamedLock#take}. */
    void lock(NamedLock lock, Map<String, Object> request) throws InterruptedException;

    /** Returns an error for the caller, who gets it after the unlock, or null. */
    RuntimeException beforeUnlock(NamedLock lock);

    /** Tells whether {@link #lock} has thrown this failure, which may be null, so that no unlock is due. */
    boolean hasRefused(RuntimeException failure);

    /**
     * Tells whether a wait for these names may be part of a deadlock that no server sees, as when a transaction of this
     * thread has written, locked a row or kept a lock.
     */
    boolean mayDeadlock(Collection<String> names);

    /**
     * Call it after a refused try. The result tells later whether the thread is still in the same transaction, which
     * may hold up others, and has written nothing since.
     */
    BooleanSupplier watchTries();

    /** Runs before the application gets a grant. */
    void afterGrant(GrantState grant);
}
