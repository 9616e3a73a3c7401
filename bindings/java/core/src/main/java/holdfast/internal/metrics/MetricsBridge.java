// SPDX-License-Identifier: MIT
package holdfast.internal.metrics;

import holdfast.internal.agent.AgentWatch;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.EventLog;
import holdfast.internal.counts.Histogram;
import holdfast.internal.counts.PrefixTable;
import holdfast.internal.counts.Tally;
import holdfast.internal.metrics.Families.Series;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;

/** Gives the figures of the process to a library that keeps its own meters. */
public final class MetricsBridge {
    /** In milliseconds: how long the agents' answers serve, since a scrape reads its meters one by one. */
    private static final long FRESHNESS = 500;

    private static volatile Deadline fresh = Deadline.in(0);

    /** The meters of one registry. Any thread may call them. */
    public interface Listener {
        /** Learns that {@link MetricsBridge#series} may have grown. */
        void updateSeries();

        /** Creates a histogram, and returns the function that records a time in microseconds. */
        LongConsumer newHistogram(String name, String help, List<Duration> bounds);
    }

    private MetricsBridge() {}

    /** Keeps a listener up to date, and only logs its exceptions. Returns the action that ends this. */
    public static Runnable subscribe(Listener listener) {
        Runnable update = () -> shield(listener::updateSeries);
        List<Runnable> exits = new ArrayList<>(List.of(() -> PrefixTable.LISTENERS.remove(update)));
        for (Families.Times times : Families.HISTOGRAMS) shield(() -> exits.add(feed(listener, times)));
        PrefixTable.LISTENERS.add(update);
        update.run();
        return () -> exits.forEach(Runnable::run);
    }

    private static Runnable feed(Listener listener, Families.Times times) {
        List<Duration> bounds = IntStream.range(0, Histogram.BOUNDS)
                .mapToObj(bucket -> Duration.of(Histogram.bound(bucket), ChronoUnit.MICROS))
                .toList();
        LongConsumer meter = listener.newHistogram(times.name(), times.help(), bounds);
        LongConsumer recorder = micros -> shield(() -> meter.accept(micros));
        List<LongConsumer> recorders = times.histogram().apply(Tally.PROCESS).recorders;
        recorders.add(recorder);
        return () -> recorders.remove(recorder);
    }

    /** Returns the gauges and counters that exist now. */
    public static List<Series> series() {
        return new Families(Tally.PROCESS, AgentWatch.OF_PROCESS).series;
    }

    /** Reads a series, and first asks the agents unless they have just been asked. */
    public static double read(Series series) {
        if (fresh.left() <= 0) {
            AgentWatch.refresh(AgentWatch.OF_PROCESS);
            fresh = Deadline.in(FRESHNESS);
        }
        return series.value().getAsDouble();
    }

    private static void shield(Runnable step) {
        try {
            step.run();
        } catch (RuntimeException e) {
            EventLog.FAILED_METERS.write("the metrics are incomplete, because their registry has failed: " + e);
        }
    }
}
