// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.util.List;

/** A transaction that is open on this thread, and whose end Holdfast can observe. */
interface OpenTransaction {
    /** Returns the transaction of the framework or of {@link JdbcTransactions}, or null if there is none. */
    static OpenTransaction current() {
        OpenTransaction managed = Framework.CURRENT.transaction();
        return managed != null ? managed : JdbcTransaction.CURRENT.get();
    }

    /** Returns the connections that it commits. The list is empty if they are unknown. */
    List<Connection> connections();

    /** Describes the writes that an ORM has yet to send, for a comparison with a later list. */
    List<Object> unsentWrites();

    /** Makes the commit fail with this refusal. */
    void failCommit(RuntimeException refusal);
}
