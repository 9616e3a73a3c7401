// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.APPLICATION;
import static bank.Support.assertCode;
import static bank.Support.await;
import static bank.Support.inBackground;
import static bank.Support.standbys;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.spring.LockContext;
import holdfast.spring.Once;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import javax.sql.DataSource;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ApplicationContext;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.support.ScheduledMethodRunnable;
import org.springframework.test.util.ReflectionTestUtils;
import org.springframework.transaction.annotation.Transactional;

/** Applications with holdfast.lazy=true, which start while their Redis is down. */
@ExtendWith(OutputCaptureExtension.class)
class LazyTest {
    private static final String LAZY = "holdfast.lazy=true";

    private final int port;
    private final String url;
    private Process redis;

    @TempDir
    Path folder;

    LazyTest() throws IOException {
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            port = free.getLocalPort();
        }
        url = "redis://127.0.0.1:" + port;
    }

    private void startRedis() throws IOException {
        redis = new ProcessBuilder("redis-server", "--bind", "127.0.0.1", "--port", "" + port)
                .directory(folder.toFile())
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
    }

    @AfterEach
    void stopRedis() throws InterruptedException {
        if (redis != null) redis.destroyForcibly().waitFor();
        await(() -> standbys() == 0);
    }

    private static String health(ApplicationContext context) {
        Object health = ReflectionTestUtils.invokeMethod(context.getBean("holdfastHealthIndicator"), "health");
        return health.toString();
    }

    @Test
    void byDefaultTheApplicationDoesNotStart() {
        APPLICATION.withPropertyValues("holdfast.url=" + url).run(context -> assertThat(context).hasFailed());
    }

    @Test
    void aGuardedCallWaitsForTheStore() {
        DataSource database = Support.newTenant();
        var application = Support.applicationOn(database)
                .withPropertyValues(LAZY, "holdfast.url=" + url, "holdfast.guards.install=true");
        application.run(context -> {
            Teller teller = context.getBean(Teller.class);
            Future<String> call = inBackground(() -> teller.locked("wallet", () -> Support.depositIn(database)));
            assertThat(health(context)).startsWith("DOWN");
            startRedis();
            assertEquals("paid", call.get());
            assertEquals(1, Support.balanceIn(database));
            assertThat(health(context)).startsWith("UP").contains("shared=true");
        });
    }

    @Test
    void theAdaptersReportTheOutage(CapturedOutput output) {
        String[] ownRedis = {"holdfast.url=spring.data.redis", "spring.data.redis.url=" + url};
        APPLICATION.withPropertyValues(LAZY).withPropertyValues(ownRedis).run(context -> {
            LockProvider provider = context.getBean(LockProvider.class);
            var task = new LockConfiguration(Instant.now(), "task", Duration.ofHours(1), Duration.ZERO);
            assertCode("HF_EUNREACHABLE", () -> provider.lock(task));
            assertCode("HF_EUNREACHABLE", context.getBean(LockRegistry.class).obtain("import")::tryLock);
            startRedis();
            await(() -> health(context).startsWith("UP"));
            provider.lock(task).orElseThrow().unlock();
            assertThat(output).containsOnlyOnce("The locks are kept in " + url);
        });
    }

    @EnableScheduling
    static class Job {
        static final CountDownLatch DONE = new CountDownLatch(1);

        @Scheduled(fixedDelay = 86_400_000)
        @Once(key = "'job'", every = "day")
        public void run() {
            DONE.countDown();
        }
    }

    @Test
    void aScheduledJobStandsByUntilTheStoreIsUp() {
        APPLICATION.withPropertyValues(LAZY, "holdfast.url=" + url).withUserConfiguration(Job.class).run(context -> {
            await(() -> standbys() > 0);
            startRedis();
            await(Job.DONE);
        });
    }

    /** The test makes the scheduler's calls. */
    static class EachSecond {
        static final List<Instant> PERIODS = new CopyOnWriteArrayList<>();

        @Scheduled(fixedRate = 1000)
        @Once(key = "'plain'", every = "1s")
        public void plain() {
            PERIODS.add(Instant.parse(LockContext.current().period()));
        }

        @Scheduled(fixedRate = 1000)
        @Once(key = "'guarded'", every = "1s")
        @Transactional
        public void guarded() {
            PERIODS.add(Instant.parse(LockContext.current().period()));
        }
    }

    /** Returns after the call's period has ended. */
    private static Instant callAsScheduler(Object bean, String method) throws Exception {
        Instant called = Instant.now();
        new ScheduledMethodRunnable(bean, EachSecond.class.getMethod(method)).run();
        Thread.sleep(1500);
        return called;
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "guarded"})
    void theFirstAndTheLastCallOfAnOutageRunForTheirOwnPeriods(String method, CapturedOutput output) {
        EachSecond.PERIODS.clear();
        var application = Support.applicationOn(Support.newTenant())
                .withPropertyValues(LAZY, "holdfast.url=" + url, "holdfast.guards.install=true");
        application.withUserConfiguration(EachSecond.class).run(context -> {
            EachSecond job = context.getBean(EachSecond.class);
            callAsScheduler(job, method);
            Instant second = callAsScheduler(job, method);
            Instant last = callAsScheduler(job, method);
            Instant afterLastPeriod = Instant.now().minusSeconds(1);
            startRedis();
            await(() -> EachSecond.PERIODS.size() == 2 && standbys() == 0);
            assertThat(EachSecond.PERIODS.get(0)).isBefore(second.minusSeconds(1));
            assertThat(EachSecond.PERIODS.get(1)).isBetween(last.minusSeconds(1), afterLastPeriod);
            assertThat(output).contains("stands by until the store is up");
        });
    }

    @Test
    void aScheduledJobStandsByWithoutAQuorum() {
        String nodes = "holdfast.url=redlock://127.0.0.1:%1$d,127.0.0.2:%1$d,127.0.0.3:%1$d".formatted(port);
        APPLICATION.withPropertyValues(LAZY, nodes).withUserConfiguration(Job.class).run(context -> {
            await(() -> standbys() > 0);
        });
    }

    @Test
    void aTestInMemoryStillRunsOnH2() {
        DataSource h2 = new DriverManagerDataSource("jdbc:h2:mem:lazy");
        Support.applicationOn(h2)
                .withPropertyValues(LAZY, "holdfast.guards.install=true")
                .run(context -> assertEquals("done", context.getBean(Teller.class).locked("name", () -> "done")));
    }
}
