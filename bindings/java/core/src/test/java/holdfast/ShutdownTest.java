// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.Support.KEEP;
import static holdfast.Support.NO_WAIT;
import static holdfast.Support.PATIENCE;
import static holdfast.Support.assertCode;
import static holdfast.Support.start;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class ShutdownTest {
    final List<ProcessHandle> earlierAgents = ProcessHandle.current().children().toList();
    final Store store;
    final Store other;

    ShutdownTest(@TempDir Path folder) {
        String url = Support.newSharedStore(folder);
        store = Store.open(url);
        other = Store.open(url);
    }

    /** An agent outlives its store for a moment, and would write to the folder while JUnit deletes it. */
    @AfterEach
    void endAgents() throws Exception {
        store.close();
        other.close();
        for (ProcessHandle agent : ProcessHandle.current().children().toList()) {
            if (earlierAgents.contains(agent)) continue;
            agent.destroyForcibly();
            Support.until(() -> !agent.isAlive());
        }
    }

    @Test
    void aBoundedCloseEndsWaitsAndLetsWorkFinish() throws Exception {
        Grant busy = other.lock("busy");
        CountDownLatch begun = new CountDownLatch(1);
        Future<String> job = start(() -> store.once(
                "job",
                grant -> {
                    begun.countDown();
                    assertCode("HF_ECLOSED", () -> store.lock("busy", Option.fair()));
                    assertCode("HF_ECLOSED", () -> store.lock("free"));
                    assertTrue(grant.isHeld());
                    return "first";
                },
                KEEP));
        begun.await();
        Thread.currentThread().interrupt();
        assertTrue(store.close(PATIENCE));
        assertTrue(Thread.interrupted());
        assertEquals("first", job.get());
        assertEquals("first", other.once("job", grant -> "second", NO_WAIT, KEEP));
        busy.close();
        assertEquals(List.of(), other.holders("busy"));
    }

    /** Without the release, the agent would stay until its promise of an hour has ended. */
    @Test
    void aBoundedCloseDeliversTheReleaseOfALostGrant() throws Exception {
        Grant grant = store.lock("a", Option.firmLease(Duration.ofHours(1)));
        store.forceUnlock("a");
        Future<Boolean> closing = start(() -> store.close(PATIENCE));
        Support.until(this::isClosing);
        assertCode("HF_LOST", grant::close);
        assertTrue(closing.get());
    }

    private boolean isClosing() throws InterruptedException {
        try {
            store.lock("probe").close();
            return false;
        } catch (HoldfastException e) {
            return e.code().equals("HF_ECLOSED");
        }
    }

    @Test
    void aBoundedCloseNeverReleasesRunningWork() throws Exception {
        Grant grant = store.lock("a");
        assertFalse(store.close(Duration.ofMillis(100)));
        assertFalse(grant.isHeld());
        grant.lost().join();
        assertCode("HF_BUSY", () -> other.lock("a", NO_WAIT));
    }

    @Test
    void interruptedWorkIsNotMarkedDone() throws Exception {
        Store.Work<RuntimeException> stopsEarly = grant -> {
            Thread.currentThread().interrupt();
            return "part";
        };
        assertCode("HF_CANCELLED", () -> store.once("job", stopsEarly, KEEP));
        assertTrue(Thread.interrupted());
        assertEquals("whole", other.once("job", grant -> "whole", NO_WAIT, KEEP));
    }
}
