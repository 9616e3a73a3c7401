// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.HoldfastException;
import holdfast.internal.base.Moment;
import holdfast.internal.values.Options;
import java.util.List;
import java.util.Map;

/** The inside of a {@code ThreadLock}: the steps with which the calling thread enters and leaves one name. */
public record NamedLock(StoreClient store, String name, Mode mode) {
    public GrantState grant() {
        return hold().grant;
    }

    /** Returns the hold to which the next unlock belongs. */
    public Hold hold() {
        return store.holds().require(name, mode);
    }

    public void enter(Map<String, Object> request) throws InterruptedException {
        LockHooks hooks = store.hooks;
        store.holds().failure = null;
        store.holds().forgetTries();
        try {
            if (hooks == null || mode == Mode.READ) take(request);
            else hooks.lock(this, request);
        } catch (RuntimeException e) {
            store.holds().failure = e;
            throw e;
        }
    }

    /** Like {@link #enter}, but it returns false for a busy name, unless {@link RefusedTries} ends the loop. */
    public boolean tryEnter(Map<String, Object> request) throws InterruptedException {
        Holds holds = store.holds();
        RefusedTries earlier = holds.tries;
        Moment began = Moment.now();
        try {
            enter(request);
            return true;
        } catch (HoldfastException.Busy e) {
            LockHooks hooks = Options.isLockOnly(request) ? null : store.hooks;
            if (hooks != null) holds.tries = RefusedTries.add(earlier, name, began, hooks);
            holds.failure = null;
            return false;
        }
    }

    public void take(Map<String, Object> request) throws InterruptedException {
        if (Thread.interrupted()) throw new InterruptedException();
        Holds holds = store.holds();
        Hold.Level level = Hold.Level.of(mode, request);
        Hold hold = holds.latest(name, mode);
        boolean hasReentered = hold != null && hold.reenter(level);
        if (hasReentered || (store.hooks != null && holds.borrow(name, level))) {
            CountedAcquire.countReentry(store);
            return;
        }
        GrantState grant = store.acquire(mode.op, List.of(name), request);
        holds.add(name, level, grant);
    }

    public void unlock() {
        LockHooks hooks = store.hooks;
        RuntimeException failure = store.holds().failure;
        store.holds().forgetTries();
        try {
            Hold hold = hold();
            RuntimeException refusal = hooks != null && isTied() ? hooks.beforeUnlock(this) : null;
            leave();
            hold.renewIfOnlyKept();
            if (refusal != null) throw refusal;
        } catch (IllegalMonitorStateException e) {
            if (hooks == null || !hooks.hasRefused(failure)) throw withCause(e, failure);
        } catch (HoldfastException.Lost e) {
            throw withCause(e, failure);
        }
    }

    /** Undoes one {@link #take}. */
    public void leave() {
        store.holds().leave(name, mode);
    }

    /** In a finally block, the error of an unlock replaces the failure that has led to it. */
    private static RuntimeException withCause(RuntimeException error, RuntimeException failure) {
        if (failure != null) error.initCause(failure);
        return error;
    }

    /** Tells whether the level of the next unlock concerns transactions. */
    private boolean isTied() {
        return mode != Mode.READ && !hold().latest(mode).isLockOnly();
    }

    /** Tells whether the thread has only one level that concerns transactions, and no transaction keeps the lock. */
    public boolean isLastLevel() {
        Hold hold = hold();
        return hold.countTied() == 1 && !hold.isKept();
    }

    /** Keeps the name taken beyond the last unlock. Returns the action that ends this, or null if it was kept. */
    public Runnable keep() {
        Holds holds = store.holds();
        Hold hold = holds.require(name, mode);
        if (hold.isKept()) return null;
        hold.keep();
        store.keptNames.put(name, hold);
        return () -> {
            store.keptNames.remove(name, hold);
            holds.stopKeeping(name, mode, hold);
        };
    }

    /** Notes that the thread has found the name free, so that it knows of any loss, and may never unlock. */
    public void noteFree() {
        if (holdCount() > 0) hold().leaveBehind();
    }

    public int holdCount() {
        Hold hold = store.holds().latest(name, mode);
        if (hold == null) return 0;
        if (hold.grant.isHeld()) return hold.count(mode);
        hold.abandon();
        return 0;
    }
}
