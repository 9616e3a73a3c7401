// SPDX-License-Identifier: MIT
package bank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HoldfastException;
import holdfast.spring.HoldfastAutoConfiguration;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.function.Executable;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.autoconfigure.context.PropertyPlaceholderAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** What the tests share. */
final class Support {
    /** The store that several applications of one test share. */
    static final String SHARED_STORE = System.getProperty("store");

    /** An application with the starter, and without a database. */
    static final ApplicationContextRunner APPLICATION = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(
                    AopAutoConfiguration.class,
                    PropertyPlaceholderAutoConfiguration.class,
                    HoldfastAutoConfiguration.class))
            .withPropertyValues("holdfast.url=memory:");

    private static final Duration PATIENCE = Duration.ofMinutes(2);

    private Support() {}

    static String newName() {
        return UUID.randomUUID().toString();
    }

    static HoldfastException assertCode(String code, Executable call) {
        HoldfastException error = assertThrows(HoldfastException.class, call);
        assertEquals(code, error.code(), error.getMessage());
        return error;
    }

    static <T> Future<T> inBackground(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    static <T> List<T> inCrowd(int size, Callable<T> call) throws Exception {
        List<Future<T>> calls = new ArrayList<>();
        for (int i = 0; i < size; i++) calls.add(inBackground(call));
        List<T> results = new ArrayList<>();
        for (Future<T> each : calls) results.add(each.get());
        return results;
    }

    static void await(Callable<Boolean> condition) {
        Awaitility.await().pollInterval(Duration.ofMillis(10)).atMost(PATIENCE).until(condition);
    }

    static void await(CountDownLatch latch) throws InterruptedException {
        if (!latch.await(PATIENCE.toSeconds(), TimeUnit.SECONDS)) throw new AssertionError("waited in vain");
    }
}
