// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.JdbcTransactions;
import holdfast.SpringGuards;
import holdfast.Store;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;

/** Callers that lock before their transaction meet callers that lock inside theirs, on a pool of one connection. */
class PoolTest {
    private final String id = Support.newName();
    private final HikariDataSource pool = new HikariDataSource();

    @AfterEach
    void closePool() {
        pool.close();
    }

    private ApplicationContextRunner application(DataSource source) {
        pool.setDataSource(Support.newTenant());
        pool.setMaximumPoolSize(1);
        pool.setTransactionIsolation("TRANSACTION_READ_COMMITTED");
        return Support.applicationOn(source).withPropertyValues("holdfast.guards.install=true");
    }

    private <T> Future<T> startHolder(Callable<T> call) {
        Future<T> holder = inBackground(call);
        Support.await(() -> pool.getHikariPoolMXBean().getThreadsAwaitingConnection() == 1);
        return holder;
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aHolderWithoutAConnectionLetsAJoinerPassAndLocksAgain(boolean isLazy) {
        DataSource source = isLazy ? new LazyConnectionDataSourceProxy(pool) : pool;
        application(source).run(context -> {
            Teller teller = context.getBean(Teller.class);
            Store store = context.getBean(Store.class);
            Callable<String> look = () -> balanceIn(source) + " under " + store.holders(id).size();
            Future<String> seen = teller.withoutLock(() -> {
                balanceIn(source);
                Future<String> holder = startHolder(() -> teller.lockedAtOnce(List.of(id), look));
                teller.withoutTransaction(id, () -> depositIn(source));
                return holder;
            });
            assertEquals("1 under 1", seen.get());
            assertThat(store.holders(id)).isEmpty();
        });
    }

    @Test
    void theCallsWithoutAnnotationsDoSoToo() {
        application(pool).run(context -> {
            Store store = context.getBean(Store.class);
            var transactions = new JdbcTransactions(store, pool);
            Future<Integer> seen = context.getBean(Teller.class).withoutLock(() -> {
                Future<Integer> holder = startHolder(() -> transactions.run(id, tx -> store.holders(id).size()));
                new SpringGuards(pool).join(store, id);
                return holder;
            });
            assertEquals(1, seen.get());
        });
    }

    @Test
    void aHolderKeepsItsLockFromAWaiterWithoutAConnection() {
        application(pool).run(context -> {
            Teller teller = context.getBean(Teller.class);
            Future<String> paid = teller.withoutLock(() -> {
                Future<String> holder = startHolder(() -> teller.locked(id, () -> depositIn(pool)));
                inBackground(() -> assertCode("HF_BUSY", () -> teller.impatient(id, () -> "overtaken"))).get();
                return holder;
            });
            assertEquals("paid", paid.get());
        });
    }

    /** Takes one of two connections for other work. Closing the result gives it back. */
    private Connection occupySecondConnection() throws SQLException {
        pool.setMaximumPoolSize(2);
        return pool.getConnection();
    }

    @Test
    void aHolderKeepsItsLockWhileThePoolIsOnlyBusy() {
        application(pool).run(context -> {
            Teller teller = context.getBean(Teller.class);
            Connection report = occupySecondConnection();
            Future<Integer> seen = teller.withoutLock(() -> {
                Future<Integer> holder = startHolder(() -> teller.lockedAtOnce(List.of(id), () -> balanceIn(pool)));
                inBackground(() -> {
                    Thread.sleep(300); // a holder in a full pool would have given way by now
                    report.close();
                    return null;
                });
                teller.locked(id, () -> depositIn(pool));
                return holder;
            });
            assertEquals(0, seen.get());
        });
    }

    @Test
    @Tag("slow")
    void aHolderGivesWayBeforeItsWaitForABusyPoolTimesOut() {
        application(pool).run(context -> {
            Teller teller = context.getBean(Teller.class);
            pool.setConnectionTimeout(4500);
            Connection report = occupySecondConnection();
            Future<Integer> seen = teller.withoutLock(() -> {
                Future<Integer> holder = startHolder(() -> teller.lockedAtOnce(List.of(id), () -> balanceIn(pool)));
                teller.locked(id, () -> depositIn(pool));
                return holder;
            });
            assertEquals(1, seen.get());
            report.close();
        });
    }

    @Test
    void aMixedCrowdLosesNothing() {
        application(pool).run(context -> {
            Teller teller = context.getBean(Teller.class);
            Callable<Integer> deposit = () -> teller.locked(
                    id, () -> new JdbcTemplate(pool).update("UPDATE wallet SET balance = ?", balanceIn(pool) + 1));
            inCrowd(12, () -> deposit.call() + teller.withoutLock(deposit));
            assertEquals(24, balanceIn(pool));
        });
    }
}
