// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import holdfast.Option;
import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import holdfast.Store;
import holdfast.spring.LockContext;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import holdfast.spring.TransactionLocker;
import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

/** A call that could not keep its promise fails, and commits nothing. */
class CallRefusalTest {
    private final String id = Support.newName();

    static class Job {
        @TransactionLock(key = "'job'")
        @Once(key = "'job'", every = "day")
        @Transactional
        void run() {}
    }

    private static ApplicationContextRunner guarded(DataSource database) {
        return Support.applicationOn(database).withPropertyValues("holdfast.guards.install=true");
    }

    private static Executable within(JdbcTransactionManager manager, Runnable work) {
        return () -> new TransactionTemplate(manager).executeWithoutResult(_ -> work.run());
    }

    private static void assertRefused(String code, String reason, Executable call) {
        assertThat(assertCode(code, call)).hasMessageContaining(reason);
    }

    @Test
    void aTransactionOfAnotherManagerIsRefused() {
        DataSource database = Support.newTenant();
        var other = new JdbcTransactionManager(Support.newDatabase());
        guarded(database).withBean("other", JdbcTransactionManager.class, () -> other, bean -> bean.setFallback(true))
                .run(context -> {
                    Runnable locked = () -> context.getBean(Teller.class).skipping(id, () -> depositIn(database));
                    Runnable lockIn = () -> context.getBean(TransactionLocker.class).lockIn(id);
                    var unknown = new JdbcTransactionManager(other.getDataSource());
                    assertRefused("HF_ETRANSACTION", "another manager", within(other, locked));
                    assertRefused("HF_ETRANSACTION", "another manager", within(other, lockIn));
                    assertRefused("HF_ETRANSACTION", "outside that transaction", within(unknown, locked));
                });
        assertThat(balanceIn(database)).isZero();
    }

    @Test
    void aCallThatCannotJoinIsRefused() {
        DataSource database = Support.newTenant();
        guarded(database).withBean(Job.class).run(context -> {
            JdbcTransactionManager manager = context.getBean(JdbcTransactionManager.class);
            SpringGuards guards = new SpringGuards(database);
            Runnable joinFairly = () -> guards.join(context.getBean(Store.class), List.of(id), Option.fair());
            assertRefused("HF_ETRANSACTION", "periodic job", within(manager, context.getBean(Job.class)::run));
            assertRefused("HF_ETRANSACTION", "no transaction is open", () -> guards.lockIn(id));
            assertRefused("HF_EINVALID", "join has only", within(manager, joinFairly));
            assertThatThrownBy(() -> context.getBean(Teller.class).lockedAtOnce(List.of(), () -> "done"))
                    .hasMessageContaining("empty collection");
        });
    }

    @Test
    void aManagerWithoutSynchronizationIsRefused() {
        DataSource database = Support.newTenant();
        guarded(database).run(context -> {
            var manager = new JdbcTransactionManager(database);
            manager.setTransactionSynchronization(JdbcTransactionManager.SYNCHRONIZATION_NEVER);
            var transactions = new SpringTransactions(context.getBean(Store.class), manager, database);
            assertRefused("HF_ETRANSACTION", "synchronization", () -> transactions.run(id, _ -> depositIn(database)));
        });
        assertThat(balanceIn(database)).isZero();
    }

    @Test
    void aSnapshotCannotWriteAfterANewTransactionHasSharedItsLock() {
        DataSource database = Support.newTenant();
        new JdbcTemplate(database).execute("CREATE TABLE copy (balance INT)");
        guarded(database).run(context -> {
            Teller teller = context.getBean(Teller.class);
            assertRefused("HF_ETRANSACTION", "its snapshot hides", () -> teller.atRepeatableRead(() -> {
                teller.locked(id, () -> teller.lockedInNewTransaction(id, () -> depositIn(database)));
                return new JdbcTemplate(database).update("INSERT INTO copy VALUES (?)", balanceIn(database));
            }));
        });
        assertThat(new JdbcTemplate(database).queryForList("SELECT * FROM copy")).isEmpty();
    }

    @Test
    void h2RollsBackWhereProductionWould() {
        DataSource database = new DriverManagerDataSource("jdbc:h2:mem:" + id + ";DB_CLOSE_DELAY=-1");
        new JdbcTemplate(database).execute("CREATE TABLE wallet AS SELECT 1 AS id, 0 AS balance");
        Support.applicationOn(database).run(context -> {
            Teller teller = context.getBean(Teller.class);
            assertRefused("HF_ETRANSACTION", "rollback-only", () -> teller.locked(id, () -> {
                assertThatThrownBy(() -> teller.withoutLock(() -> Integer.valueOf("none")));
                return depositIn(database);
            }));
            assertRefused("HF_RETRY", "loss of its lock", () -> teller.locked(id, () -> {
                context.getBean(Store.class).forceUnlock(id);
                LockContext.current().lost().get();
                return depositIn(database);
            }));
        });
        assertThat(balanceIn(database)).isZero();
    }
}
