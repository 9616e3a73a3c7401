// SPDX-License-Identifier: MIT
package bank;

import static org.assertj.core.api.Assertions.assertThat;

import holdfast.Store;
import holdfast.spring.Locked;
import io.r2dbc.spi.ConnectionFactories;
import io.r2dbc.spi.ConnectionFactory;
import java.sql.Connection;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.r2dbc.core.DatabaseClient;
import org.springframework.transaction.annotation.Transactional;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** {@link Locked} around a reactive transaction on PostgreSQL. */
class R2dbcTest {
    /** Each commit waits while the test has the advisory lock 1. */
    private static final String SLOW_COMMITS = """
            CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS
                'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
            CREATE CONSTRAINT TRIGGER pause AFTER UPDATE ON wallet INITIALLY DEFERRED
                FOR EACH ROW EXECUTE FUNCTION pause()""";

    static class Wallet {
        private final DatabaseClient sql;

        Wallet(ConnectionFactory connections) {
            sql = DatabaseClient.create(connections);
        }

        @Locked(key = "'wallet'", lockOnly = true, waitAtMost = "60s")
        @Transactional
        Mono<Void> deposit(Mono<?> rest) {
            return sql.sql("SELECT balance FROM wallet")
                    .mapValue(Integer.class)
                    .one()
                    .flatMap(balance -> sql.sql("UPDATE wallet SET balance = $1").bind(0, balance + 1).then())
                    .then(rest)
                    .then();
        }
    }

    private final DriverManagerDataSource database = Support.newTenant();
    private final JdbcTemplate jdbc = new JdbcTemplate(database);
    private final ConnectionFactory connections =
            ConnectionFactories.get(database.getUrl().replaceFirst("jdbc:(.*//)(.*)\\?user=(.*)", "r2dbc:$1$3@$2"));
    private final ApplicationContextRunner application = Support.APPLICATION
            .withUserConfiguration(Support.WithTransactions.class)
            .withBean(R2dbcTransactionManager.class, () -> new R2dbcTransactionManager(connections))
            .withBean(Wallet.class, connections);

    @Test
    void aTransactionWithoutLockOnlyIsRefusedAtTheStart() {
        application.withBean(AsyncTest.Unguarded.class)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("give lockOnly"));
    }

    static class Blocking {
        @Locked(key = "'wallet'")
        @Transactional
        void work() {}
    }

    @Test
    void aBlockingMethodWithThatManagerIsRefusedToo() {
        application.withBean(Blocking.class)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("a guard needs JDBC"));
    }

    @Test
    void aCrowdLosesNoUpdate() {
        application.run(context -> {
            Wallet wallet = context.getBean(Wallet.class);
            Flux.range(0, 10).flatMap(_ -> wallet.deposit(Mono.empty())).blockLast(AsyncTest.PATIENCE);
            assertThat(Support.balanceIn(database)).isEqualTo(10);
        });
    }

    @Test
    void aCancellationDuringTheWorkRollsBackAndReleases() {
        application.run(context -> {
            CompletableFuture<Void> hasWritten = new CompletableFuture<>();
            Wallet wallet = context.getBean(Wallet.class);
            Disposable call = wallet.deposit(Mono.create(_ -> hasWritten.complete(null))).subscribe();
            Support.await(hasWritten::isDone);
            call.dispose();
            wallet.deposit(Mono.empty()).block(Duration.ofSeconds(25));
            assertThat(Support.balanceIn(database)).isOne();
        });
    }

    @Test
    void aCancellationDuringTheCommitKeepsTheLockUntilItsEnd() {
        jdbc.execute(SLOW_COMMITS);
        application.run(context -> {
            Wallet wallet = context.getBean(Wallet.class);
            try (Connection obstacle = database.getConnection()) {
                obstacle.createStatement().execute("SELECT pg_advisory_lock(1)");
                Disposable call = wallet.deposit(Mono.empty()).subscribe();
                Support.await(() -> !jdbc.queryForList("SELECT 1 FROM pg_locks WHERE NOT granted").isEmpty());
                call.dispose();
                assertThat(AsyncTest.holdersLater(context.getBean(Store.class), "wallet").block()).isEqualTo(1);
            }
            wallet.deposit(Mono.empty()).block(Duration.ofSeconds(25));
            assertThat(Support.balanceIn(database)).isEqualTo(2);
        });
    }
}
