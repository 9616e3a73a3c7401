// SPDX-License-Identifier: MIT
package holdfast.internal.jdbc;

import java.sql.Connection;
import java.util.List;

/** A transaction that is open on this thread, and whose end Holdfast can observe. */
public interface OpenTransaction {
    /** The transaction of {@code JdbcTransactions} whose work runs on this thread. */
    ThreadLocal<OpenTransaction> OF_JDBC = new ThreadLocal<>();

    /** Returns the transaction of the framework or of {@code JdbcTransactions}, or null if there is none. */
    static OpenTransaction current() {
        OpenTransaction managed = Framework.CURRENT.transaction();
        return managed != null ? managed : OF_JDBC.get();
    }

    /** Returns the connections that it commits. The list is empty if they are unknown. */
    List<Connection> connections();

    /** Describes the writes that an ORM has yet to send, for a comparison with a later list. */
    List<Object> unsentWrites();

    /** Makes the commit fail with this refusal. */
    void failCommit(RuntimeException refusal);
}
