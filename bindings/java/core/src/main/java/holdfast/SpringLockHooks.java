// SPDX-License-Identifier: MIT
package holdfast;

import java.util.Map;

/** Passes a store's calls on to {@link SpringLocks}, whose methods would otherwise have to be public. */
record SpringLockHooks(SpringLocks locks) implements Framework.LockHooks {
    /** Returns null unless the store's locks follow Spring's transactions. */
    static SpringLocks of(Store store) {
        return store.hooks instanceof SpringLockHooks hooks ? hooks.locks : null;
    }

    @Override
    public void lock(ThreadLock lock, Map<String, Object> request) throws InterruptedException {
        locks.lock(lock, request);
    }

    @Override
    public RuntimeException beforeUnlock(ThreadLock lock) {
        return locks.beforeUnlock(lock);
    }

    @Override
    public boolean hasRefused(RuntimeException failure) {
        return locks.hasRefused(failure);
    }

    @Override
    public void afterGrant(Grant grant) {
        locks.afterGrant(grant);
    }
}
