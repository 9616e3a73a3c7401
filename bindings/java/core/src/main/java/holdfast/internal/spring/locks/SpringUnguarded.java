// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.Refusals;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.locks.GrantState;
import holdfast.internal.spring.sessions.Sessions;

/** The checks that are left for a transaction that keeps a lock until its commit, but may send no guard. */
public final class SpringUnguarded {
    private SpringUnguarded() {}

    public static void requireHeld(GrantState grant) {
        if (grant.isHeld()) return;
        String text = "rolled back, because the lock " + grant.names + " was lost, and the transaction has no guard; "
                + "repeat the call, and lock without a lease" + SpringLocks.OR_LOCK_ONLY;
        throw Refusals.countAs(grant.tally(), Figure.TX_STALE, HoldfastException.of("HF_LOST", text));
    }

    /** Only a guard could tell whether an earlier holder has committed since the snapshot. */
    static void requireNoSnapshot(GrantState grant) {
        if (!(Sessions.mayHaveRead() && OldSnapshot.isPossible()) && !OldSnapshot.existsOnMysql()) return;
        String text = "this transaction has used the database before the lock " + grant.names
                + ", so its snapshot could hide an earlier holder's commit; ";
        throw HoldfastException.of("HF_RETRY", text + SqlErrors.LOCK_FIRST);
    }
}
