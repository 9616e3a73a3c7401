// SPDX-License-Identifier: MIT
package holdfast.internal.spring.sessions;

import holdfast.HoldfastException;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.values.Refresh;
import java.util.List;

/** The entities that a request had loaded before a call with retries. The rollback of one attempt detaches them. */
public final class EarlierEntities {
    private final boolean hadChanges = Sessions.haveChanges();
    /** Null before the first attempt. */
    private List<EntitySession.Earlier> sessions;

    public void beginAttempt(Refresh refresh, Reload reload) {
        if (hadChanges && !Sessions.haveChanges()) {
            String text =
                    "a rollback has discarded the changes that were made to entities before the call, so the work "
                            + "is not repeated; make those changes in the work, or save them in an earlier transaction";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }
        reload.afterLock();
        if (sessions == null) sessions = Sessions.watchEntities(refresh);
        else for (EntitySession.Earlier each : sessions) each.renew();
    }

    public void requireNoLostChange() {
        for (EntitySession.Earlier each : sessions) each.requireNoLostChange();
    }
}
