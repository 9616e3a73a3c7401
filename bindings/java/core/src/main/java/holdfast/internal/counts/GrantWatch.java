// SPDX-License-Identifier: MIT
package holdfast.internal.counts;

import holdfast.internal.base.EventLog;
import holdfast.internal.values.Names;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;

/** Counts the end of a grant that the application has got, and logs a loss that the application has not asked for. */
public final class GrantWatch {
    public final Tenure tenure;

    private final List<String> names;
    /** The names whose holders the grant's store is removing now. */
    private final Collection<String> breaking;

    private final AtomicBoolean isKnown = new AtomicBoolean();

    public GrantWatch(Tenure tenure, List<String> names, Collection<String> breaking) {
        this.tenure = tenure;
        this.names = names;
        this.breaking = breaking;
    }

    /** It may be repeated. */
    public void lose(boolean isMuted) {
        String advice = "look for a pause of this program, a dead agent, an outage of the store, or a break";
        report(isMuted, " was lost, so another holder may have it; " + advice);
    }

    /** Like {@link #lose}, for the end of a fixed lease or of maxHold, which a program may reach on purpose. */
    public void expire(boolean isMuted) {
        String advice = "lock without a lease, or give lockOnly to a lock that is meant to run out";
        report(isMuted, " has outlasted its lease without an unlock, so another holder may have it; " + advice);
    }

    private void report(boolean isMuted, String event) {
        tenure.lose();
        if (isKnown.getAndSet(true) || isMuted || !Collections.disjoint(names, breaking)) return;
        EventLog.LOSSES.writeLater(() -> "the lock " + Names.show(names) + event);
    }
}
