// SPDX-License-Identifier: MIT
package holdfast.internal.metrics;

import holdfast.internal.agent.AgentWatch;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.Histogram;
import holdfast.internal.counts.PrefixTable;
import holdfast.internal.counts.Tally;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.DoubleSupplier;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.LongStream;

/** The names and texts of the metrics, which all languages share. docs/reference/metrics.md lists them. */
public final class Families {
    private static final String PREFIX = "holdfast_client_";

    public static final List<Times> HISTOGRAMS = List.of(
            new Times(PREFIX + "wait_seconds", "Time from the call of an acquire to its grant.", each -> each.waits),
            new Times(PREFIX + "hold_seconds", "Time from a grant to its release.", each -> each.holds));

    /** The gauges and counters that exist now. */
    public final List<Series> series = new ArrayList<>();

    private final Tally tally;
    private final Collection<AgentWatch> agents;

    /** One series of a gauge or a counter. Its value is that of the moment, or the agents' last answer. */
    public record Series(
            String name, String help, boolean isCounter, Map<String, String> labels, DoubleSupplier value) {}

    public record Times(String name, String help, Function<Tally, Histogram> histogram) {}

    public Families(Tally tally, Collection<AgentWatch> agents) {
        this.tally = tally;
        this.agents = agents;
        addLocks();
        addTransactions();
        addAgents();
        addPrefixes();
    }

    private void addLocks() {
        gauge("held", "Grants held now.").add(Figure.HELD);
        gauge("waiting", "Acquires in progress.").add(Figure.WAITING);
        counter("acquires", "Finished acquires.")
                .add("outcome", "acquired", Figure.ACQUIRED)
                .add("outcome", "reentered", Figure.REENTERED)
                .add("outcome", "busy", Figure.BUSY)
                .add("outcome", "cancelled", Figure.CANCELLED)
                .add("outcome", "failed", Figure.FAILED);
        counter("released", "Grants released.").add(Figure.RELEASED);
        counter("lost", "Grants lost before their release.").add(Figure.LOST);
    }

    private void addTransactions() {
        counter("transactions", "Transactions by outcome.")
                .add("outcome", "committed", Figure.TX_COMMITTED)
                .add("outcome", "repeated", Figure.TX_REPEATED)
                .add("outcome", "stale", Figure.TX_STALE)
                .add("outcome", "busy", Figure.TX_BUSY)
                .add("outcome", "retried", Figure.TX_RETRIED)
                .add("outcome", "unknown", Figure.TX_UNKNOWN)
                .add("outcome", "failed", Figure.TX_FAILED);
        counter("take_overs", "Silent holders whose transaction this program has ended.")
                .add(Figure.TAKE_OVERS);
    }

    private void addAgents() {
        counter("agent_restarts", "Agents started in place of one that had died.")
                .add(Figure.AGENT_RESTARTS);
        gauge("agents_down", "Agents that have died and are not replaced yet, or do not answer.")
                .add(() -> agents.stream().filter(AgentWatch::isDown).count());
        gauge("unanswered_acquires", "Acquires in progress whose last request got no reply.")
                .add(() -> ofAgents("unanswered").sum());
        gauge("unconfirmed_acquires", "Acquires in progress that wait for replicas.")
                .add(() -> ofAgents("unconfirmed").sum());
        gauge("undelivered_releases", "Releases that have not reached the store yet.")
                .add(() -> ofAgents("undelivered").sum());
        gauge("linger_seconds", "Time for which a minimum hold still needs this client.")
                .add(() -> ofAgents("linger").max().orElse(0) / 1e3);
        counter("renewed", "Leases renewed.").add(Figure.RENEWED);
        counter("requests", "Requests to the store. One renewal request covers many leases.")
                .add("operation", "attempt", Figure.ATTEMPTS)
                .add("operation", "release", Figure.RELEASES)
                .add("operation", "renew", Figure.RENEWALS);
        counter("unrecorded", "Runs and successes of jobs that could not be recorded.")
                .add(Figure.UNRECORDED);
        counter("notifications", "Notifications received from the store.").add(Figure.NOTIFICATIONS);
        counter("request_errors", "Requests to the store that failed.").add(Figure.ERRORS);
    }

    private LongStream ofAgents(String gauge) {
        return agents.stream().mapToLong(agent -> agent.gauge(gauge));
    }

    private void addPrefixes() {
        Adder waiting = gauge("prefix_waiting", "Callers that wait now, by the first part of the name.");
        Adder waits = counter("prefix_waits", "Finished waits, with any outcome.");
        Adder seconds = counter("prefix_wait_seconds", "Time spent in finished waits.");
        List<String> prefixes = PrefixTable.labels();
        IntStream.range(0, prefixes.size()).filter(this::showsPrefix).forEach(index -> {
            Map<String, String> labels = Map.of("prefix", prefixes.get(index));
            waiting.add(labels, () -> tally.prefixWaiting.get(index));
            waits.add(labels, () -> tally.prefixWaits.get(index));
            seconds.add(labels, () -> tally.prefixMicros.get(index) / 1e6);
        });
    }

    /** A store leaves out the prefixes that only other stores have used. */
    private boolean showsPrefix(int index) {
        if (tally == Tally.PROCESS || index == PrefixTable.OTHER) return true;
        return tally.prefixWaiting.get(index) > 0 || tally.prefixWaits.get(index) > 0;
    }

    private Adder gauge(String name, String help) {
        return new Adder(this, PREFIX + name, help, false);
    }

    private Adder counter(String name, String help) {
        return new Adder(this, PREFIX + name, help, true);
    }

    /** Adds the series of one family. */
    private record Adder(Families all, String name, String help, boolean isCounter) {
        void add(Figure figure) {
            add(() -> all.tally.get(figure));
        }

        void add(DoubleSupplier value) {
            add(Map.of(), value);
        }

        Adder add(String label, String text, Figure figure) {
            add(Map.of(label, text), () -> all.tally.get(figure));
            return this;
        }

        void add(Map<String, String> labels, DoubleSupplier value) {
            all.series.add(new Series(name, help, isCounter, labels, value));
        }
    }
}
