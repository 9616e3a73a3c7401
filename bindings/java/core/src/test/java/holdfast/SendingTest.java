// SPDX-License-Identifier: MIT
package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import holdfast.internal.base.Inbox;
import holdfast.internal.base.Platform;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A platform thread sends its requests itself. */
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class SendingTest {
    @Test
    void aPlatformThreadNeedsNoFurtherThread() throws Exception {
        try (Store store = Store.open("memory:")) {
            long before = wakesOfInboxes();
            for (int i = 0; i < 100; i++) store.lock("a").close();
            assertTrue(wakesOfInboxes() - before < 50);
        }
    }

    @Test
    void aStepOvertakesNoneThatIsStillRunning() throws Exception {
        Inbox inbox = new Inbox("test", failure -> {});
        List<String> steps = new CopyOnWriteArrayList<>();
        CompletableFuture<Void> hasBegun = new CompletableFuture<>();
        CompletableFuture<Void> mayEnd = new CompletableFuture<>();
        inbox.execute(() -> {
            hasBegun.complete(null);
            mayEnd.join();
            steps.add("first");
        });
        hasBegun.join();
        inbox.executeHereIfIdle(() -> steps.add("second"));
        mayEnd.complete(null);
        inbox.retire();
        Support.until(() -> steps.size() == 2);
        assertEquals(List.of("first", "second"), steps);
    }

    @Test
    void anInterruptedThreadBreaksNoPipe() throws Exception {
        try (Store store = Store.open("memory:");
                Grant other = store.lock("other")) {
            Grant grant = store.lock("a");
            Thread.currentThread().interrupt();
            grant.close();
            assertTrue(Thread.interrupted());
            store.lock("a", Support.NO_WAIT).close();
            other.extend(Support.PATIENCE);
        }
    }

    /** The lines are short enough for the caller's own write, and together they are more than a pipe takes. */
    @Test
    void aStoppedAgentBlocksNoCaller() throws Exception {
        assumeFalse(Platform.IS_WINDOWS, "Windows has no signals");
        List<ProcessHandle> others = ProcessHandle.current().children().toList();
        try (Store store = Store.open("memory:", Option.watchdog(Support.PATIENCE.multipliedBy(10)))) {
            ProcessHandle agent = ProcessHandle.current()
                    .children()
                    .filter(child -> !others.contains(child))
                    .findAny()
                    .orElseThrow();
            MetricsInOwnJvm.signal(agent, "STOP");
            try {
                for (int i = 0; i < 120; i++) interruptWait(store, "x".repeat(1000));
            } finally {
                MetricsInOwnJvm.signal(agent, "CONT");
            }
            store.lock("a").close();
        }
    }

    private static void interruptWait(Store store, String name) {
        Thread caller = Thread.currentThread();
        Support.start(() -> {
            Support.until(() -> caller.getState() == Thread.State.WAITING);
            caller.interrupt();
            return null;
        });
        assertThrows(InterruptedException.class, () -> store.lock(name));
    }

    private static long wakesOfInboxes() {
        return Arrays.stream(ManagementFactory.getThreadMXBean().dumpAllThreads(false, false))
                .filter(thread -> thread.getThreadName().equals("holdfast-inbox"))
                .mapToLong(ThreadInfo::getWaitedCount)
                .sum();
    }
}
