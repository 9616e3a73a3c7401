// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.Jdbc;
import holdfast.SpringGuards;
import java.util.List;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.apache.seata.core.context.RootContext;
import org.junit.jupiter.api.Test;

/** The test binds a global transaction as Seata does in a service that another one calls. */
class SeataTest {

    private final DataSource source = Support.newTenant();

    private List<Callable<String>> marks(Teller teller) {
        Jdbc.Work<RuntimeException> work = () -> depositIn(source);
        return List.of(
                () -> teller.once(Support.newName(), work::run),
                () -> teller.onceInStore(Support.newName(), work::run),
                () -> teller.withoutLock(() -> new SpringGuards(source).onceIn(Support.newName(), work)));
    }

    @Test
    void eachMarkIsRefusedInAGlobalTransaction() {
        Support.applicationOn(source).withPropertyValues("holdfast.guards.install=true").run(context -> {
            Teller teller = context.getBean(Teller.class);
            for (Callable<String> mark : marks(teller)) mark.call();
            RootContext.bind("global");
            try {
                teller.locked("wallet", () -> depositIn(source));
                for (Callable<String> mark : marks(teller)) Support.assertCode("HF_ETRANSACTION", mark::call);
            } finally {
                RootContext.unbind();
            }
        });
        assertEquals(4, balanceIn(source));
    }
}
