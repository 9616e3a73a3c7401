// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import java.sql.Connection;

/** The guard that an open transaction will send before its commit, if it writes under the lock. */
public interface PendingGuard {
    /** Runs before the same grant is guarded in another way on this connection, as by an inner transaction. */
    void beforeOtherGuard(Connection connection);

    /** Call it when the work under the lock has ended. Returns whether the guard is still due. */
    boolean dropUnlessWritten();
}
