// SPDX-License-Identifier: MIT
package ledger;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Store;
import java.util.concurrent.CompletableFuture;
import ledger.Model.Customer;
import ledger.Model.Deposit;
import ledger.Model.Part;
import ledger.Model.Wallet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A plain lock waits for the commit of the changes that were made under it, and not for that of earlier ones. */
class UnsavedTest extends Scenes {
    @Override
    String isolation() {
        return "REPEATABLE_READ";
    }

    private void underPlainLock(Runnable work) {
        ledger.locks.asLock("account:" + id, work);
    }

    private boolean isLocked() {
        return bean(Store.class).asLock("account:" + id).isLocked();
    }

    @Test
    void anEarlierChangeNeitherKeepsTheLockNorFailsTheCommit() {
        ledger.inTransaction(() -> {
            entities.find(Wallet.class, id).add(1);
            CompletableFuture.runAsync(() -> underPlainLock(() -> ledger.pay(id, 1))).join();
            underPlainLock(() -> entities.find(Deposit.class, id));
            assertFalse(isLocked());
        });
        assertEquals(2, ledger.amount("wallet", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"the same entity", "another entity", "inside a value", "an element", "a removal"})
    void aFurtherChangeKeepsIt(String change) {
        long partId = ledger.rival.queryForObject("SELECT MIN(id) FROM part WHERE deposit = " + id, Long.class);
        ledger.inTransaction(() -> {
            Wallet wallet = entities.find(Wallet.class, id);
            Customer customer = entities.find(Customer.class, id);
            customer.add(1);
            if (change.equals("an element")) wallet.parts.add(wallet.newPart());
            underPlainLock(() -> {
                switch (change) {
                    case "the same entity" -> customer.add(1);
                    case "another entity" -> wallet.add(1);
                    case "inside a value" -> customer.settings.language = "de";
                    case "an element" -> wallet.parts.add(wallet.newPart());
                    default -> entities.remove(entities.find(Part.class, partId));
                }
            });
            assertTrue(isLocked());
        });
    }
}
