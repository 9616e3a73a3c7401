// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.jdbc.Database;
import holdfast.internal.locks.GrantState;
import holdfast.internal.locks.Holds;
import holdfast.internal.locks.StoreClient;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/**
 * The waits for a further lock inside a transaction. Repeating the work is the last resort. So even a transaction with
 * a retry left waits, unless the lock's holder may be waiting for it: for one of its locks, or for its connection.
 *
 * <p>A waiter holds a <em>flag</em> in the store for each of its names, which says whether it can give way. If all in a
 * deadlock can, those give way that want a smaller name than one of their own. Each cycle has such a waiter.
 */
final class InnerWaits {
    private static final long FIRST_STEP = 25;
    private static final long STEP_MAX = 400;
    private static final long CONNECTION_PATIENCE = 250;
    /** A deadlock that no flag shows must end before the other side's default wait does. */
    private static final long WAIT_MAX = Database.WAIT - 2000;

    private static final String GIVES_WAY = "#holdfast-waiting-0";
    private static final String INSISTS = "#holdfast-waiting-1";
    private static final int CODE_POINTS_MAX = 240;

    private final StoreClient store;
    /** The threads that are beginning a transaction, and by when each should have its connection. */
    private final Map<Holds, Deadline> beginning = new ConcurrentHashMap<>();

    /** Takes the lock, or throws {@link HoldfastException.Busy} after so many milliseconds. */
    interface Step {
        GrantState take(long wait) throws InterruptedException;
    }

    InnerWaits(StoreClient store) {
        this.store = store;
    }

    void beforeConnect(Holds thread) {
        beginning.put(thread, Deadline.in(CONNECTION_PATIENCE));
    }

    void afterConnect(Holds thread) {
        beginning.remove(thread);
    }

    /** For a transaction with a retry left. Throws {@link HoldfastException.Busy} if it should start over. */
    GrantState takeOrGiveWay(String name, long wait, boolean isFair, Step step) throws InterruptedException {
        try {
            return step.take(0);
        } catch (HoldfastException.Busy e) {
            if (OldSnapshot.isPossible()) throw e; // the guard would refuse it after the holder's commit
        }
        long limit = Math.min(wait, WAIT_MAX);
        // Each new step would go to the end of a fair lock's queue.
        if (isFair) return withFlags(INSISTS, limit, all -> step.take(hasFlag(name, INSISTS) ? 0 : all));
        return withFlags(GIVES_WAY, limit, all -> takeInSteps(name, all, step));
    }

    /** For a transaction without a retry. */
    GrantState take(long wait, Step step) throws InterruptedException {
        if (wait == 0 || ownNames().findAny().isEmpty()) return step.take(wait);
        try {
            return step.take(0);
        } catch (HoldfastException.Busy e) {
            return withFlags(INSISTS, wait, step);
        }
    }

    private GrantState withFlags(String kind, long wait, Step step) throws InterruptedException {
        GrantState flags = raise(ownNames().map(name -> flagOf(name, kind)).toList());
        try {
            return step.take(wait);
        } finally {
            if (flags != null) flags.end(null);
        }
    }

    /** Returns null if the store refuses, as when a dead holder still has a flag. The wait has its limit anyway. */
    private GrantState raise(List<String> flags) throws InterruptedException {
        try {
            return flags.isEmpty() ? null : store.tryUncounted("mutex", flags);
        } catch (HoldfastException e) {
            return null;
        }
    }

    private GrantState takeInSteps(String name, long limit, Step step) throws InterruptedException {
        long left = limit;
        for (long wait = FIRST_STEP; ; wait = Math.min(2 * wait, STEP_MAX)) {
            try {
                return step.take(Math.min(wait, left));
            } catch (HoldfastException.Busy e) {
                left -= wait;
                if (left <= 0 || mustGiveWay(name)) throw e;
            }
        }
    }

    private boolean mustGiveWay(String name) {
        if (lacksConnection(name) || hasFlag(name, INSISTS)) return true;
        return ownNames().anyMatch(own -> own.compareTo(name) > 0) && hasFlag(name, GIVES_WAY);
    }

    private Stream<String> ownNames() {
        return store.holds()
                .grants()
                .filter(grant -> grant.hasOpenGuard || grant.pendingGuard != null)
                .flatMap(grant -> grant.names.stream());
    }

    private boolean hasFlag(String name, String kind) {
        return !store.holders(flagOf(name, kind)).isEmpty();
    }

    boolean lacksConnection(String name) {
        return beginning.entrySet().stream()
                .anyMatch(thread ->
                        thread.getValue().left() <= 0 && thread.getKey().hasTaken(name));
    }

    private static String flagOf(String name, String kind) {
        int[] start = name.codePoints().limit(CODE_POINTS_MAX).toArray();
        return new String(start, 0, start.length) + kind;
    }
}
