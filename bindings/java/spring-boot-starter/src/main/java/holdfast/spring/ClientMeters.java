// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.internal.metrics.Families.Series;
import holdfast.internal.metrics.MetricsBridge;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tag;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.binder.MeterBinder;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import org.springframework.beans.factory.DisposableBean;

/** Gives Micrometer the figures of the process, under names that Prometheus sees as those of the other languages. */
final class ClientMeters implements MeterBinder, DisposableBean {
    private static final String SECONDS = "_seconds";

    private final Map<MeterRegistry, Runnable> exits = new ConcurrentHashMap<>();

    @Override
    public void bindTo(MeterRegistry registry) {
        exits.computeIfAbsent(registry, added -> MetricsBridge.subscribe(new Binding(added)));
    }

    @Override
    public void destroy() {
        exits.values().forEach(Runnable::run);
    }

    /** Each registry adds the unit in its own way. */
    private static String meterName(String family) {
        return family.replace(SECONDS, "").replace('_', '.');
    }

    private static final class Binding implements MetricsBridge.Listener {
        private final MeterRegistry registry;
        /** A meter has only a weak reference to its series. */
        private final Map<String, Series> registered = new HashMap<>();

        Binding(MeterRegistry registry) {
            this.registry = registry;
        }

        @Override
        public synchronized void updateSeries() {
            for (Series series : MetricsBridge.series()) {
                registered.computeIfAbsent(series.name() + series.labels(), absent -> register(series));
            }
        }

        private Series register(Series series) {
            String name = meterName(series.name());
            String unit = series.name().endsWith(SECONDS) ? "seconds" : null;
            List<Tag> tags = series.labels().entrySet().stream()
                    .map(label -> Tag.of(label.getKey(), label.getValue()))
                    .toList();
            if (!series.isCounter()) {
                Gauge.builder(name, series, MetricsBridge::read)
                        .description(series.help())
                        .baseUnit(unit)
                        .tags(tags)
                        .register(registry);
            } else {
                FunctionCounter.builder(name, series, MetricsBridge::read)
                        .description(series.help())
                        .baseUnit(unit)
                        .tags(tags)
                        .register(registry);
            }
            return series;
        }

        /** Micrometer has no meter that reads its buckets from elsewhere, so a timer gets each time. */
        @Override
        public LongConsumer newHistogram(String name, String help, List<Duration> bounds) {
            Timer timer = Timer.builder(meterName(name))
                    .description(help)
                    .serviceLevelObjectives(bounds.toArray(Duration[]::new))
                    .register(registry);
            return micros -> timer.record(micros, TimeUnit.MICROSECONDS);
        }
    }
}
