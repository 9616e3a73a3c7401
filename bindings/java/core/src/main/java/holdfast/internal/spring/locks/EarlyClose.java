// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.WriteWatch;
import holdfast.internal.spring.thread.SpringThread;

/**
 * Refuses a transaction of Spring that takes a {@code Grant}, writes, and closes the grant before the commit. A grant
 * belongs to no thread and is not re-entrant, so the transaction cannot guard and keep it like a {@code ThreadLock}.
 */
final class EarlyClose {
    private static final String PROBLEM =
            " closes a Grant before its transaction commits, which can lose updates; put @Locked "
                    + "with all its names on the @Transactional method, use SpringGuards.join, or if the lock protects "
                    + "no rows, give it lockOnly";

    private WriteWatch writes;

    /** Starts to watch the writes of the thread's transaction. */
    EarlyClose() {
        SpringThread.keepingRoutes(() -> writes = new WriteWatch());
    }

    /** It throws nothing, so that the close goes on. */
    void forbidCommitIfWritten(String place) {
        try {
            SpringThread.keepingRoutes(() -> {
                if (writes.hasWritten()) throw HoldfastException.of("HF_ETRANSACTION", place + PROBLEM);
            });
        } catch (RuntimeException e) {
            SpringThread.forbidCommit(e);
        }
    }
}
