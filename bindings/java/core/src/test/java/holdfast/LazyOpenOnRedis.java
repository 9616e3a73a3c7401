// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.Support.NO_WAIT;
import static holdfast.Support.PATIENCE;
import static holdfast.Support.assertCode;
import static holdfast.Support.start;
import static holdfast.Support.until;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.internal.base.Deadline;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Stores that are opened while their server is down. These tests need redis-server, so the name of the class keeps it
 * out of a scan of the package, and tests/clients/test_java.py selects it.
 */
@Timeout(120)
class LazyOpenOnRedis {
    static final Option LONG_WAIT = Option.waitAtMost(Duration.ofHours(1));
    static final int CROWD = 200;

    final List<ProcessHandle> earlierChildren =
            ProcessHandle.current().children().toList();
    final int port;
    final Store store;

    @TempDir
    Path folder;

    Process redis;
    int counter;

    LazyOpenOnRedis() throws IOException {
        try (ServerSocket free = listen(0)) {
            port = free.getLocalPort();
        }
        store = Store.open("redis://:swordfish@127.0.0.1:" + port, Option.lazy());
    }

    @AfterEach
    void closeAll() throws Exception {
        store.close(PATIENCE);
        if (redis != null) redis.destroyForcibly().waitFor();
    }

    static ServerSocket listen(int port) throws IOException {
        return new ServerSocket(port, 50, InetAddress.getByName("127.0.0.1"));
    }

    void startRedis(String password) throws IOException {
        redis = new ProcessBuilder(
                        "redis-server", "--bind", "127.0.0.1", "--port", "" + port, "--requirepass", password)
                .directory(folder.toFile())
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
    }

    long countChildren() {
        return ProcessHandle.current()
                .children()
                .filter(child -> !earlierChildren.contains(child))
                .count();
    }

    @Test
    void anAsynchronousCallWaitsForTheServerUnlessItIsCancelled() throws Exception {
        Future<Grant> cancelled = store.lockAsync("a", LONG_WAIT);
        Future<Grant> patient = store.lockAsync("a", LONG_WAIT);
        until(() -> store.metrics().value("holdfast_client_waiting") == 2);
        cancelled.cancel(false);
        until(() -> store.metrics().value("holdfast_client_waiting") == 1);
        startRedis("swordfish");
        patient.get().close();
    }

    @Test
    void aStoreThatWasNeverUsedHasNoAgent() {
        assertEquals(0, countChildren());
        assertTrue(store.close(Duration.ZERO));
        store.close();
        assertCode("HF_ECLOSED", () -> store.lock("a", LONG_WAIT));
        assertCode("HF_ECLOSED", store::url);
    }

    @Test
    void aJobKeepsThePeriodOfItsCall() throws Exception {
        FutureTask<String> job =
                new FutureTask<>(() -> store.once("job", Grant::period, Option.every("1s"), LONG_WAIT));
        new Thread(job).start();
        until(() -> countChildren() > 0);
        Thread.sleep(3000);
        Instant cameUp = Instant.now();
        startRedis("swordfish");
        assertTrue(Instant.parse(job.get()).isBefore(cameUp.minusSeconds(2)), job.get());
    }

    @Test
    void eachCallFailsUntilTheServerIsUp() throws Exception {
        assertCode("HF_EUNREACHABLE", () -> store.lock("a"));
        assertCode("HF_EUNREACHABLE", store.asLock("a")::tryLock);
        assertCode("HF_EUNREACHABLE", () -> store.holders("a"));
        assertCode("HF_EUNREACHABLE", store::url);
        assertCode("HF_EUNREACHABLE", store::isShared);
        Deadline deadline = Deadline.in(600);
        assertCode("HF_EUNREACHABLE", () -> store.lock("a", Option.waitAtMost(Duration.ofMillis(600))));
        assertTrue(deadline.left() <= 0);
        startRedis("swordfish");
        store.lock("a", LONG_WAIT, Option.firmLease(PATIENCE)).close();
        assertTrue(store.isShared());
        assertFalse(store.url().contains("swordfish"));
    }

    @Test
    void aCrowdWaitsForALateServerAndSharesOneAgent() throws Exception {
        List<FutureTask<Integer>> calls =
                Stream.generate(() -> start(this::count)).limit(CROWD).toList();
        assertCode("HF_EUNREACHABLE", () -> store.lock("a", Option.waitAtMost(Duration.ofSeconds(1))));
        assertEquals(0, calls.stream().filter(Future::isDone).count());
        startRedis("swordfish");
        for (Future<Integer> call : calls) call.get();
        assertEquals(CROWD, counter);
        until(() -> countChildren() == 2); // Redis and the agent
    }

    int count() throws InterruptedException {
        Grant grant = store.lock("counter", LONG_WAIT);
        try (grant) {
            return ++counter;
        }
    }

    @Test
    void aLastingErrorEndsALongWait() throws Exception {
        try (Store wrong = Store.open("nonsense://", Option.lazy())) {
            assertCode("HF_EINVALID", () -> wrong.lock("a", LONG_WAIT));
        }
        startRedis("another");
        assertCode("HF_EREFUSED", () -> store.lock("a", LONG_WAIT));
    }

    @Test
    void anInterruptEndsTheWait() throws Exception {
        Thread caller = Thread.currentThread();
        start(() -> {
            assertCode("HF_EUNREACHABLE", () -> store.lock("a", Option.waitAtMost(Duration.ofMillis(300))));
            caller.interrupt();
            return null;
        });
        assertThrows(InterruptedException.class, () -> store.lock("a", LONG_WAIT));
    }

    @Test
    void aCloseEndsTheWaitBetweenTwoAttempts() throws Exception {
        Future<?> call = start(() -> assertCode("HF_ECLOSED", () -> store.lock("a", LONG_WAIT)));
        assertCode("HF_EUNREACHABLE", () -> store.lock("a", Option.waitAtMost(Duration.ofMillis(300))));
        assertTrue(store.close(PATIENCE));
        call.get();
        until(() -> countChildren() == 0);
    }

    @Test
    void aCloseEndsTheWaitDuringAnAttempt() throws Exception {
        try (ServerSocket silent = listen(port)) {
            Future<?> call = start(() -> assertCode("HF_ECLOSED", () -> store.lock("a", LONG_WAIT)));
            Socket attempt = silent.accept();
            try (attempt) {
                assertTrue(store.close(Duration.ZERO));
                call.get();
            }
        }
        until(() -> countChildren() == 0);
    }

    @Test
    void failedAttemptsLeaveNoThreads() throws Exception {
        int before = Thread.activeCount();
        for (int i = 0; i < 20; i++) assertCode("HF_EUNREACHABLE", () -> store.lock("a", NO_WAIT));
        assertTrue(Thread.activeCount() < before + 20, "each attempt has left a thread");
    }

    @Test
    void aLocalStoreTellsWhatItIs() {
        try (Store local = Store.open("memory:", Option.lazy())) {
            assertFalse(local.isShared());
            assertEquals("memory:", local.url());
            assertCode("HF_EINVALID", () -> local.lock("a", Option.lazy()));
        }
    }
}
