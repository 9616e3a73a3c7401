// SPDX-License-Identifier: MIT
package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The client's own threads never wait behind a virtual thread. */
@Timeout(120)
class BusyProgramTest {
    static final int CALLERS = 16;

    final AtomicInteger rounds = new AtomicInteger();
    final List<Future<?>> callers = new ArrayList<>();
    final Set<Thread> threadsOfCallers = ConcurrentHashMap.newKeySet();
    volatile boolean isOver;

    /** All who queue for a monitor behind a virtual thread must wait until it gets a carrier. */
    @Test
    void callersShareLocksOnlyWhereVirtualThreadsNeverGo() throws Exception {
        Set<String> shared = new TreeSet<>();
        try (Store store = Support.open()) {
            startCallers(store, Executors.newCachedThreadPool(task -> new Thread(task, "caller")));
            for (int sample = 0; sample < 300; sample++) {
                shared.addAll(sampleSharedLocks());
                Thread.sleep(1);
            }
            stopCallers();
        }
        assertEquals(Set.of(), shared);
    }

    @Test
    void virtualThreadsNeverEnterTheConversation() throws Exception {
        try (Store store = Support.open()) {
            startCallers(store, Executors.newVirtualThreadPerTaskExecutor());
            for (int sample = 0; sample < 300; sample++) {
                for (Thread caller : threadsOfCallers) {
                    assertFalse(isIn(caller.getStackTrace(), "holdfast.internal.agent.Conversation.*"));
                }
                Thread.sleep(1);
            }
            stopCallers();
        }
    }

    private void startCallers(Store store, ExecutorService threads) throws Exception {
        for (int i = 0; i < CALLERS; i++) {
            String name = "invoice:" + i;
            callers.add(threads.submit(() -> {
                threadsOfCallers.add(Thread.currentThread());
                while (!isOver) useLock(store, name);
                return null;
            }));
        }
        threads.shutdown();
        Support.until(() -> rounds.get() > 10 * CALLERS);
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

    private static List<String> sampleSharedLocks() {
        Map<Long, ThreadInfo> threads = Arrays.stream(
                        ManagementFactory.getThreadMXBean().dumpAllThreads(false, false))
                .collect(Collectors.toMap(ThreadInfo::getThreadId, thread -> thread));
        return threads.values().stream()
                .filter(thread -> waitsForOtherSide(thread) && !isLoadingCode(thread))
                .filter(thread -> !sendsItself(thread) && !sendsItself(threads.get(thread.getLockOwnerId())))
                .map(ThreadInfo::getLockName)
                .toList();
    }

    private static boolean sendsItself(ThreadInfo thread) {
        return isIn(thread.getStackTrace(), "holdfast.internal.base.Inbox.executeHereIfIdle");
    }

    private static boolean waitsForOtherSide(ThreadInfo thread) {
        String pair = thread.getThreadName() + " behind " + thread.getLockOwnerName();
        return pair.matches("holdfast-.* behind caller|caller behind holdfast-.*");
    }

    private static boolean isLoadingCode(ThreadInfo thread) {
        return isIn(thread.getStackTrace(), "(.*ClassLoader|java.lang.invoke.MethodHandleNatives)[.].*");
    }

    private static boolean isIn(StackTraceElement[] stack, String methods) {
        return Arrays.stream(stack)
                .anyMatch(frame -> (frame.getClassName() + "." + frame.getMethodName()).matches(methods));
    }
}
