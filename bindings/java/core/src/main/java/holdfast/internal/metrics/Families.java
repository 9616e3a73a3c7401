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

/** Gives each metric its figures. docs/reference/metrics.md lists them. */
public final class Families {
    private static final String PREFIX = "holdfast_client_";

    public static final List<Times> HISTOGRAMS = List.of(
            new Times(MetricTable.WAIT_SECONDS, each -> each.waits),
            new Times(MetricTable.HOLD_SECONDS, each -> each.holds));

    /** The gauges and counters that exist now. */
    public final List<Series> series = new ArrayList<>();

    private final Tally tally;
    private final Collection<AgentWatch> agents;

    /** One series of a gauge or a counter. Its value is that of the moment, or the agents' last answer. */
    public record Series(
            String name, String help, boolean isCounter, Map<String, String> labels, DoubleSupplier value) {}

    public record Times(String name, String help, Function<Tally, Histogram> histogram) {
        Times(MetricTable metric, Function<Tally, Histogram> histogram) {
            this(PREFIX + metric.name(), metric.help(), histogram);
        }
    }

    public Families(Tally tally, Collection<AgentWatch> agents) {
        this.tally = tally;
        this.agents = agents;
        addLocks();
        addTransactions();
        addAgents();
        addPrefixes();
    }

    private void addLocks() {
        add(MetricTable.HELD, Figure.HELD);
        add(MetricTable.WAITING, Figure.WAITING);
        add(MetricTable.ACQUIRES, Figure.ACQUIRED, Figure.REENTERED, Figure.BUSY, Figure.CANCELLED, Figure.FAILED);
        add(MetricTable.RELEASED, Figure.RELEASED);
        add(MetricTable.LOST, Figure.LOST);
    }

    private void addTransactions() {
        add(
                MetricTable.TRANSACTIONS,
                Figure.TX_COMMITTED,
                Figure.TX_REPEATED,
                Figure.TX_STALE,
                Figure.TX_BUSY,
                Figure.TX_RETRIED,
                Figure.TX_UNKNOWN,
                Figure.TX_FAILED);
        add(MetricTable.TAKE_OVERS, Figure.TAKE_OVERS);
    }

    private void addAgents() {
        add(MetricTable.AGENT_RESTARTS, Figure.AGENT_RESTARTS);
        add(
                MetricTable.AGENTS_DOWN,
                "",
                () -> agents.stream().filter(AgentWatch::isDown).count());
        add(MetricTable.UNANSWERED_ACQUIRES, "", () -> ofAgents("unanswered").sum());
        add(MetricTable.UNCONFIRMED_ACQUIRES, "", () -> ofAgents("unconfirmed").sum());
        add(MetricTable.UNDELIVERED_RELEASES, "", () -> ofAgents("undelivered").sum());
        add(MetricTable.LINGER_SECONDS, "", () -> ofAgents("linger").max().orElse(0) / 1e3);
        add(MetricTable.RENEWED, Figure.RENEWED);
        add(MetricTable.REQUESTS, Figure.ATTEMPTS, Figure.RELEASES, Figure.RENEWALS);
        add(MetricTable.UNRECORDED, Figure.UNRECORDED);
        add(MetricTable.NOTIFICATIONS, Figure.NOTIFICATIONS);
        add(MetricTable.REQUEST_ERRORS, Figure.ERRORS);
    }

    private LongStream ofAgents(String gauge) {
        return agents.stream().mapToLong(agent -> agent.gauge(gauge));
    }

    private void addPrefixes() {
        List<String> prefixes = PrefixTable.labels();
        IntStream.range(0, prefixes.size()).filter(this::showsPrefix).forEach(index -> {
            String prefix = prefixes.get(index);
            add(MetricTable.PREFIX_WAITING, prefix, () -> tally.prefixWaiting.get(index));
            add(MetricTable.PREFIX_WAITS, prefix, () -> tally.prefixWaits.get(index));
            add(MetricTable.PREFIX_WAIT_SECONDS, prefix, () -> tally.prefixMicros.get(index) / 1e6);
        });
    }

    /** A store leaves out the prefixes that only other stores have used. */
    private boolean showsPrefix(int index) {
        if (tally == Tally.PROCESS || index == PrefixTable.OTHER) return true;
        return tally.prefixWaiting.get(index) > 0 || tally.prefixWaits.get(index) > 0;
    }

    /** A metric with a label needs a figure for each of the label's values. */
    private void add(MetricTable metric, Figure... figures) {
        List<String> values = metric.label().isEmpty() ? List.of("") : metric.values();
        for (int i = 0; i < values.size(); i++) {
            Figure figure = figures[i];
            add(metric, values.get(i), () -> tally.get(figure));
        }
    }

    private void add(MetricTable metric, String labelValue, DoubleSupplier value) {
        Map<String, String> labels = metric.label().isEmpty() ? Map.of() : Map.of(metric.label(), labelValue);
        boolean isCounter = metric.type().equals("counter");
        series.add(new Series(PREFIX + metric.name(), metric.help(), isCounter, labels, value));
    }
}
