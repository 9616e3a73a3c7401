// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static bank.Support.newName;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.springframework.transaction.support.TransactionSynchronizationManager.registerSynchronization;

import holdfast.Grant;
import holdfast.JdbcTransactions;
import holdfast.SpringGuards;
import holdfast.Store;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.transaction.support.TransactionSynchronization;

/** A transaction that a lock has joined commits only if it still has that lock. */
class ProofTest {
    /** One way to lock inside the open transaction. */
    interface Join {
        Object run(Callable<?> work) throws Exception;
    }

    interface Scene {
        void play(Cashier cashier, Join join) throws Exception;
    }

    private static DataSource database;

    @BeforeAll
    static void createDatabase() {
        database = Support.newTenant();
        new JdbcTransactions(database).installGuards();
    }

    private static List<Join> joinsOf(ApplicationContext context) {
        Store store = context.getBean(Store.class);
        String name = newName();
        return List.of(
                work -> context.getBean(Cashier.class).locked(name, work),
                work -> context.getBean(Teller.class).locked(name, work),
                work -> {
                    new SpringGuards(database).join(store, name);
                    return work.call();
                },
                work -> {
                    try (Grant grant = store.lock(name)) {
                        grant.guard(DataSourceUtils.getConnection(database));
                        return work.call();
                    }
                });
    }

    /** Plays the scene with each join, and checks how many deposits it commits. */
    private static void check(int deposits, Scene scene) {
        var application = Support.applicationOn(database);
        application.withBean(Cashier.class).run(context -> {
            for (Join join : joinsOf(context)) {
                int before = balanceIn(database);
                scene.play(context.getBean(Cashier.class), join);
                assertEquals(before + deposits, balanceIn(database));
            }
        });
    }

    /** On MySQL, it leaves the connection as a deadlock does, and goes on. */
    private static String depositAndHideAFailure() {
        JdbcTemplate jdbc = new JdbcTemplate(database);
        depositIn(database);
        if (!Support.isPostgresql()) jdbc.execute("ROLLBACK");
        assertThrows(DataAccessException.class, () -> jdbc.execute("SELECT missing FROM wallet"));
        return Support.isPostgresql() ? "paid" : depositIn(database);
    }

    @Test
    void aHiddenFailureIsNoSuccess() {
        check(0, (cashier, join) -> {
            List<String> heard = new ArrayList<>();
            assertCode("HF_ETRANSACTION", () -> cashier.request(() -> {
                Habits.afterCommit(() -> heard.add("committed"));
                return join.run(ProofTest::depositAndHideAFailure);
            }));
            assertThat(heard).isEmpty();
        });
    }

    @Test
    void aLockInACallbackBeforeTheCommitIsProvedToo() {
        check(0, (cashier, join) -> assertCode("HF_ETRANSACTION", () -> cashier.request(() -> {
            registerSynchronization(new TransactionSynchronization() {
                @Override
                public void beforeCommit(boolean readOnly) {
                    assertDoesNotThrow(() -> join.run(ProofTest::depositAndHideAFailure));
                }
            });
            return null;
        })));
    }

    @Test
    void aCallThatHasBegunTheTransactionRefusesACommitInsideItsWork() {
        assumeFalse(Support.isPostgresql());
        Support.applicationOn(database).withBean(Cashier.class).run(context -> {
            int before = balanceIn(database);
            assertCode("HF_ETRANSACTION", () -> context.getBean(Cashier.class).locked(newName(), () -> {
                new JdbcTemplate(database).execute("DROP TABLE IF EXISTS nothing");
                return depositIn(database);
            }));
            assertEquals(before, balanceIn(database));
        });
    }

    @Test
    void aNestedTransactionMayCommitOrRollBackItsLock() {
        check(3, (cashier, join) -> {
            cashier.request(() -> cashier.nested(() -> join.run(() -> depositIn(database))));
            cashier.atReadCommitted(() -> {
                depositIn(database);
                assertThrows(ArithmeticException.class, () -> cashier.nested(() -> join.run(() -> {
                    throw new ArithmeticException(depositIn(database));
                })));
                return depositIn(database);
            });
        });
    }

    @Test
    void workThatCommitsOrRollsBackAsItsLastStepFails() {
        check(1, (cashier, join) -> {
            for (String end : List.of("COMMIT", "ROLLBACK")) {
                assertCode("HF_ETRANSACTION", () -> cashier.request(() -> join.run(() -> {
                    depositIn(database);
                    return new JdbcTemplate(database).update(end);
                })));
            }
        });
    }
}
