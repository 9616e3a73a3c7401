// SPDX-License-Identifier: MIT
package holdfast.internal.agent;

import holdfast.internal.base.EventLog;
import holdfast.internal.base.Interrupts;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.Tally;
import holdfast.internal.values.Names;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;

/** Follows the agents of one store for the metrics and the log. It never starts one. */
public final class AgentWatch {
    /** Those of the open stores that have connected. The reader's thread adds to it, so it has no lock. */
    public static final Collection<AgentWatch> OF_PROCESS = new ConcurrentLinkedQueue<>();

    private static final Set<String> OUTAGES = Set.of("HF_EUNREACHABLE", "HF_ENOQUORUM");

    final Tally tally;
    /** The last agent that has connected, or null. */
    private volatile Agent agent;

    private volatile boolean isClosed;

    AgentWatch(Tally tally) {
        this.tally = tally;
    }

    /** Asks all running agents for their figures at once, and waits at most a second. */
    public static void refresh(Collection<AgentWatch> watches) {
        List<Agent.Probe> probes = watches.stream()
                .filter(AgentWatch::isRunning)
                .map(watch -> watch.agent.probe())
                .toList();
        for (Agent.Probe probe : probes) Interrupts.awaitUntil(probe.answered(), probe.deadline());
    }

    /** Takes an agent's reply to hello, before any caller sees it. */
    void greeted(Agent started, Reply greeting) {
        if (OUTAGES.stream().anyMatch(greeting::is)) tally.count(Figure.ERRORS);
        if (!greeting.is("HF_OK")) return;
        String subject = "the agent of " + Names.escape(greeting.text("url"));
        if (agent == null) enlist();
        else noteReturn(subject);
        agent = started;
        started.onDeath(how -> EventLog.DEATHS.writeLater(() -> subject + " has died (" + how.get()
                + "); its locks end with their leases, and the next call starts a new agent"));
    }

    private void enlist() {
        OF_PROCESS.add(this);
        if (isClosed) OF_PROCESS.remove(this);
    }

    private void noteReturn(String subject) {
        tally.count(Figure.AGENT_RESTARTS);
        EventLog.RETURNS.writeLater(() -> subject + " is back");
    }

    void close() {
        isClosed = true;
        OF_PROCESS.remove(this);
    }

    private boolean isRunning() {
        return agent != null && !agent.hasEnded();
    }

    public boolean isDown() {
        return !isClosed && agent != null && (agent.hasEnded() || agent.isSilent());
    }

    public long gauge(String name) {
        return isRunning() ? agent.stats.gauge(name) : 0;
    }
}
