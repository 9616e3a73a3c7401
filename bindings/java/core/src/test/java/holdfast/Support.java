// SPDX-License-Identifier: MIT
package holdfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import holdfast.internal.base.Daemons;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Platform;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.function.Executable;

/** What the tests of the client share. */
final class Support {
    static final Duration PATIENCE = Duration.ofSeconds(60);
    static final Option NO_WAIT = Option.waitAtMost(Duration.ZERO);
    static final Option KEEP = Option.keep(Duration.ofHours(1));

    private Support() {}

    /** Opens a store in memory, or the one that the property "store" names. */
    static Store open(Option... options) {
        return Store.open(System.getProperty("store", "memory:"), options);
    }

    /** Returns the URL of a store that several agents can share. */
    static String newSharedStore(Path folder) {
        if (!Platform.IS_WINDOWS) return "sqlite://" + folder + "/locks.db";
        String server = System.getenv("HOLDFAST_TEST_REDIS");
        assumeTrue(server != null, "Windows has no SQLite store, so this test needs HOLDFAST_TEST_REDIS");
        return server + "?prefix=" + UUID.randomUUID() + ":";
    }

    static HoldfastException assertCode(String code, Executable call) {
        HoldfastException error = assertThrows(HoldfastException.class, call);
        assertEquals(code, error.code(), error.getMessage());
        return error;
    }

    static <T> FutureTask<T> start(Callable<T> call) {
        FutureTask<T> task = new FutureTask<>(call);
        Daemons.start("test", task);
        return task;
    }

    static <T> T inOtherThread(Callable<T> call) throws Exception {
        return start(call).get(PATIENCE.toSeconds(), TimeUnit.SECONDS);
    }

    /** Tells whether another thread can take the lock now. */
    static boolean isFree(ThreadLock lock) throws Exception {
        return inOtherThread(() -> {
            boolean isTaken = lock.tryLock();
            if (isTaken) lock.unlock();
            return isTaken;
        });
    }

    static void until(Callable<Boolean> condition) throws Exception {
        Deadline deadline = Deadline.in(PATIENCE.toMillis());
        while (!condition.call()) {
            assertTrue(deadline.left() > 0, "waited in vain");
            Thread.sleep(10);
        }
    }
}
