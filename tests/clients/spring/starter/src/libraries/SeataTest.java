// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.balanceIn;
import static bank.Support.depositIn;
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.SpringGuards;
import javax.sql.DataSource;
import org.apache.seata.core.context.RootContext;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The test binds a global transaction as Seata does in a service that another one calls. */
class SeataTest {
    private static final String WARNING = "inside a global transaction of Seata";

    @RegisterExtension
    final ClientLog log = new ClientLog();

    private final DataSource source = Support.newTenant();

    private void markInThreeWays(Teller teller) throws Exception {
        teller.once(Support.newName(), () -> depositIn(source));
        teller.onceInStore(Support.newName(), () -> depositIn(source));
        teller.withoutLock(() -> new SpringGuards(source).onceIn(Support.newName(), () -> depositIn(source)));
    }

    @Test
    void eachPlaceWithAMarkWarnsOnce() {
        Support.applicationOn(source).withPropertyValues("holdfast.guards.install=true").run(context -> {
            Teller teller = context.getBean(Teller.class);
            markInThreeWays(teller);
            RootContext.bind("global");
            try {
                teller.locked("wallet", () -> depositIn(source));
                assertEquals(0, log.count(WARNING));
                for (int i = 0; i < 2; i++) markInThreeWays(teller);
            } finally {
                RootContext.unbind();
            }
        });
        assertEquals(3, log.count(WARNING));
        assertEquals(10, balanceIn(source));
    }
}
