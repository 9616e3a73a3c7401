// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import holdfast.HoldfastException;
import holdfast.Option;
import java.util.List;
import java.util.concurrent.CancellationException;
import ledger.Model.Customer;
import ledger.Model.Item;
import ledger.Model.Purchase;
import ledger.Model.Wallet;
import ledger.Rarities.Coupon;
import org.hibernate.Session;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

/** What the program itself has done to an entity or its row is no conflict, and a lock does not undo it. */
class OwnWorkTest extends Scenes {
    private void bulk(String statement) {
        entities.createQuery(statement.replace("#", "" + id)).executeUpdate();
    }

    private void inNewTransaction(Runnable work) {
        TransactionTemplate inner = new TransactionTemplate(ledger.transaction.getTransactionManager());
        inner.setPropagationBehavior(TransactionDefinition.PROPAGATION_REQUIRES_NEW);
        inner.executeWithoutResult(status -> work.run());
    }

    private void readOnly(Runnable work) {
        TransactionTemplate facade = new TransactionTemplate(ledger.transaction.getTransactionManager());
        facade.setReadOnly(true);
        facade.executeWithoutResult(status -> work.run());
    }

    private void underPlainLock(Runnable work) {
        ledger.locks.asLock("account:" + id, work);
    }

    private Coupon newCoupon() {
        rival("INSERT INTO coupon (id, amount, gone) VALUES (#, 1, false)");
        return entities.find(Coupon.class, id);
    }

    @ParameterizedTest
    @EnumSource(Locks.Form.class)
    void aLockReadsTheVersionOfABulkUpdate(Locks.Form form) {
        ledger.inTransaction(() -> {
            Purchase purchase = entities.find(Purchase.class, id);
            for (int round = 1; round <= 2; round++) {
                bulk("UPDATE VERSIONED Purchase SET amount = amount * 10 WHERE id = #");
                form.run(ledger.locks, round + ":" + id, () -> ledger.pay(id, purchase.amount));
                rival("UPDATE wallet SET amount = 5 WHERE id = #"); // in one snapshot, there is only one reload
            }
        });
        assertEquals(110, ledger.amount("paid", id));
    }

    @Test
    void aWriteAfterABulkUpdateFailsAsWithoutTheLock() {
        assertRefused(() -> ledger.inTransaction(() -> {
            Purchase purchase = entities.find(Purchase.class, id);
            bulk("UPDATE VERSIONED Purchase SET amount = 5 WHERE id = #");
            assertDoesNotThrow(() -> lock());
            purchase.amount = 2;
        }));
    }

    @ParameterizedTest
    @ValueSource(strings = {"DELETE FROM Coupon WHERE id = #", "UPDATE Coupon SET gone = true WHERE id = #"})
    void aRowThatABulkStatementHasDeletedIsNoLongerFound(String statement) {
        ledger.inTransaction(() -> {
            newCoupon();
            bulk(statement);
            lock();
            assertNull(entities.find(Coupon.class, id));
            ledger.pay(id, 1);
        });
        assertEquals(1, ledger.amount("paid", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {
        "DELETE FROM coupon", "UPDATE coupon SET gone = true", "UPDATE purchase SET amount = 7, version = 1"
    })
    void aBulkStatementDoesNotHideARival(String change) {
        assertRefused(() -> ledger.inTransaction(() -> {
            newCoupon();
            entities.find(Purchase.class, id);
            rival(change + " WHERE id = #");
            bulk("UPDATE VERSIONED Purchase SET amount = 5 WHERE id = #");
            lock();
        }));
    }

    @Test
    void withoutASecondConnectionTheLockFailsAndNamesItsRemedies() {
        try (Ledger small = new Ledger(List.of(), "spring.datasource.hikari.maximum-pool-size=1")) {
            long item = small.newItems();
            assertThatThrownBy(() -> small.inTransaction(() -> {
                        small.entities.find(Purchase.class, item);
                        small.entities.createQuery("UPDATE VERSIONED Purchase SET amount = 5").executeUpdate();
                        small.locks.transactionLock("account", () -> {});
                    }))
                    .hasMessageContainingAll("detach", "lockOnly");
            small.inTransaction(() -> small.pay(item, 1)); // the late connection is back in the pool
            assertEquals(1, small.amount("paid", item));
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aLockReadsWhatInnerTransactionsHaveWritten(boolean isReadOnly) {
        rival("INSERT INTO coupon (id, amount, gone) VALUES (#, 1, false)");
        Runnable request = () -> {
            Purchase purchase = ledger.fetch(Purchase.class, id, "p.amount > 0");
            entities.find(Coupon.class, id);
            inNewTransaction(() -> entities.find(Purchase.class, id).add(10));
            inNewTransaction(() -> entities.find(Purchase.class, id).add(10));
            underPlainLock(() -> assertEquals(21, purchase.amount));
            inNewTransaction(() -> entities.find(Purchase.class, id).parts.add(purchase.newPart()));
            inNewTransaction(() -> entities.remove(entities.find(Coupon.class, id)));
            underPlainLock(() -> assertEquals(3, purchase.parts.size()));
            assertNull(entities.find(Coupon.class, id));
        };
        if (isReadOnly) readOnly(request);
        else ledger.inTransaction(request);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anInnerTransactionDoesNotHideARival(boolean commits) {
        assertRefused(() -> ledger.inTransaction(() -> {
            entities.find(Purchase.class, id);
            try {
                inNewTransaction(() -> {
                    entities.find(Purchase.class, id).add(10);
                    entities.flush();
                    if (!commits) throw new CancellationException();
                });
            } catch (CancellationException e) {
                assertEquals(1, ledger.amount("purchase", id));
            }
            rivalChanges("purchase");
            lock();
        }));
    }

    @Test
    void norDoesItHideAnEarlierOne() {
        assertRefused(() -> ledger.inTransaction(() -> {
            entities.find(Purchase.class, id);
            rivalChanges("purchase");
            inNewTransaction(() -> entities.find(Purchase.class, id).add(10));
            lock();
        }));
    }

    @Test
    void aChangeInAReadOnlyTransactionSurvivesTheLock() {
        readOnly(() -> {
            Customer customer = entities.find(Customer.class, id);
            Wallet wallet = entities.find(Wallet.class, id);
            customer.amount += 77;
            customer.notes.title = "known";
            rival("UPDATE wallet SET amount = 100 WHERE id = #");
            underPlainLock(() -> inNewTransaction(() -> ledger.pay(id, customer.amount + wallet.amount)));
            assertEquals("known", customer.notes.title);
        });
        assertEquals(178, ledger.amount("paid", id));
    }

    @Test
    void itFailsTheLockIfARivalHasChangedTheRow() {
        assertThatThrownBy(() -> readOnly(() -> {
                    entities.find(Wallet.class, id).amount += 77;
                    rival("UPDATE wallet SET amount = 100 WHERE id = #");
                    underPlainLock(() -> {});
                }))
                .isInstanceOf(HoldfastException.Retry.class)
                .hasMessageContainingAll("changed before the lock", "lockOnly");
    }

    private <T> T findAndMakeReadOnly(Class<T> type) {
        T entity = entities.find(type, id);
        entities.unwrap(Session.class).setReadOnly(entity, true);
        return entity;
    }

    @ParameterizedTest
    @ValueSource(classes = {Wallet.class, Purchase.class})
    void aChangeAfterSetReadOnlyIsNotDiscarded(Class<? extends Item> type) {
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    Item item = findAndMakeReadOnly(type);
                    assertDoesNotThrow(() -> lock());
                    item.add(77);
                    lock("another:" + id, Option.refresh(type));
                }))
                .hasMessageContainingAll("made read-only", "org.hibernate.readOnly", "lockOnly");
    }

    @Test
    void norIsItDiscardedAfterAnInnerTransaction() {
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    findAndMakeReadOnly(Purchase.class).add(77);
                    inNewTransaction(() -> entities.find(Purchase.class, id).add(10));
                    lock();
                }))
                .hasMessageContaining("made read-only");
    }

    @Test
    void anEntityWithTheReadOnlyHintFollowsEachRivalAndThenKeepsItsChange() {
        ledger.inTransaction(() -> {
            Wallet wallet = entities.createQuery("FROM Wallet WHERE id = " + id, Wallet.class)
                    .setHint("org.hibernate.readOnly", true)
                    .getSingleResult();
            for (int round = 1; round <= 2; round++) {
                rival("UPDATE wallet SET amount = amount + 100 WHERE id = #");
                lock(round + ":" + id);
            }
            wallet.add(77);
            lock();
            assertEquals(278, wallet.amount);
        });
    }
}
