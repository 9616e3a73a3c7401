// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.Support.KEEP;
import static holdfast.Support.NO_WAIT;
import static holdfast.Support.PATIENCE;
import static holdfast.Support.assertCode;
import static holdfast.Support.start;
import static holdfast.Support.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import holdfast.internal.agent.AgentWatch;
import holdfast.internal.base.EventLog;
import holdfast.internal.base.Utf8;
import holdfast.internal.counts.PrefixTable;
import holdfast.internal.values.Names;
import java.lang.System.Logger.Level;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/**
 * The metrics and the log. Other tests would use up the process's prefixes and lines, so the name of the class keeps it
 * out of a scan of the package. tests/clients/test_java.py selects it.
 */
@Timeout(120)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class MetricsInOwnJvm {
    final LogLines log = new LogLines();
    final List<ProcessHandle> earlier = ProcessHandle.current().children().toList();
    Store store = Store.open("memory:", Option.lazy());

    @AfterEach
    void close() {
        store.close();
        log.close();
    }

    double value(String name) {
        return store.metrics().value("holdfast_client_" + name);
    }

    double value(String name, String label) {
        return store.metrics().value("holdfast_client_" + name, label);
    }

    List<ProcessHandle> agents() {
        return ProcessHandle.current()
                .children()
                .filter(child -> !earlier.contains(child))
                .toList();
    }

    static void signal(ProcessHandle agent, String name) throws Exception {
        assertEquals(
                0,
                new ProcessBuilder("sh", "-c", "kill -" + name + " " + agent.pid())
                        .start()
                        .waitFor());
    }

    @Test
    void aLazyStoreHasZerosAndNoAgent() {
        store.metrics().families().forEach(family -> family.samples().forEach(each -> assertEquals(0, each.value())));
        assertEquals(0, value("prefix_waits_total", "(other)"));
        assertThrows(NoSuchElementException.class, () -> value("acquires_total"));
        assertEquals(List.of(), agents());
    }

    @Test
    void theTextHasEachLineOfTheCClient() throws Exception {
        List<String> lines = store.metrics().toString().lines().toList();
        for (String line : Files.readAllLines(Path.of(System.getProperty("metrics")))) {
            assertTrue(lines.contains(line.startsWith("#") ? line : line.replaceFirst(" \\S+$", " 0")), line);
        }
        assertEquals("# EOF", lines.get(lines.size() - 1));
    }

    @Test
    void theLabelsAreThoseOfAllLanguages() throws Exception {
        JsonNode vectors = ResultsTest.MAPPER.readTree(Path.of("tests/clients/vectors/prefixes.json"));
        for (JsonNode vector : vectors) {
            String prefix = Names.prefixOf(vector.get("name").asString());
            assertEquals(vector.get("label").asString(), PrefixTable.labelOf(prefix));
        }
        assertEquals("a\\xed\\xa0\\x80", PrefixTable.labelOf("a\ud800"));
    }

    @Test
    void eachOutcomeOfAnAcquireCountsOnce() throws Exception {
        Grant grant = store.lockAll(List.of("a:1", "a:2", "b/1"));
        assertCode("HF_BUSY", () -> store.lock("a:1", NO_WAIT));
        assertCode("HF_ECONFLICT", () -> store.semaphore("a:1", 2, NO_WAIT));
        FutureTask<Grant> waiter = start(() -> store.lock("a:2"));
        until(() -> value("waiting") == 1);
        assertEquals(1, value("prefix_waiting", "a"));
        assertEquals(1, value("held"));
        waiter.cancel(true);
        until(() -> value("waiting") == 0);
        grant.close();
        grant.close();
        for (String outcome : List.of("acquired", "busy", "failed", "cancelled")) {
            assertEquals(1, value("acquires_total", outcome), outcome);
        }
        for (String name : List.of("released_total", "wait_seconds_count", "hold_seconds_count")) {
            assertEquals(1, value(name), name);
        }
        assertEquals(4, value("prefix_waits_total", "a"));
        assertEquals(1, value("prefix_waits_total", "b"));
        assertEquals(0, value("held") + value("prefix_waiting", "a"));
    }

    @Test
    void aReentryAndAMarkAreNoGrants() throws Exception {
        store.asLock("a").lock();
        store.asLock("a").lock();
        store.asLock("a").lockInterruptibly();
        for (int i = 0; i < 2; i++) store.once("b", grant -> "done", KEEP);
        assertEquals(2, value("acquires_total", "acquired"));
        assertEquals(2, value("acquires_total", "reentered"));
        assertEquals(1, value("prefix_waits_total", "a"));
        assertEquals(1, value("held"));
    }

    @Test
    void aWaitThatOutlastsAnInterruptIsOneAcquireAndItsThreadsEndReleases() throws Exception {
        store = Store.open("memory:", Option.watchdog(Duration.ofSeconds(10)));
        Grant grant = store.lock("a");
        Thread waiter = new Thread(store.asLock("a")::lock);
        waiter.start();
        until(() -> value("waiting") == 1);
        waiter.interrupt();
        until(() -> !waiter.isInterrupted());
        grant.close();
        until(() -> value("released_total") == 2 && value("held") == 0);
        assertEquals(2, value("prefix_waits_total", "a"));
        assertEquals(0, value("acquires_total", "cancelled"));
    }

    @Test
    void aTimeFallsIntoItsBucket() {
        for (long micros : List.of(127L, 128L, 3_600_000_000L)) store.client.tally.holds.add(micros);
        assertEquals(1, value("hold_seconds_bucket", "0.000128"));
        assertEquals(2, value("hold_seconds_bucket", "0.000256"));
        assertEquals(2, value("hold_seconds_bucket", "1073.741824"));
        assertEquals(3, value("hold_seconds_bucket", "+Inf"));
        assertEquals(3600.000255, value("hold_seconds_sum"));
    }

    @Test
    void theProcessKeepsTheCountsOfAClosedStore() throws Exception {
        double before = HoldfastMetrics.ofProcess().value("holdfast_client_released_total");
        store.lock("a").close();
        assertTrue(store.close(PATIENCE));
        assertEquals(before + 1, HoldfastMetrics.ofProcess().value("holdfast_client_released_total"));
        assertEquals(0, value("agents_down"));
        assertTrue(AgentWatch.OF_PROCESS.isEmpty());
        until(() -> value("requests_total", "release") == 1);
    }

    @Test
    void theCountersOutliveAKilledAgent() throws Exception {
        store = Store.open("memory:", Option.watchdog(Duration.ofSeconds(3)));
        Grant grant = store.lock("a:\n1");
        until(() -> value("requests_total", "attempt") == 1);
        agents().get(0).destroyForcibly();
        grant.lost().get();
        assertEquals(1, value("agents_down"));
        assertEquals(List.of(), agents());
        assertThrows(HoldfastException.Lost.class, grant::close);
        store.lock("a").close();
        until(() -> value("agents_down") == 0);
        assertEquals(1, value("agent_restarts_total"));
        assertEquals(1, value("lost_total"));
        assertEquals(0, value("held"));
        assertEquals(2, value("requests_total", "attempt"));
        for (String text : List.of("has died (signal 9)", "WARNING the lock \"a:\\x0a1\" was lost", "is back")) {
            assertEquals(1, log.with(text).size(), text);
        }
    }

    /** If each scrape waited its second, this test would time out. */
    @Test
    void aStoppedAgentDelaysOnlyOneScrape() throws Exception {
        store = Store.open("memory:", Option.watchdog(Duration.ofMinutes(10)));
        ProcessHandle agent = agents().get(0);
        signal(agent, "STOP");
        try {
            until(() -> value("agents_down") == 1);
            for (int i = 0; i < 200; i++) assertEquals(1, value("agents_down"));
        } finally {
            signal(agent, "CONT");
        }
        until(() -> value("agents_down") == 0);
        assertEquals(0, value("agent_restarts_total"));
    }

    @Test
    void aFailedOpenIsAnErrorAndNoDeath() throws Exception {
        try (Socket deaf = new Socket()) {
            deaf.bind(new InetSocketAddress("127.0.0.1", 0));
            store = Store.open("redis://127.0.0.1:" + deaf.getLocalPort(), Option.lazy());
            assertCode("HF_EUNREACHABLE", () -> store.lock("a", Option.waitAtMost(Duration.ofMillis(600))));
        }
        assertTrue(value("request_errors_total") >= 1);
        assertEquals(1, value("acquires_total", "failed"));
        assertEquals(0, value("agent_restarts_total") + value("agents_down"));
        assertEquals(List.of(), log.with(""));
    }

    @Test
    void aLossThatOnlyTheReleaseFindsIsReported(@TempDir Path folder) throws Exception {
        store = Store.open(Support.newSharedStore(folder));
        Grant grant = store.lock("a");
        Store operator = Store.open(store.url());
        operator.forceUnlock("a");
        assertThrows(HoldfastException.Lost.class, grant::close);
        assertEquals(1, value("lost_total"));
        assertEquals(1, log.with("\"a\" was lost").size());

        // These calls await the agents, which would otherwise write to the folder while JUnit deletes it.
        assertTrue(operator.close(PATIENCE));
        assertTrue(store.close(PATIENCE));
    }

    @Test
    void aLossOnPurposeIsNotLogged() throws Exception {
        Grant firm = store.lock("a:1", Option.firmLease(Duration.ofSeconds(1)));
        store.lock("a:2", Option.lease(Duration.ofSeconds(1))).lost().get();
        firm.lost().get();
        store.lock("a:5", Option.maxHold(Duration.ofSeconds(1))).lost().get();
        store.lock("a:3");
        store.forceUnlock("a:3");
        store.lock("a:4");
        store.close();
        assertEquals(4, value("lost_total"));
        assertEquals(0, value("held"));
        assertEquals(List.of(), log.with(""));
    }

    @Test
    void theLogSaysHowManyLinesItHasLeftOut() throws Exception {
        EventLog slow = new EventLog(Level.INFO, Duration.ofHours(1));
        for (int i = 0; i < 100; i++) slow.writeLater(() -> "flood");
        assertEquals(10, log.with("flood").size());
        EventLog quick = new EventLog(Level.INFO, Duration.ofMillis(200));
        int events = 0;
        for (; log.with("left out").isEmpty(); events++) quick.write("burst");
        assertEquals(
                1,
                log.with("left out: " + (events - log.with("burst").size()) + ")")
                        .size());
    }

    @Test
    void theManualsRecipeServesTheText() throws Exception {
        store.lock("\u00e4\"\\:1").close();
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/metrics", exchange -> {
            byte[] text = HoldfastMetrics.ofProcess().toString().getBytes(StandardCharsets.UTF_8);
            exchange.getResponseHeaders().set("Content-Type", HoldfastMetrics.CONTENT_TYPE);
            exchange.sendResponseHeaders(200, text.length);
            try (exchange) {
                exchange.getResponseBody().write(text);
            }
        });
        server.start();
        try {
            URI address = URI.create("http://127.0.0.1:" + server.getAddress().getPort() + "/metrics");
            URLConnection scrape = address.toURL().openConnection();
            String text = Utf8.decode(scrape.getInputStream().readAllBytes());
            assertTrue(text.contains("_prefix_waits_total{prefix=\"\u00e4\\\"\\\\x5c\"} 1\n"), text);
        } finally {
            server.stop(0);
        }
    }

    @Test
    @Order(Integer.MAX_VALUE)
    void aHotLockStillShowsAfterAMillionNames() throws Exception {
        store.lock("a").close();
        for (int i = 0; i < 1_000_000; i++) PrefixTable.indexesOf(List.of("cold" + i), false);
        assertEquals(21, PrefixTable.labels().size());
        store.lock("hot:1");
        assertCode("HF_BUSY", () -> store.lock("hot:1", Option.waitAtMost(Duration.ofMillis(1100))));
        assertTrue(value("prefix_wait_seconds_total", "hot") >= 1);
        assertEquals(2, value("prefix_waits_total", "hot") + value("prefix_waits_total", "(other)"));
        assertEquals(0, value("prefix_waiting", "(other)"));
        for (int i = 0; i < 100; i++) PrefixTable.indexesOf(List.of("hot" + i), true);
        assertEquals(
                41,
                HoldfastMetrics.ofProcess()
                        .toString()
                        .lines()
                        .filter(line -> line.contains("_waiting{"))
                        .count());
    }
}
