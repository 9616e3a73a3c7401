// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.util.concurrent.CompletableFuture;
import javax.sql.DataSource;

/** The open, guarded transaction that {@link Transactions} gives to your work. It is valid until the work returns. */
public abstract class Transaction {
    final Locks locks;

    Transaction(Locks locks) {
        this.locks = locks;
    }

    /**
     * Returns the connection of the transaction.
     *
     * @return a connection that the work must not commit, roll back or close
     */
    public abstract Connection connection();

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
        return locks.lost();
    }

    /**
     * Returns the period for which the work runs.
     *
     * @return a label such as "2026-03-29" for a call with {@link Option#every}, or else null
     */
    public String period() {
        return locks.period();
    }

    /** Call it after the commit. The release then travels while the connection is reset, which takes a round trip. */
    final void beginRelease() {
        locks.beginRelease();
    }

    /** Returns the rows that the transaction has locked. */
    abstract LockedRows rows(DataSource dataSource);

    /** Runs between the guard and the work. */
    abstract void prepare();

    /**
     * Sends what is left of the work, closes the scope, and commits. If this returns, the commit has succeeded. The
     * scope is null if the call has only transaction locks, or no guards.
     */
    abstract void commit(OwnedScope scope, byte[] stored);

    /** Tells whether the commit has succeeded, although something after it may have failed. */
    abstract boolean isCommitted();

    /** Ends the transaction after this error, unless it has ended. Its own failure is added to the error. */
    abstract void rollBack(Throwable reason);

    /** Ends a transaction whose work has not begun. It never fails, because nothing can be lost. */
    abstract void cancel();
}
