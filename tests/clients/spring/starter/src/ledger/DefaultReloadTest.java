// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.Option;
import ledger.Model.Cart;
import ledger.Model.Deposit;
import ledger.Model.Purchase;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Without holdfast.check-versions, a lock reads all entities again. */
@Tag("slow")
class DefaultReloadTest extends Scenes {
    @Override
    boolean checksVersions() {
        return false;
    }

    @Test
    void aNewVersionIsAcceptedWithOneWarning() {
        for (int i = 0; i < 2; i++) {
            ledger.inTransaction(() -> {
                Deposit deposit = entities.find(Deposit.class, id);
                rivalChanges("deposit");
                lock();
                deposit.add(1);
            });
        }
        assertEquals(2003, ledger.amount("deposit", id));
        assertThat(warningsWith("new version")).singleElement().asString()
                .contains("Savings", "holdfast.check-versions=true", "refresh");
    }

    @Test
    void aFilteredCollectionIsReadInFullWithOneWarning() {
        for (int i = 0; i < 2; i++) {
            ledger.inTransaction(() -> {
                Cart cart = ledger.fetch(Cart.class, id, "p.amount < 10");
                lock();
                assertEquals(2, cart.parts.size());
            });
        }
        assertThat(warningsWith("dropped")).singleElement().asString().contains("holdfast.check-versions=true");
    }

    @Test
    void aCollectionHasTheRowsThatWereWrittenUnderTheLockBeforeItsFirstUse() {
        ledger.inTransaction(() -> {
            Deposit deposit = ledger.fetch(Deposit.class, id, "p.amount > 0");
            lock();
            ledger.jdbc.update("INSERT INTO part (deposit, amount) VALUES (?, 5)", id);
            assertEquals(3, deposit.parts.size());
        });
    }

    @Test
    void aRowThatARivalHasHiddenFailsTheLock() {
        rival("INSERT INTO coupon (id, amount, gone) VALUES (#, 1, false)");
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    entities.find(Rarities.Coupon.class, id);
                    rival("UPDATE coupon SET gone = true WHERE id = #");
                    lock();
                }))
                .hasMessageContainingAll("No row", "Coupon");
    }

    @Test
    void aLockWithRefreshKeepsTheCheckWithoutTheSetting() {
        assertRefused(() -> ledger.inTransaction(() -> {
            entities.find(Purchase.class, id);
            rivalChanges("purchase");
            lock(Option.refresh());
        }));
    }

    @Test
    void fiftyLocksGetOneWarningWhoseRemedyHelps() {
        assertThat(payFifty(true)).isLessThan(600);
        assertThat(warningsWith("one of many")).isEmpty();
        payFifty(false);
        assertThat(warningsWith("one of many")).singleElement().asString().contains("lockIn(names)");
    }
}
