// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HoldfastException;
import holdfast.Jdbc;
import holdfast.Option;
import holdfast.spring.TransactionLocker;
import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import ledger.Model.Cart;
import ledger.Model.Customer;
import ledger.Model.Deposit;
import ledger.Model.Purchase;
import ledger.Model.Savings;
import ledger.Model.Wallet;
import ledger.Rarities.Address;
import ledger.Rarities.Shipment;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What a request has loaded or changed before its lock, such as its logged-in user, and what a retry makes of it. */
class RequestsTest extends Scenes {
    private String customer() {
        String query = "SELECT CONCAT(amount, ' ', settings, ' ', title) FROM customer WHERE id = ?";
        return ledger.rival.queryForObject(query, String.class, id);
    }

    /** The first attempt ends in a deadlock, after which the rival commits. */
    private void withRetry(String sqlOfRival, Runnable work) {
        AtomicInteger runs = new AtomicInteger();
        bean(Refunds.class).withRetries("account:" + id, () -> {
            work.run();
            if (runs.incrementAndGet() > 1) return;
            if (sqlOfRival != null) rival(sqlOfRival);
            throw new IllegalStateException(new SQLException("a deadlock", "40001"));
        });
    }

    @ParameterizedTest
    @EachForm
    void aUserThatARivalHasChangedIsUpToDateAndKeepsItsUnsavedChanges(String form) {
        ledger.inView(() -> {
            Customer user = entities.find(Customer.class, id);
            user.settings.language = "de";
            rival("UPDATE customer SET amount = 5 WHERE id = #");
            under(form, () -> ledger.pay(id, user.amount));
        });
        assertEquals(5, ledger.amount("paid", id));
        assertEquals("5 de new", customer());
    }

    @ParameterizedTest
    @EachForm
    void anUnsavedChangeFailsIfARivalHasChangedThatValue(String form) {
        assertThatThrownBy(() -> ledger.inView(() -> {
                    entities.find(Wallet.class, id).add(1);
                    rival("UPDATE wallet SET amount = 2 WHERE id = #");
                    under(form, () -> ledger.pay(id, 1));
                }))
                .hasStackTraceContaining("Wallet " + id + " was changed before");
        assertEquals(0, ledger.amount("paid", id));
    }

    @Test
    void anUnsavedChangeSurvivesTheNewVersionOfANamedClass() {
        ledger.inTransaction(() -> {
            entities.find(Savings.class, id).rate = 3;
            rivalChanges("deposit");
            lock(Option.refresh(Deposit.class));
        });
        assertEquals(1001, ledger.amount("deposit", id));
        assertEquals(3, ledger.rival.queryForObject("SELECT rate FROM savings WHERE id = ?", Integer.class, id));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anUnsavedChangeOfAListDoesNotOverwriteTheElementsOfARival(boolean hasRival) {
        rival("INSERT INTO shipment (id, amount) VALUES (#, 1)");
        Runnable request = () -> ledger.inTransaction(() -> {
            Address stop = new Address();
            stop.city = "Bern";
            entities.find(Shipment.class, id).stops.add(stop);
            if (hasRival) rival("INSERT INTO shipment_stops (shipment_id, city) VALUES (#, 'Rome')");
            lock();
        });
        if (hasRival) assertThrows(HoldfastException.Retry.class, request::run);
        else request.run();
        String query = "SELECT city FROM shipment_stops WHERE shipment_id = ?";
        assertEquals(hasRival ? "Rome" : "Bern", ledger.rival.queryForObject(query, String.class, id));
    }

    @Test
    void aVersionedUserMayBeStampedWithoutANewVersionOrBeDetached() {
        Deposit detached = entities.find(Deposit.class, id);
        ledger.inView(() -> {
            Purchase user = entities.find(Purchase.class, id);
            rival("UPDATE purchase SET amount = 5 WHERE id = #");
            rivalChanges("deposit");
            ledger.locks.transactionLock("account:" + id, () -> ledger.pay(id, user.amount + detached.amount));
        });
        assertEquals(6, ledger.amount("paid", id));
    }

    @Test
    void aReplaySavesNoChangeFromBeforeTheCall() {
        for (int i = 0; i < 2; i++) {
            ledger.inView(() -> {
                entities.find(Wallet.class, id).add(1);
                ledger.locks.once("account:" + id, "order:" + id, () -> {});
            });
        }
        assertEquals(2, ledger.amount("wallet", id));
    }

    @Test
    void aRetryDoesNotDropAChangeFromBeforeTheCall() {
        assertThatThrownBy(() -> ledger.inView(() -> {
                    entities.find(Wallet.class, id).add(1);
                    withRetry(null, () -> ledger.pay(id, 1));
                }))
                .hasMessageContaining("a rollback has discarded the changes");
        assertEquals(0, ledger.amount("paid", id));
    }

    private static Consumer<Customer> change(String what) {
        return switch (what) {
            case "embedded value" -> customer -> customer.notes.title = "old";
            case "converted value" -> customer -> customer.settings.language = "de";
            case "set" -> customer -> customer.notes.tags.add("loyal");
            case "list" -> customer -> customer.parts.add(customer.newPart());
            default -> customer -> customer.parts.get(0).amount = 7;
        };
    }

    @ParameterizedTest
    @ValueSource(strings = {"embedded value", "converted value", "set", "list", "element"})
    void aRetryFailsIfItChangesAnEarlierEntityButNotIfItLoadsItsOwn(String what) {
        assertThatThrownBy(() -> ledger.inView(() -> {
                    Customer customer = ledger.fetch(Customer.class, id, "p.amount > 0");
                    withRetry(null, () -> {
                        entities.find(Customer.class, id).add(1);
                        change(what).accept(customer);
                    });
                }))
                .hasMessageContaining("must load its entities itself");
        assertEquals("1 en new", customer());
        ledger.inView(() -> {
            ledger.fetch(Customer.class, id, "p.amount > 0");
            withRetry(null, () -> change(what).accept(entities.find(Customer.class, id)));
        });
        int tags = ledger.rival.queryForList("SELECT 1 FROM customer_tags WHERE customer_id = " + id).size();
        assertThat(customer() + " " + tags + " " + ledger.sumOfParts("customer", id)).isNotEqualTo("1 en new 0 32");
    }

    @Test
    void aRetryReadsTheNewValuesOfAnEarlierEntity() {
        ledger.inView(() -> {
            Customer user = entities.find(Customer.class, id);
            String sql = "UPDATE customer SET amount = 5, settings = 'de-AT' WHERE id = #";
            withRetry(sql, () -> ledger.pay(id, user.amount * user.settings.language.length()));
        });
        assertEquals(25, ledger.amount("paid", id));
    }

    @Test
    void withLockOnlyARetryLeavesAnEarlierEntityAlone() {
        AtomicInteger runs = new AtomicInteger();
        ledger.inView(() -> {
            Purchase user = entities.find(Purchase.class, id);
            rivalChanges("purchase");
            Jdbc.LockedWork<Integer, RuntimeException> work = () -> {
                if (runs.incrementAndGet() > 1) return user.amount;
                throw new IllegalStateException(new SQLException("a deadlock", "40001"));
            };
            var locker = bean(TransactionLocker.class);
            assertEquals(1, locker.lockIn(List.of("account:" + id), work, Option.retries(1), Option.lockOnly()));
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"UPDATE purchase SET version = 1 WHERE id = #", "DELETE FROM part WHERE cart = #"})
    void aRetryStillChecksWhatItsCallerHasLoaded(String sql) {
        assertRefused(() -> ledger.inView(() -> {
            ledger.fetch(Cart.class, id, "p.amount > 0");
            withRetry(sql, () -> ledger.pay(id, 1));
        }));
        assertEquals(0, ledger.amount("paid", id));
    }
}
