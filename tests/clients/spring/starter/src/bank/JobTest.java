// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.await;
import static bank.Support.standbys;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.Store;
import holdfast.spring.HoldfastAutoConfiguration;
import holdfast.spring.Once;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.autoconfigure.context.LifecycleAutoConfiguration;
import org.springframework.boot.autoconfigure.context.PropertyPlaceholderAutoConfiguration;
import org.springframework.boot.autoconfigure.task.TaskSchedulingAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.retry.annotation.Backoff;
import org.springframework.retry.annotation.EnableRetry;
import org.springframework.retry.annotation.Retryable;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.support.ScheduledMethodRunnable;

/** Several applications on one store. In each of them, the scheduler calls the job a single time, at the start. */
class JobTest {
    private static final long NEVER_AGAIN = 86_400_000;

    @EnableRetry
    @EnableScheduling
    @ImportAutoConfiguration({
        AopAutoConfiguration.class,
        LifecycleAutoConfiguration.class,
        PropertyPlaceholderAutoConfiguration.class,
        TaskSchedulingAutoConfiguration.class,
        HoldfastAutoConfiguration.class
    })
    static class Machine {}

    record Job(Callable<?> work) {}

    static class TakingOver {
        private final Job job;

        TakingOver(Job job) {
            this.job = job;
        }

        @Scheduled(fixedDelay = NEVER_AGAIN)
        @Retryable(retryFor = IOException.class, backoff = @Backoff(1))
        @Once(key = "'${job}'", every = "360d")
        void run() throws Exception {
            job.work().call();
        }
    }

    static class Skipping {
        private final Job job;

        Skipping(Job job) {
            this.job = job;
        }

        @Scheduled(fixedDelay = NEVER_AGAIN)
        @Once(key = "'${job}'", every = "360d", skipIfBusy = true)
        void run() throws Exception {
            job.work().call();
        }
    }

    private final String name = Support.newName();
    private final List<ConfigurableApplicationContext> machines = new ArrayList<>();
    private final List<String> log = new CopyOnWriteArrayList<>();
    private final CountDownLatch finish = new CountDownLatch(1);

    private static ConfigurableApplicationContext start(String name, Class<?> type, Job job, String... properties) {
        return new SpringApplicationBuilder(Machine.class, type)
                .web(WebApplicationType.NONE)
                .registerShutdownHook(false)
                .properties("holdfast.url=" + Support.SHARED_STORE, "job=" + name, "holdfast.shutdown-timeout=2m")
                .properties(properties)
                .initializers(context -> context.getBeanFactory().registerSingleton("job", job))
                .run();
    }

    private ConfigurableApplicationContext start(Class<?> type, Callable<?> work, String... properties) {
        ConfigurableApplicationContext machine = start(name, type, new Job(work), properties);
        machines.add(machine);
        return machine;
    }

    /** Starts a machine whose run lasts until {@link #finish}, and then ends as given. */
    private ConfigurableApplicationContext startFirst(Callable<?> ending, String... properties) {
        Callable<?> work = () -> {
            log.add("first");
            await(finish);
            return ending.call();
        };
        ConfigurableApplicationContext machine = start(TakingOver.class, work, properties);
        await(() -> log.contains("first"));
        return machine;
    }

    /** Returns after the scheduler's only thread has made its call, and has become free again. */
    private ConfigurableApplicationContext startSecond(Class<?> type, Callable<?> work) throws InterruptedException {
        ConfigurableApplicationContext machine = start(type, work);
        CountDownLatch free = new CountDownLatch(1);
        machine.getBean(TaskScheduler.class).schedule(free::countDown, Instant.now());
        await(free);
        return machine;
    }

    private static Object failure() {
        throw new IllegalStateException("the job fails, as the test intends");
    }

    @AfterEach
    void stop() {
        finish.countDown();
        machines.forEach(ConfigurableApplicationContext::close);
        await(() -> standbys() == 0);
    }

    @Test
    void aStandbyDoesNothingAfterASuccess() throws Exception {
        startFirst(() -> null);
        startSecond(TakingOver.class, () -> log.add("second"));
        assertEquals(1, standbys());
        finish.countDown();
        await(() -> standbys() == 0);
        assertEquals(List.of("first"), log);
    }

    @Test
    void aStandbyTakesOverAfterAFailureAndHasItsOwnRetries() throws Exception {
        AtomicInteger tries = new AtomicInteger();
        startFirst(JobTest::failure);
        startSecond(TakingOver.class, () -> {
            if (tries.incrementAndGet() < 3) throw new IOException();
            return log.add("second");
        });
        finish.countDown();
        await(() -> standbys() == 0);
        startSecond(TakingOver.class, () -> log.add("third"));
        assertEquals(List.of("first", "second"), log);
    }

    @Test
    void aCallFromOwnCodeReturnsOnlyWhenTheJobIsDone() throws Exception {
        startFirst(JobTest::failure);
        TakingOver bean = startSecond(TakingOver.class, () -> log.add("second")).getBean(TakingOver.class);
        FutureTask<List<String>> logAtReturn = new FutureTask<>(() -> {
            bean.run();
            return List.copyOf(log);
        });
        new Thread(logAtReturn).start();
        assertThrows(TimeoutException.class, () -> logAtReturn.get(500, TimeUnit.MILLISECONDS));
        finish.countDown();
        assertEquals(List.of("first", "second"), logAtReturn.get());
    }

    @Test
    void anotherScheduledMethodWaitsForTheJobToo() throws Exception {
        startFirst(JobTest::failure);
        TakingOver bean = startSecond(TakingOver.class, () -> log.add("second")).getBean(TakingOver.class);
        Callable<Object> caller = () -> {
            bean.run();
            return null;
        };
        FutureTask<Object> task = new FutureTask<>(caller);
        Future<?> scheduled = Support.inBackground(() -> {
            new ScheduledMethodRunnable(task, "run").run();
            return task.get();
        });
        assertThrows(TimeoutException.class, () -> scheduled.get(500, TimeUnit.MILLISECONDS));
        finish.countDown();
        scheduled.get();
        assertEquals(List.of("first", "second"), log);
    }

    @Test
    void aJobThatSkipsDoesNotStandBy() throws Exception {
        startFirst(JobTest::failure);
        startSecond(Skipping.class, () -> log.add("second"));
        assertEquals(0, standbys());
        assertEquals(List.of("first"), log);
    }

    @Test
    void aStandbyEndsWithItsApplication() throws Exception {
        startFirst(JobTest::failure);
        startSecond(TakingOver.class, () -> log.add("second")).close();
        await(() -> standbys() == 0);
        assertEquals(List.of("first"), log);
    }

    @Test
    void aJobThatFinishesDuringTheShutdownIsDone() throws Exception {
        ConfigurableApplicationContext first = startFirst(() -> null);
        Thread closing = new Thread(first::close);
        closing.start();
        await(() -> closing.getState() == Thread.State.TIMED_WAITING);
        finish.countDown();
        closing.join();
        startSecond(TakingOver.class, () -> log.add("second"));
        assertEquals(List.of("first"), log);
    }

    /** The store closes after the scheduler has interrupted the job, so the job's release still gets through. */
    @Test
    void aJobThatTheShutdownInterruptsIsFreeAtOnceAndNotDone() throws Exception {
        Callable<?> stopsEarly = () -> {
            log.add("first");
            while (!Thread.currentThread().isInterrupted()) LockSupport.park();
            return null;
        };
        String[] impatient = {"spring.lifecycle.timeout-per-shutdown-phase=10ms"};
        ConfigurableApplicationContext first = start(TakingOver.class, stopsEarly, impatient);
        await(() -> log.contains("first"));
        first.close();
        try (Store store = Store.open(Support.SHARED_STORE)) {
            assertFalse(store.asLock(name).isLocked());
        }
        startSecond(Skipping.class, () -> log.add("second"));
        assertEquals(List.of("first", "second"), log);
    }

    @Test
    @Tag("slow")
    void aStandbyTakesOverAfterADeath() throws Exception {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        String path = System.getProperty("java.class.path");
        String store = "-Dstore=" + Support.SHARED_STORE;
        Process victim = new ProcessBuilder(java, "-XX:TieredStopAtLevel=1", "-cp", path, store, "bank.JobTest", name)
                .redirectErrorStream(true)
                .start();
        try (BufferedReader output = victim.inputReader()) {
            assertThat(output.lines().anyMatch("working"::equals)).isTrue();
            startSecond(TakingOver.class, () -> log.add("second"));
            assertEquals(List.of(), log);
        } finally {
            victim.destroyForcibly();
        }
        await(() -> log.contains("second"));
    }

    /** The machine that is killed. Its job lasts as long as the test's pipe is open. */
    public static void main(String[] arguments) {
        start(arguments[0], TakingOver.class, new Job(() -> {
            System.out.println("working");
            System.in.read();
            Runtime.getRuntime().halt(1);
            return null;
        }));
    }
}
