// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.ThreadLock;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.locks.GrantState;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** The locks of one call without a guard. */
final class HeldLocks implements AutoCloseable {
    private final Deque<ThreadLock> locks = new ArrayDeque<>();
    final List<GrantState> grants = new ArrayList<>();

    /** Takes the grant of the call's job, or null. It is watched for a loss, but its owner releases it. */
    HeldLocks(Grant job) {
        if (job != null) grants.add(Bridge.stateOf(job));
    }

    void add(ThreadLock lock) {
        locks.push(lock);
        grants.add(Bridge.stateOf(lock.grant()));
    }

    CompletableFuture<Void> lost() {
        return GrantState.lossOf(grants);
    }

    /** Releases all locks, and throws {@link HoldfastException.Lost} if one of them was lost. */
    @Override
    public void close() {
        if (locks.isEmpty()) return;
        try {
            locks.pop().unlock();
        } finally {
            close();
        }
    }
}
