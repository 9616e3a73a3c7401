// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.APPLICATION;
import static bank.Support.await;
import static bank.Support.inBackground;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Grant;
import holdfast.Store;
import holdfast.spring.Locked;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.mockito.Mockito;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.ssl.SslAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.util.ClassUtils;

/** holdfast.url=spring.data.redis on private servers, with and without Spring Data Redis. */
class RedisTest {
    private static final String PASSWORD = "p@ss w+rd/%#:";
    private static final String CONFIGURATION =
            ClassUtils.isPresent(Bank.REDIS_OF_BOOT4, null) ? Bank.REDIS_OF_BOOT4 : Bank.REDIS_OF_BOOT3;

    private ApplicationContextRunner application = APPLICATION
            .withConfiguration(AutoConfigurations.of(SslAutoConfiguration.class))
            .withPropertyValues("holdfast.url=spring.data.redis");
    private Process server;

    @AfterEach
    void stopServer() throws Exception {
        if (server == null) return;
        server.destroy();
        assertTrue(server.waitFor(2, TimeUnit.MINUTES));
    }

    private URI start(String kind) throws IOException {
        String withStore = System.getProperty("build") + "/tests/lib/with_store";
        server = new ProcessBuilder(withStore, kind, "sh", "-c", "echo '@URL@'; exec cat").start();
        return URI.create(server.inputReader().readLine());
    }

    private static void run(String... command) throws Exception {
        assertEquals(0, new ProcessBuilder(command).start().waitFor());
    }

    /** Checks that these properties give the locks of the store with this URL. */
    private void assertShares(String url, String... properties) throws Exception {
        var plain = application.withPropertyValues(
                Stream.of(properties).map("spring.data.redis."::concat).toArray(String[]::new));
        var withSpringData = plain.withConfiguration(AutoConfigurations.of(Class.forName(CONFIGURATION)));
        try (Store direct = Store.open(url); Grant held = direct.lock("name")) {
            for (var each : List.of(plain, withSpringData)) {
                each.run(context -> assertFalse(context.getBean(Store.class).asLock("name").tryLock()));
            }
            assertTrue(held.isHeld());
        }
    }

    @Test
    void oneServer() throws Exception {
        URI uri = start("redis");
        String host = "host=" + uri.getHost();
        String port = "port=" + uri.getPort();
        assertShares("redis://" + uri.getAuthority() + "/3", host, port, "database=3", "password=");
        run("redis-cli", "-u", uri.toString(), "config", "set", "requirepass", PASSWORD);
        String url = "redis://:p%40ss%20w+rd%2F%25%23%3A@" + uri.getAuthority();
        assertShares(url, host, port, "password=" + PASSWORD);
        assertShares(url, "url=" + url);
    }

    static class Queue {
        @Locked(key = "'queue'", fair = true, waitAtMost = "2m")
        boolean serve(List<Integer> served, int caller) {
            return served.add(caller);
        }
    }

    @Test
    void fairCallsWaitInRedissonsQueue() throws Exception {
        String url = start("redis").toString();
        var length = new ProcessBuilder("redis-cli", "-u", url, "llen", "redisson_lock_queue:{queue}");
        application.withPropertyValues("spring.data.redis.url=" + url).withBean(Queue.class).run(context -> {
            List<Integer> served = new CopyOnWriteArrayList<>();
            Grant first = context.getBean(Store.class).lock("queue");
            List<Future<Boolean>> calls = new ArrayList<>();
            for (int caller : List.of(1, 2, 3)) {
                calls.add(inBackground(() -> context.getBean(Queue.class).serve(served, caller)));
                await(() -> Integer.parseInt(length.start().inputReader().readLine()) == caller);
            }
            first.close();
            for (Future<Boolean> call : calls) call.get();
            assertThat(served).containsExactly(1, 2, 3);
        });
    }

    /** Such a bean is all that @ServiceConnection and Docker Compose give to an application. */
    @Test
    @SuppressWarnings("unchecked")
    void connectionDetailsOverrideTheProperties() throws Exception {
        URI uri = start("redis");
        var type = (Class<Object>) Class.forName(CONFIGURATION.replace("AutoConfiguration", "ConnectionDetails"));
        Object standalone = Class.forName(type.getName() + "$Standalone")
                .getMethod("of", String.class, int.class)
                .invoke(null, uri.getHost(), uri.getPort());
        Object details =
                Mockito.mock(type, call -> call.getMethod().getName().equals("getStandalone") ? standalone : null);
        application = application.withBean(type, () -> details);
        assertShares(uri.toString(), "host=" + uri.getHost(), "port=" + uri.getPort(), "database=5");
    }

    @Test
    @Tag("slow")
    void sentinel() throws Exception {
        URI uri = start("redis-sentinel");
        String master = "sentinel.master=" + uri.getPath().substring(1);
        assertShares(uri + "?db=2", master, "sentinel.nodes=" + uri.getAuthority(), "sentinel.password=", "database=2");
    }

    @Test
    @Tag("slow")
    void cluster() throws Exception {
        URI uri = start("redis-cluster");
        assertShares(uri.toString(), "cluster.nodes=" + uri.getAuthority());
    }

    @Test
    @Tag("slow")
    void tlsWithAClientCertificate(@TempDir Path folder) throws Exception {
        String cert = folder + "/cert.pem";
        String key = folder + "/key.pem";
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test",
                "-addext", "subjectAltName=IP:127.0.0.1", "-out", cert, "-keyout", key);
        URI uri = start("redis");
        String port = freePort();
        run("redis-cli", "-u", uri.toString(), "config", "set",
                "tls-cert-file", cert, "tls-key-file", key, "tls-ca-cert-file", cert, "tls-port", port);
        application.withPropertyValues("spring.data.redis.url=rediss://127.0.0.1:" + port)
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining("certificate"));
        application = application.withPropertyValues(
                "spring.ssl.bundle.pem.cache.truststore.certificate=file:" + cert,
                "spring.ssl.bundle.pem.cache.keystore.certificate=file:" + cert,
                "spring.ssl.bundle.pem.cache.keystore.private-key=file:" + key);
        assertShares(uri.toString(), "host=127.0.0.1", "port=" + port, "ssl.bundle=cache");
    }

    private static String freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return Integer.toString(socket.getLocalPort());
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"spring.redis.redisson.file=redisson.yaml", "spring.data.redis.masterreplica.nodes=a:1"})
    void anUnknownServerIsNotGuessed(String property) throws IOException {
        application.withPropertyValues("spring.data.redis.url=" + start("redis"), property)
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining("set holdfast.url"));
    }
}
