// SPDX-License-Identifier: MIT
package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The client's own threads never wait behind a thread of the application. */
@Timeout(120)
class BusyProgramTest {
    final AtomicInteger rounds = new AtomicInteger();
    final List<Future<?>> callers = new ArrayList<>();
    volatile boolean isOver;

    /** From Java 24 on, all who queue for a monitor behind a virtual thread must wait until it gets a carrier. */
    @Test
    void callersShareNoLockWithTheClientsThreads() throws Exception {
        Set<String> shared = new TreeSet<>();
        try (Store store = Support.open()) {
            startCallers(store, 16);
            for (int sample = 0; sample < 300; sample++) {
                for (ThreadInfo thread : ManagementFactory.getThreadMXBean().dumpAllThreads(false, false)) {
                    if (waitsForOtherSide(thread) && !isLoadingCode(thread)) shared.add(thread.getLockName());
                }
                Thread.sleep(1);
            }
            stopCallers();
        }
        assertEquals(Set.of(), shared);
    }

    private void startCallers(Store store, int count) throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool(task -> new Thread(task, "caller"));
        for (int i = 0; i < count; i++) {
            String name = "invoice:" + i;
            callers.add(threads.submit(() -> {
                while (!isOver) useLock(store, name);
                return null;
            }));
        }
        threads.shutdown();
        Support.until(() -> rounds.get() > 10 * count);
    }

    private void useLock(Store store, String name) throws InterruptedException {
        try (Grant grant = store.writeLock(name, Option.firmLease(Support.PATIENCE))) {
            grant.lost();
            grant.extend(Support.PATIENCE);
            grant.downgrade();
        }
        rounds.incrementAndGet();
    }

    private void stopCallers() throws Exception {
        isOver = true;
        for (Future<?> caller : callers) caller.get();
    }

    private static boolean waitsForOtherSide(ThreadInfo thread) {
        String pair = thread.getThreadName() + " behind " + thread.getLockOwnerName();
        return pair.matches("holdfast-.* behind caller|caller behind holdfast-.*");
    }

    private static boolean isLoadingCode(ThreadInfo thread) {
        return Arrays.stream(thread.getStackTrace())
                .anyMatch(frame -> frame.getClassName().matches(".*ClassLoader|java.lang.invoke.MethodHandleNatives"));
    }
}
