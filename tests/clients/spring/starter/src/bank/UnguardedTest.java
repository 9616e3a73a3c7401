// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.balanceIn;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static bank.Support.under;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.Store;
import holdfast.ThreadLock;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.jdbc.core.JdbcTemplate;

/** holdfast.guards.enabled=false, on a database without Holdfast's schema. */
@ExtendWith(OutputCaptureExtension.class)
class UnguardedTest {
    private static final String SETTING = "holdfast.guards.enabled=false";

    private final String id = Support.newName();
    private final DataSource source = Support.newTenant();
    private final ApplicationContextRunner application = Clerk.withoutGuards(source);

    private int deposit() {
        return new JdbcTemplate(source).update("UPDATE wallet SET balance = ?", balanceIn(source) + 1);
    }

    @Test
    void eachFormKeepsItsLockUntilTheCommit(CapturedOutput output) {
        application.run(context -> {
            Clerk clerk = context.getBean(Clerk.class);
            ThreadLock lock = context.getBean(Store.class).asLock(id);
            inCrowd(4, () -> clerk.locked(id, this::deposit)
                    + clerk.request(() -> clerk.locked(id, () -> 0) + deposit())
                    + clerk.request(() -> under(lock, this::deposit))
                    + clerk.inSnapshot(() -> under(lock, this::deposit))
                    + under(lock, () -> clerk.inSnapshot(this::deposit)));
        });
        assertEquals(20, balanceIn(source));
        assertThat(output).containsOnlyOnce(SETTING).contains("the database checks nothing");
    }

    @Test
    void aLostLockForbidsTheCommit() {
        application.run(context -> {
            Clerk clerk = context.getBean(Clerk.class);
            ThreadLock lock = context.getBean(Store.class).asLock(id);
            Callable<Boolean> call = () -> clerk.locked(id, () -> deposit() == 1 && lock.forceUnlock());
            assertCode("HF_LOST", call::call);
            assertCode("HF_LOST", () -> clerk.request(call));
        });
        assertEquals(0, balanceIn(source));
    }

    @Test
    void anOldSnapshotOverwritesNothing() {
        application.run(context -> {
            Clerk clerk = context.getBean(Clerk.class);
            assertThatThrownBy(() -> clerk.inSnapshot(() -> {
                balanceIn(source);
                inBackground(() -> clerk.locked(id, this::deposit)).get();
                return clerk.locked(id, this::deposit);
            })).hasStackTraceContaining(Support.isPostgresql() ? "could not serialize" : "before the lock");
        });
        assertEquals(1, balanceIn(source));
    }

    @Test
    void whatNeedsTheRoutinesStopsTheStart() {
        assertRefused(application.withBean(Teller.class), "no mark can commit");
        assertRefused(application.withBean(Cashier.class), "a transaction lock needs");
        assertRefused(application.withPropertyValues("holdfast.guards.install=true"), "contradicts");
    }

    private static void assertRefused(ApplicationContextRunner application, String reason) {
        application.run(context -> assertThat(context).getFailure().hasMessageContainingAll(SETTING, reason));
    }

    @Test
    void aMissingRoutineNamesTheSetting() {
        application.withPropertyValues("holdfast.guards.enabled=true")
                .run(context -> assertThat(context).getFailure().hasMessageContaining(SETTING));
    }
}
