// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.transactions.OwnedTransaction;
import java.sql.Connection;
import java.util.concurrent.CompletableFuture;

/** The open, guarded transaction that {@link Transactions} gives to your work. It is valid until the work returns. */
public class Transaction {
    private final OwnedTransaction owned;

    Transaction(OwnedTransaction owned) {
        this.owned = owned;
    }

    /**
     * Returns the connection of the transaction.
     *
     * @return a connection that the work must not commit, roll back or close
     */
    public Connection connection() {
        return owned.connection();
    }

    /**
     * Returns a future that completes, on a thread of its own, when a lock of this call is lost. A loss does not end
     * the transaction, because the guard keeps the holders apart. But the next holder must wait until this transaction
     * ends, so long work should give up.
     *
     * <p>Work that returns after this future has completed may have stopped early. So it is rolled back, and the call
     * fails with {@link HoldfastException.Retry}. Work that never calls this method can commit after a loss.
     *
     * @return a future that never completes if no lock is lost
     */
    public CompletableFuture<Void> lost() {
        return owned.locks.lost();
    }

    /**
     * Returns the period for which the work runs.
     *
     * @return a label such as "2026-03-29" for a call with {@link Option#every}, or else null
     */
    public String period() {
        return owned.locks.period();
    }
}
