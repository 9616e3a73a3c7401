// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.internal.base.Libraries;
import holdfast.internal.jdbc.WriteWatch;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.List;

/** Tells whether a thread stays in one transaction without sending a write. No driver counts its reads. */
final class Standstill {
    private final JoinedLocks transaction = currentTransaction();
    private final List<Long> writes = countWrites();

    boolean continues() {
        return currentTransaction() == transaction && countWrites().equals(writes);
    }

    /** It is null while the transaction is suspended. */
    private static JoinedLocks currentTransaction() {
        return SpringThread.canObserveEnd() ? JoinedLocks.current() : null;
    }

    /** A question would make a lazy router choose its database. */
    private static List<Long> countWrites() {
        boolean canAsk = SpringThread.canWrite() && Libraries.HAS_SPRING_JDBC && !SpringConnections.routesLazily();
        List<Connection> connections = canAsk ? SpringThread.connections() : List.of();
        return connections.stream().map(WriteWatch::count).toList();
    }
}
