// SPDX-License-Identifier: MIT
package holdfast;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.toList;

import holdfast.internal.agent.AgentWatch;
import holdfast.internal.counts.Histogram;
import holdfast.internal.counts.Tally;
import holdfast.internal.metrics.Families;
import holdfast.internal.metrics.Families.Series;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.StringJoiner;

/**
 * The figures of {@linkplain #ofProcess the process} or of {@linkplain Store#metrics one store} at one moment, as
 * values and as {@linkplain #toString text for Prometheus}. The manual's page {@code reference/metrics.md} lists them.
 */
public final class HoldfastMetrics {
    /** The content type with which to serve the {@linkplain #toString text}. */
    public static final String CONTENT_TYPE = "application/openmetrics-text; version=1.0.0; charset=utf-8";

    private final List<Family> families;

    /** The type of a family. */
    public enum Type {
        /** A value that rises and falls. */
        GAUGE,
        /** A value that never falls. The name of its samples ends in {@code _total}. */
        COUNTER,
        /** Times, in samples whose names end in {@code _bucket}, {@code _count} and {@code _sum}. */
        HISTOGRAM
    }

    /**
     * One metric with all its samples.
     *
     * @param name such as {@code holdfast_client_acquires}
     * @param help what it measures
     * @param type how its values change
     * @param samples its values
     */
    public record Family(String name, String help, Type type, List<Sample> samples) {}

    /**
     * One value.
     *
     * @param name such as {@code holdfast_client_acquires_total}
     * @param labels such as {@code outcome=busy}. A sample has at most one
     * @param value a count, or a time in seconds
     */
    public record Sample(String name, Map<String, String> labels, double value) {}

    /** Asks the agents, and reads all values. */
    HoldfastMetrics(Tally tally, Collection<AgentWatch> agents) {
        AgentWatch.refresh(agents);
        List<Series> series = new Families(tally, agents).series;
        var byName = series.stream().collect(groupingBy(Series::name, LinkedHashMap::new, toList()));
        List<Family> all = new ArrayList<>();
        byName.values().forEach(members -> all.add(familyOf(members)));
        for (Families.Times times : Families.HISTOGRAMS) {
            List<Sample> samples = samplesOf(times.name(), times.histogram().apply(tally));
            all.add(new Family(times.name(), times.help(), Type.HISTOGRAM, samples));
        }
        families = List.copyOf(all);
    }

    private static Family familyOf(List<Series> members) {
        Series first = members.get(0);
        String name = first.isCounter() ? first.name() + "_total" : first.name();
        List<Sample> samples = members.stream()
                .map(each -> new Sample(name, each.labels(), each.value().getAsDouble()))
                .toList();
        return new Family(first.name(), first.help(), first.isCounter() ? Type.COUNTER : Type.GAUGE, samples);
    }

    private static List<Sample> samplesOf(String name, Histogram times) {
        List<Sample> samples = new ArrayList<>();
        long count = 0;
        for (int bucket = 0; bucket <= Histogram.BOUNDS; bucket++) {
            count += times.count(bucket);
            String seconds = BigDecimal.valueOf(Histogram.bound(bucket), 6).toPlainString();
            samples.add(
                    new Sample(name + "_bucket", Map.of("le", bucket < Histogram.BOUNDS ? seconds : "+Inf"), count));
        }
        samples.add(new Sample(name + "_count", Map.of(), count));
        samples.add(new Sample(name + "_sum", Map.of(), times.seconds()));
        return List.copyOf(samples);
    }

    /**
     * Reads the figures of the whole process. It waits at most a second for the agents, and otherwise uses their last
     * answers. It starts no agent, sends nothing to a store, and does not fail, even on an interrupted thread.
     *
     * @return the sum of all stores, including closed ones, and of the work that has had no store
     */
    public static HoldfastMetrics ofProcess() {
        return new HoldfastMetrics(Tally.PROCESS, AgentWatch.OF_PROCESS);
    }

    /** {@return all metrics} */
    public List<Family> families() {
        return families;
    }

    /**
     * Returns the value of a sample without a label.
     *
     * @param name such as {@code holdfast_client_lost_total}
     * @return its value
     * @throws NoSuchElementException if there is no such sample
     */
    public double value(String name) {
        return find(name, List.of());
    }

    /**
     * Returns the value of a sample with a label.
     *
     * @param name such as {@code holdfast_client_acquires_total}
     * @param label the value of its label, such as {@code busy}
     * @return its value
     * @throws NoSuchElementException if there is no such sample, as for a prefix that has no series of its own
     */
    public double value(String name, String label) {
        return find(name, List.of(label));
    }

    private double find(String name, List<String> labels) {
        for (Family family : families) {
            for (Sample sample : family.samples) {
                if (sample.name.equals(name) && labels.equals(List.copyOf(sample.labels.values()))) return sample.value;
            }
        }
        throw new NoSuchElementException(
                "there is no sample " + name + " with the labels " + labels + "; see families()");
    }

    /** {@return all metrics as OpenMetrics text, whose last line is {@code # EOF}} */
    @Override
    public String toString() {
        StringJoiner lines = new StringJoiner("\n", "", "\n# EOF\n");
        for (Family family : families) {
            lines.add("# HELP " + family.name + " " + family.help);
            lines.add("# TYPE " + family.name + " " + family.type.name().toLowerCase(Locale.ROOT));
            if (family.name.endsWith("_seconds")) lines.add("# UNIT " + family.name + " seconds");
            for (Sample sample : family.samples) lines.add(lineOf(sample));
        }
        return lines.toString();
    }

    private static String lineOf(Sample sample) {
        StringJoiner labels = new StringJoiner(",", "{", "}").setEmptyValue("");
        sample.labels.forEach((name, text) -> labels.add(name + "=" + quote(text)));
        BigDecimal value = BigDecimal.valueOf(sample.value).stripTrailingZeros();
        return sample.name + labels + " " + value.toPlainString();
    }

    private static String quote(String label) {
        return '"' + label.replace("\\", "\\\\").replace("\"", "\\\"") + '"';
    }
}
