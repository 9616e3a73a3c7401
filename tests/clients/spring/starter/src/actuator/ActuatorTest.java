// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.await;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;
import static org.junit.jupiter.api.Assertions.assertEquals;

import brave.handler.MutableSpan;
import brave.handler.SpanHandler;
import brave.propagation.TraceContext;
import holdfast.Grant;
import holdfast.HoldfastMetrics;
import holdfast.Store;
import holdfast.spring.Locked;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.config.MeterFilter;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Import;
import org.springframework.test.util.ReflectionTestUtils;
import org.springframework.transaction.annotation.Transactional;

/** An application with Actuator, Prometheus and Brave, and without any code for Holdfast's metrics. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ActuatorTest {
    private static final List<MutableSpan> SPANS = new CopyOnWriteArrayList<>();
    private static final Pattern BOUND = Pattern.compile("(?<=le=\")[0-9][^\"]*");
    private static final ConfigurableApplicationContext APP = SpringApplication.run(
            Application.class,
            "--holdfast.url=" + Support.SHARED_STORE,
            "--holdfast.lazy=true",
            "--holdfast.guards.install=true",
            "--management.tracing.sampling.probability=1");

    private final Cashier cashier = APP.getBean(Cashier.class);
    private final Desk desk = APP.getBean(Desk.class);
    private final Store store = APP.getBean(Store.class);
    private final Map<String, Double> before = seriesOf(scrape());

    @EnableAutoConfiguration
    @Import({Cashier.class, Desk.class, Spans.class})
    static class Application {}

    static class Spans extends SpanHandler {
        @Override
        public boolean end(TraceContext context, MutableSpan span, Cause cause) {
            return SPANS.add(span);
        }
    }

    static class Desk {
        @Locked(key = "#names", waitAtMost = "2m")
        public Object hold(Object names, Callable<?> work) throws Exception {
            return work.call();
        }

        @Locked(key = "#name", waitAtMost = "2m")
        @Transactional
        public Object settle(String name, Callable<?> work) throws Exception {
            return work.call();
        }

        @Locked(key = "#name", skipIfBusy = true)
        public void skip(String name) {}
    }

    @AfterAll
    static void close() {
        APP.close();
    }

    /** The registry's class has moved between the versions of Micrometer. */
    private static String scrape() {
        return ReflectionTestUtils.invokeMethod(APP.getBean("prometheusMeterRegistry"), "scrape");
    }

    /** Reads the client's series as Prometheus does, to which 1.28E-4 and 0.000128 are the same bound. */
    private static Map<String, Double> seriesOf(String text) {
        Map<String, Double> series = new TreeMap<>();
        text.lines().filter(line -> line.startsWith("holdfast_client_")).forEach(line -> {
            int space = line.lastIndexOf(' ');
            String name = line.substring("holdfast_client_".length(), space).replace(",}", "}");
            name = BOUND.matcher(name).replaceAll(bound -> Double.valueOf(bound.group()).toString());
            series.put(name, Double.valueOf(line.substring(space)));
        });
        return series;
    }

    private double gain(String series) {
        String name = series.replace('\'', '"');
        return seriesOf(scrape()).getOrDefault(name, 0.0) - before.getOrDefault(name, 0.0);
    }

    private static List<MutableSpan> spansOf(String name) {
        return SPANS.stream().filter(span -> name.equals(span.tag("holdfast.names"))).toList();
    }

    @Test
    @Order(0)
    void transactionLocksShowTheirWaitersWithoutAStore() throws Exception {
        Future<?> crowd = (Future<?>) cashier.locked("wallet:1", () -> {
            Future<?> waiters = inBackground(() -> inCrowd(15, () -> cashier.locked("wallet:1", () -> 1)));
            await(() -> gain("prefix_waiting{prefix='wallet'}") == 15);
            inBackground(() -> assertCode("HF_BUSY", () -> cashier.withoutWait("wallet:1", () -> 1))).get();
            return waiters;
        });
        crowd.get();
        assertEquals(16, gain("transactions_total{outcome='committed'}"));
        assertEquals(1, gain("transactions_total{outcome='busy'}"));
        assertEquals(17, gain("prefix_waits_total{prefix='wallet'}"));
        assertEquals(0, gain("prefix_waiting{prefix='wallet'}"));
        assertThat(ProcessHandle.current().children()).isEmpty();
    }

    @Test
    void prometheusSeesTheSeriesOfTheOtherLanguages() throws Exception {
        desk.settle("odd \"\\\n:1", () -> 1);
        Map<String, Double> own = seriesOf(HoldfastMetrics.ofProcess().toString());
        Map<String, Double> scraped = seriesOf(scrape());
        scraped.keySet().removeAll(List.of("wait_seconds_max", "hold_seconds_max"));
        assertEquals(own.keySet(), scraped.keySet());
        own.keySet().removeIf(name -> name.contains("_bucket")); // a time that equals a bound may go either way
        own.forEach((name, value) -> assertThat(scraped.get(name)).as(name).isCloseTo(value, within(1e-6)));
        assertEquals(1, gain("hold_seconds_bucket{le='1073.741824'}"));
    }

    @Test
    void aCallForSeveralNamesIsOneAcquire() throws Exception {
        desk.hold(List.of("pair:1", "pair:2"), () -> desk.hold("pair:1", () -> assertThat(gain("held")).isOne()));
        assertEquals(1, gain("acquires_total{outcome='acquired'}"));
        assertEquals(1, gain("acquires_total{outcome='reentered'}"));
        assertEquals(1, gain("prefix_waits_total{prefix='pair'}"));
        assertEquals(1, gain("released_total"));
        assertEquals(0, gain("held"));
    }

    @Test
    void theStepsAndFlagsOfAnInnerWaitDoNotCount() throws Exception {
        Grant rival = store.lock("inner");
        Future<?> call = inBackground(() -> desk.settle("outer", () -> desk.settle("inner", () -> 1)));
        await(() -> !store.holders("outer#holdfast-waiting-1").isEmpty());
        rival.close();
        call.get();
        assertEquals(3, gain("acquires_total{outcome='acquired'}"));
        assertEquals(0, gain("acquires_total{outcome='busy'}"));
        assertEquals(1, gain("transactions_total{outcome='committed'}"));
    }

    @Test
    void aTraceShowsTheWait() throws Exception {
        ObservationRegistry registry = APP.getBean(ObservationRegistry.class);
        Callable<?> query = () -> Observation.createNotStarted("query", registry).observe(() -> 1);
        Grant rival = store.lock("traced:1");
        SPANS.clear();
        Future<?> call = inBackground(() ->
                Observation.createNotStarted("request", registry).observeChecked(() -> desk.settle("traced:1", query)));
        await(() -> gain("waiting") == 1);
        Thread.sleep(200);
        rival.close();
        call.get();
        assertThat(SPANS).extracting(MutableSpan::name).containsExactly("query", "holdfast settle", "request");
        MutableSpan span = spansOf("traced:1").get(0);
        assertEquals(span.id(), SPANS.get(0).parentId());
        assertEquals(SPANS.get(2).id(), span.parentId());
        assertThat(Long.valueOf(span.tag("holdfast.wait.ms"))).isGreaterThanOrEqualTo(100);
        assertThat(span.annotationTimestampAt(0) - span.startTimestamp()).isGreaterThanOrEqualTo(100_000);
        assertThat(scrape()).contains("holdfast_call_seconds_count{").doesNotContain("traced:1");
    }

    @Test
    void aSpanHasTheOutcome() throws Exception {
        for (int i = 0; i < 2; i++) cashier.once("span", "key", () -> 1);
        Grant rival = store.lock("span");
        desk.skip("span");
        rival.close();
        assertCode("HF_EINVALID", () -> desk.hold("span", () -> Store.open("")));
        assertThat(spansOf("span"))
                .map(span -> span.tag("outcome") + (span.error() == null ? "" : " with an error"))
                .containsExactly("ran", "repeated", "busy", "failed with an error");
    }

    @Test
    @Order(Integer.MAX_VALUE)
    void aRegistryThatRefusesAMeterFailsNoCall() throws Exception {
        APP.getBean(MeterRegistry.class).config().meterFilter(new MeterFilter() {
            @Override
            public Meter.Id map(Meter.Id id) {
                if (id.getTag("prefix") != null) throw new IllegalStateException("too many meters");
                return id;
            }
        });
        assertEquals(1, desk.hold("refused:1", () -> 1));
    }
}
