// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.await;
import static org.assertj.core.api.Assertions.assertThat;

import holdfast.HoldfastException;
import holdfast.Store;
import holdfast.spring.LockContext;
import holdfast.spring.Once;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;

/** A method whose periods come from its {@code @Scheduled}. */
class CronTest {
    private static final List<String> RUNS = new CopyOnWriteArrayList<>();

    @EnableScheduling
    static class Scheduling {}

    static class Job {
        @Scheduled(cron = "${job.cron}", zone = "${job.zone:}")
        @Once(key = "'${job.name}'", every = "${job.every:}", offset = "${job.offset:}")
        void run() {
            RUNS.add(LockContext.current().period());
        }
    }

    static class Kept {
        @Scheduled(cron = "* * * * * *")
        @Once(key = "'kept'", keep = "1h")
        void run() {
            RUNS.add(LockContext.current().period());
        }
    }

    private static ApplicationContextRunner application(String cron, String... properties) {
        return Support.APPLICATION
                .withUserConfiguration(Job.class)
                .withPropertyValues("job.name=" + Support.newName(), "job.cron=" + cron)
                .withPropertyValues(properties);
    }

    @BeforeEach
    void forgetRuns() {
        RUNS.clear();
    }

    @Test
    void twoSchedulersRunEachTimeOnce() {
        var machine = application("0/3,1/3 * * * * ?", "holdfast.url=" + Support.SHARED_STORE)
                .withUserConfiguration(Scheduling.class);
        machine.run(first -> machine.run(second -> {
            assertThat(second).hasNotFailed();
            int alone = RUNS.size();
            await(() -> RUNS.size() >= alone + 3);
        }));
        assertThat(RUNS).doesNotHaveDuplicates().noneMatch(label -> Instant.parse(label).getEpochSecond() % 3 == 2);
    }

    @ParameterizedTest
    @CsvSource({"Asia/Shanghai", "GMT+8:00", "CTT"})
    void theZoneIsThatOfTheSchedule(String zone) {
        application("0 0 2 29 2 ?", "job.zone=" + zone).run(context -> {
            context.getBean(Job.class).run();
            context.getBean(Job.class).run();
        });
        assertThat(RUNS).singleElement().asString().endsWith("-02-28T18:00:00Z");
    }

    @Test
    void anEditedTimeRepeatsNothing() {
        String name = "job.name=" + Support.newName();
        for (String cron : List.of("0 0 3 29 2 ?", "0 0 2 29 2 ?")) {
            application(cron, name, "holdfast.url=" + Support.SHARED_STORE)
                    .run(context -> context.getBean(Job.class).run());
        }
        assertThat(RUNS).hasSize(1);
    }

    @Test
    void aWaitBehindAHungRunEndsWithThePeriod() {
        String name = Support.newName();
        application("* * * * * *", "job.name=" + name).run(context -> {
            try (var _ = context.getBean(Store.class).lock(name)) {
                assertThat(CompletableFuture.runAsync(context.getBean(Job.class)::run))
                        .failsWithin(Duration.ofSeconds(30))
                        .withThrowableOfType(ExecutionException.class)
                        .withCauseInstanceOf(HoldfastException.Busy.class);
            }
        });
        assertThat(RUNS).isEmpty();
    }

    @Test
    void keepWithoutEveryHasNoPeriods() {
        Support.APPLICATION.withUserConfiguration(Kept.class).run(context -> context.getBean(Kept.class).run());
        assertThat(RUNS).containsOnlyNulls();
    }

    @ParameterizedTest
    @CsvSource({"-", "0 0 0 30 2 ?"})
    void aScheduleThatIsOffRefusesOnlyCalls(String cron) {
        application(cron).run(context -> Support.assertCode("HF_EINVALID", context.getBean(Job.class)::run));
    }

    @ParameterizedTest
    @CsvSource({"0 25 * * *, 0, no period", "0 3 30 2 *, 0, never fires", "'', 2h, remove offset"})
    void aFaultyExpressionStopsTheStart(String every, String offset, String cause) {
        application("0 0 2 * * ?", "job.every=" + every, "job.offset=" + offset)
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining(cause));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            0 */45 * * * *     | 45m         | 0  | true
            0 0 0 */3 * *      | 3d          | 0  | true
            0 0 9,17 * * *     | 12h         | 9h | true
            0 0 9 * * *        | 0 9 * * 1-5 | 0  | true
            0 0 9,17 * * *     | 12h         | 0  | false
            0 0 * * * MON-FRI  | day         | 1h | false
            0 0 * * * *        | 0 0 2 * * * | 0  | false
            0 30 2 * * *       | daily       | 2h | false
            0 0 2,3 L * *      | month       | 0  | false
            """)
    void swallowedTimesStopTheStart(String cron, String every, String offset, boolean isRefused) {
        application(cron, "job.every=" + every, "job.offset=" + offset).run(context -> {
            if (isRefused) assertThat(context).getFailure().hasMessageContaining("skips some of its scheduled times");
            else assertThat(context).hasNotFailed();
        });
    }
}
