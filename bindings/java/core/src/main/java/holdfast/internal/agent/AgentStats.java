// SPDX-License-Identifier: MIT
package holdfast.internal.agent;

import holdfast.internal.counts.Figure;
import holdfast.internal.counts.Tally;
import java.util.Map;

/** One agent's answers to "stats". The tally gets what its counters have gained, so they outlive the agent. */
final class AgentStats {
    private static final Map<String, Figure> COUNTERS = Map.of(
            "renewed", Figure.RENEWED,
            "attempts", Figure.ATTEMPTS,
            "releases", Figure.RELEASES,
            "renewals", Figure.RENEWALS,
            "errors", Figure.ERRORS,
            "notifications", Figure.NOTIFICATIONS,
            "unrecorded", Figure.UNRECORDED);

    private final Tally tally;
    private volatile Reply last = new Reply(Map.of());

    AgentStats(Tally tally) {
        this.tally = tally;
    }

    /** Only the reader's thread brings successful replies. */
    void accept(Reply reply) {
        if (!reply.is("HF_OK")) return;
        COUNTERS.forEach((name, figure) -> tally.add(figure, Math.max(reply.number(name) - last.number(name), 0)));
        last = reply;
    }

    long gauge(String name) {
        return last.number(name);
    }
}
