// SPDX-License-Identifier: MIT
package holdfast;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.DoubleSupplier;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;

/**
 * Gives the figures of the process to a library that keeps its own meters.
 *
 * <p>This class is public only for Holdfast's other modules. It is no part of the stable API, and may change in any
 * release. An application uses {@link HoldfastMetrics}.
 */
public final class MetricsBridge {
    /** In milliseconds: how long the agents' answers serve, since a scrape reads its meters one by one. */
    private static final long FRESHNESS = 500;

    private static final List<Listener> LISTENERS = new CopyOnWriteArrayList<>();
    private static volatile Deadline fresh = Deadline.in(0);

    /**
     * One series of a gauge or a counter.
     *
     * @param name the name of its family
     * @param help what it measures
     * @param type how it changes
     * @param labels its labels
     * @param value gives its value of the moment, or the agents' last answer
     */
    public record Series(
            String name, String help, HoldfastMetrics.Type type, Map<String, String> labels, DoubleSupplier value) {}

    /** The meters of one registry. Any thread may call them. */
    public interface Listener {
        /** Learns that {@link MetricsBridge#series} may have grown. */
        void updateSeries();

        /**
         * Creates a histogram.
         *
         * @param name the name of its family
         * @param help what it measures
         * @param bounds the upper bounds of its buckets
         * @return the function that records a time in microseconds
         */
        LongConsumer newHistogram(String name, String help, List<Duration> bounds);
    }

    private MetricsBridge() {}

    /**
     * Keeps a listener up to date.
     *
     * @param listener whose exceptions are logged, and never reach the caller of a lock
     * @return the action that ends this
     */
    public static Runnable subscribe(Listener listener) {
        List<Runnable> exits = new ArrayList<>(List.of(() -> LISTENERS.remove(listener)));
        for (Families.Times times : Families.HISTOGRAMS) shield(() -> exits.add(feed(listener, times)));
        LISTENERS.add(listener);
        shield(listener::updateSeries);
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

    /** {@return the gauges and counters that exist now} */
    public static List<Series> series() {
        return new Families(Tally.PROCESS, AgentWatch.OF_PROCESS).series;
    }

    /**
     * Reads a series, and first asks the agents unless they have just been asked.
     *
     * @param series one of {@link #series}
     * @return its value
     */
    public static double read(Series series) {
        if (fresh.left() <= 0) {
            AgentWatch.refresh(AgentWatch.OF_PROCESS);
            fresh = Deadline.in(FRESHNESS);
        }
        return series.value.getAsDouble();
    }

    /**
     * Only counts the loss of a grant, because the caller logs it.
     *
     * @param grant a grant that was just acquired
     */
    public static void muteLoss(Grant grant) {
        if (grant.lease != null) grant.lease.muteLoss(); // a test's mock has none
    }

    static void announceSeries() {
        for (Listener listener : LISTENERS) shield(listener::updateSeries);
    }

    private static void shield(Runnable step) {
        try {
            step.run();
        } catch (RuntimeException e) {
            EventLog.FAILED_METERS.write("the metrics are incomplete, because their registry has failed: " + e);
        }
    }
}
