// SPDX-License-Identifier: MIT
package bank;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Without strict mode, each wrong place gets one warning. It shares the application of TransactionTest. */
@SpringBootTest(
        classes = Bank.class,
        properties = {
            "holdfast.url=memory:",
            "holdfast.guards.install=true",
            "spring.datasource.hikari.maximum-pool-size=3"
        })
class LenientTest extends NestedCalls {
    @ParameterizedTest
    @ValueSource(classes = {SameBean.class, Facade.class, UnlockInside.class, CloseInside.class})
    void eachHabitWarnsOnce(Class<? extends Settlement> habit, CapturedOutput output) throws Exception {
        lostBy(habit);
        assertThat(output).containsOnlyOnce(habit.getName() + ".settle(");
    }

    @Test
    void anUnlockAfterTheCommitIsNoMistake(CapturedOutput output) throws Exception {
        teller.withoutLock(() -> {
            store.asLock(id).lock();
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCommit() {
                    store.asLock(id).unlock();
                }
            });
            return deposit();
        });
        assertThat(output).doesNotContain("afterCommit");
    }

    @Test
    void whatStrictModeMendsOnlyWarns(CapturedOutput output) throws Exception {
        for (int i = 0; i < 2; i++) {
            int before = balance();
            assertThat(teller.readOnly(() -> lockAfterOutdatedRead(this::read))).containsOnly(before);
            teller.onceInStore(id + i, () -> teller.withoutLock(this::decline));
            assertThat(teller.onceInStore(id + i, () -> "again")).isEqualTo("declined");
            teller.locked(id, () -> afterCommit(() -> teller.inNewTransaction(this::deposit)));
        }
        assertThat(output)
                .containsOnlyOnce("values from before the lock")
                .containsOnlyOnce("is marked as done, although")
                .containsOnlyOnce("a transaction without a guard");
    }
}
