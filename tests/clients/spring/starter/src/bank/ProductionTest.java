// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.APPLICATION;
import static bank.Support.assertCode;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.Codec;
import holdfast.HoldfastException;
import holdfast.JdbcTransactions;
import holdfast.Option;
import holdfast.Store;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import java.nio.file.Path;
import java.time.Duration;
import javax.sql.DataSource;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.DefaultTransactionStatus;

/** The steps of docs/operation/production.md, and a commit that is in doubt. */
class ProductionTest {
    private static final DataSource DATABASE = Support.newDatabase();
    private static final JdbcTemplate JDBC = new JdbcTemplate(DATABASE);

    @EnableTransactionManagement
    static class Till {
        @Once(key = "'charge'")
        @Transactional
        public void charge() {}

        @TransactionLock(key = "'till'")
        @Transactional
        public void run(Runnable work) {
            work.run();
        }
    }

    static class Mailer {
        @Once(key = "'mail'", keep = "forever")
        public void send() {}
    }

    @EnableScheduling
    static class WithScheduling {}

    static class Job {
        @Scheduled(cron = "0 0 2 * * *", zone = "Europe/Berlin")
        @Once(key = "'statistics'")
        public void run() {}

        public static void main(String[] arguments) {
            var unscheduled = APPLICATION.withBean(Job.class);
            unscheduled.run(context -> System.out.println("without scheduling: " + context.getStartupFailure()));
            unscheduled
                    .withUserConfiguration(WithScheduling.class)
                    .run(context -> System.out.println("with scheduling: " + context.getStartupFailure()));
        }
    }

    /** Its connection breaks just after each commit. */
    @SuppressWarnings("serial")
    static class BreakingManager extends JdbcTransactionManager {
        BreakingManager() {
            super(DATABASE);
        }

        @Override
        protected void doCommit(DefaultTransactionStatus status) {
            super.doCommit(status);
            JDBC.execute(
                    Support.isPostgresql() ? "SELECT pg_terminate_backend(pg_backend_pid())" : "KILL CONNECTION_ID()");
        }
    }

    @BeforeAll
    static void install() {
        new JdbcTransactions(DATABASE).installGuardsWithTakeOver(Duration.ofSeconds(30));
    }

    @Test
    void theInstallerTurnsTakeOverOn() {
        assertCode("HF_EINVALID", () -> new JdbcTransactions(DATABASE).installGuardsWithTakeOver(Duration.ZERO));
        String query = Support.isPostgresql() ? "SELECT holdfast_silence()" : "SELECT seconds FROM holdfast_take_over";
        assertEquals(30, JDBC.queryForObject(query, Integer.class));
    }

    @Test
    void aMarkIsKeptForEver() {
        APPLICATION.withBean(JdbcTransactionManager.class, DATABASE).withBean(Till.class).run(context -> {
            context.getBean(Till.class).charge();
            new JdbcTransactions(context.getBean(Store.class), DATABASE)
                    .once("fee", Codec.TEXT, tx -> "paid", Option.keepForever(), Option.every("year"));
        });
        assertThat(JDBC.queryForList("SELECT 1 FROM holdfast_done WHERE expires_at > '5000-01-01'")).hasSize(2);
        APPLICATION.withBean(Mailer.class).run(context ->
                assertThat(context).getFailure().hasStackTraceContaining("only a database keeps a mark for ever"));
    }

    static class Before {
        @Once(key = "#key", request = "#key", keep = "1h")
        public void charge(String key) {}
    }

    static class After {
        @Once(key = "#key", request = "#key", keep = "1h")
        @Transactional
        public void charge(String key) {}
    }

    @Test
    void doneWorkIsNotRepeatedOnceItsMethodHasATransaction() {
        var both = APPLICATION.withUserConfiguration(Support.WithTransactions.class, Before.class, After.class);
        both.withBean(JdbcTransactionManager.class, Support.newDatabase())
                .withPropertyValues("holdfast.guards.install=true")
                .run(context -> {
                    context.getBean(Before.class).charge("old");
                    assertThat(assertCode("HF_MISMATCH", () -> context.getBean(After.class).charge("old")))
                            .hasMessageContaining("@Transactional");
                    for (int i = 0; i < 2; i++) context.getBean(After.class).charge("new");
                });
    }

    @Test
    void aLocalStoreIsRefused() {
        var requiring = APPLICATION.withPropertyValues("holdfast.require-shared=true");
        requiring.run(context -> assertThat(context).getFailure().hasStackTraceContaining("no other machine"));
        requiring.withPropertyValues("holdfast.lazy=true").run(context -> {
            for (int i = 0; i < 2; i++) assertCode("HF_EUNSUPPORTED", () -> context.getBean(Store.class).lock("a"));
        });
        String server = System.getenv("SPRING_DATASOURCE_URL")
                .replaceFirst("jdbc:(\\w+)://(.*)\\?user=(\\w+).*", "$1://$3@$2")
                .replace("mariadb:", "mysql:");
        requiring.withPropertyValues("holdfast.url=" + server).run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    void onlyTheCommitOfATransactionLockCanBeInDoubt() {
        APPLICATION.withBean(BreakingManager.class).withBean(Till.class).run(context -> {
            Till till = context.getBean(Till.class);
            Runnable failing = () -> JDBC.execute("SELECT missing");
            assertThat(HoldfastException.isInDoubt(assertThrows(Exception.class, () -> till.run(failing)))).isFalse();
            assertThat(HoldfastException.isInDoubt(assertThrows(Exception.class, () -> till.run(() -> {})))).isTrue();
        });
    }

    @Test
    void aJobWithoutItsZoneLogsAnErrorAndTheApplicationStarts(@TempDir Path empty) throws Exception {
        String java = ProcessHandle.current().info().command().orElseThrow();
        ProcessBuilder job = new ProcessBuilder(
                java, "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"), Job.class.getName());
        job.redirectErrorStream(true).environment().put("TZDIR", empty.toString());
        assertThat(new String(job.start().getInputStream().readAllBytes()))
                .containsSubsequence("without scheduling: null", "Job.run will fail", "with scheduling: null")
                .containsOnlyOnce("will fail")
                .contains("Europe/Berlin", "tzdata");
        APPLICATION.withBean(Job.class).run(context -> assertThat(context).hasNotFailed());
    }
}
