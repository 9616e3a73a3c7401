// SPDX-License-Identifier: MIT
package bank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.Store;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;

/** Holdfast hears of NESTED transactions, also with Spring 6.1, which has no callbacks for savepoints. */
class SavepointTest {
    private final DataSource database = Support.newTenant();

    @Test
    void aRollbackUndoesOnlyTheMarksAfterItsSavepoint() {
        Support.applicationOn(database).withUserConfiguration(Cashier.class).run(context -> {
            Store store = context.getBean(Store.class);
            context.getBean(Teller.class).withoutLock(() -> {
                depositOnce(store, "before");
                return assertThrows(ArithmeticException.class, () -> context.getBean(Cashier.class).nested(() -> {
                    throw new ArithmeticException(depositOnce(store, "after"));
                }));
            });
            depositOnce(store, "before");
            assertEquals(1, Support.balanceIn(database));
            depositOnce(store, "after");
            assertEquals(2, Support.balanceIn(database));
        });
    }

    private String depositOnce(Store store, String key) throws InterruptedException {
        Store.Work<RuntimeException> deposit = grant -> Support.depositIn(database);
        return store.once(key, deposit);
    }
}
