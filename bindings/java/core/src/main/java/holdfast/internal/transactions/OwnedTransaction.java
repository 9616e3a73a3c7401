// SPDX-License-Identifier: MIT
package holdfast.internal.transactions;

import holdfast.internal.guards.LockedRows;
import holdfast.internal.guards.OwnedScope;
import holdfast.internal.jdbc.Reload;
import java.sql.Connection;
import javax.sql.DataSource;

/** A transaction that Holdfast begins and commits. The work sees it as a {@code Transaction}. */
public abstract class OwnedTransaction {
    public final Locks locks;

    protected OwnedTransaction(Locks locks) {
        this.locks = locks;
    }

    public abstract Connection connection();

    /** Call it after the commit. The release then travels while the connection is reset, which takes a round trip. */
    public final void beginRelease() {
        locks.beginRelease();
    }

    /** Returns the rows that the transaction has locked. */
    public abstract LockedRows rows(DataSource dataSource);

    /** Runs between the guard and the work. */
    public abstract void prepare(Reload reload);

    /**
     * Sends what is left of the work, closes the scope, and commits. If this returns, the commit has succeeded. The
     * scope is null if the call has only transaction locks, or no guards.
     */
    public abstract void commit(OwnedScope scope, byte[] stored);

    /** Tells whether the commit has succeeded, although something after it may have failed. */
    public abstract boolean isCommitted();

    /** Ends the transaction after this error, unless it has ended. Its own failure is added to the error. */
    public abstract void rollBack(Throwable reason);

    /** Ends a transaction whose work has not begun. It never fails, because nothing can be lost. */
    public abstract void cancel();
}
