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

    /** It may be repeated. A program may reach its limit, which is a fixed lease or maxHold, on purpose. */
    public void lose(boolean isMuted, boolean isAtLimit) {
        tenure.lose();
        if (isKnown.getAndSet(true) || isMuted || isAtLimit || !Collections.disjoint(names, breaking)) return;
        String advice = "look for a pause of this program, a dead agent, an outage of the store, or a break";
        EventLog.LOSSES.writeLater(
                () -> "the lock " + Names.show(names) + " was lost, so another holder may have it; " + advice);
    }
}
