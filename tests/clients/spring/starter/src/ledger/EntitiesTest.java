// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import jakarta.persistence.LockModeType;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import javax.sql.rowset.serial.SerialBlob;
import ledger.Model.Cart;
import ledger.Model.Customer;
import ledger.Model.Deposit;
import ledger.Model.Part;
import ledger.Model.Purchase;
import ledger.Model.Wallet;
import ledger.Rarities.Address;
import ledger.Rarities.Album;
import ledger.Rarities.Auction;
import ledger.Rarities.Coupon;
import ledger.Rarities.Loan;
import ledger.Rarities.Place;
import ledger.Rarities.Seat;
import ledger.Rarities.Shipment;
import ledger.Rarities.Stock;
import ledger.Rarities.Tariff;
import ledger.Rarities.Voucher;
import org.hibernate.Hibernate;
import org.hibernate.Session;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A lock brings the earlier entities up to date, and fails for a new version or a deleted row. */
class EntitiesTest extends Scenes {
    @ParameterizedTest
    @EachForm
    void eachFormRefusesAChangedPurchaseAndRefreshesItsAccount(String form) {
        assertRefused(() -> ledger.inView(() -> {
            entities.find(Purchase.class, id);
            rivalChanges("purchase");
            under(form, () -> ledger.pay(id, 1));
        }));
        ledger.inView(() -> {
            Deposit deposit = entities.find(Deposit.class, id);
            Cart cart = ledger.fetch(Cart.class, id, "p.amount < 10");
            rivalChanges("deposit");
            under(form, () -> deposit.add(cart.parts.size()));
        });
        assertEquals(List.of(0, 1002), List.of(ledger.amount("paid", id), ledger.amount("deposit", id)));
    }

    @Test
    void aRefusalNamesItsRemedyAndForbidsTheCommitIfItIsCaught() {
        assertRefused(() -> ledger.inTransaction(() -> {
            entities.find(Deposit.class, id);
            rivalChanges("deposit");
            assertThatThrownBy(this::lock).hasMessageContainingAll("Savings " + id, "refresh", "lockOnly");
            ledger.pay(id, 1);
        }));
        assertEquals(0, ledger.amount("paid", id));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void retriesDoNotRepeatARefusal(boolean hasUnsavedChange) {
        AtomicInteger runs = new AtomicInteger();
        assertRefused(() -> bean(Refunds.class).withRetries("outer:" + id, () -> {
            runs.incrementAndGet();
            entities.find(Purchase.class, id).add(hasUnsavedChange ? 1 : 0);
            ledger.fetch(Deposit.class, id, "p.amount > 0");
            rivalChanges("purchase");
            lock(FOR_DEPOSITS);
        }));
        assertEquals(1, runs.get());
    }

    @Test
    void aProxyAReadOnlyEntityAndADeletedRowAreChecked() {
        Consumer<Runnable> afterLoad = load -> assertRefused(() -> ledger.inTransaction(() -> {
            load.run();
            lock(FOR_DEPOSITS);
        }));
        afterLoad.accept(() -> {
            entities.getReference(Purchase.class, id).amount();
            rivalChanges("purchase");
        });
        afterLoad.accept(() -> {
            entities.unwrap(Session.class).setReadOnly(entities.find(Purchase.class, id), true);
            rivalChanges("purchase");
        });
        afterLoad.accept(() -> {
            entities.find(Purchase.class, id);
            rival("DELETE FROM part WHERE purchase = #");
            rival("UPDATE cart SET purchase_id = NULL WHERE id = #");
            rival("DELETE FROM purchase WHERE id = #");
        });
    }

    @Test
    void aNamedClassDoesNotRefreshTheVersionsThatItCascadesTo() {
        assertRefused(() -> ledger.inTransaction(() -> {
            entities.find(Cart.class, id);
            rival("UPDATE cart SET amount = 5 WHERE id = #");
            rivalChanges("purchase");
            lock(Option.refresh(Cart.class));
        }));
    }

    @Test
    void aReloadKeepsTheFilteredCollectionsThatItCascadesTo() {
        ledger.inTransaction(() -> {
            List<Part> parts = ledger.fetch(Purchase.class, id, "p.amount < 10").parts;
            Cart cart = entities.find(Cart.class, id);
            rival("UPDATE cart SET amount = 5 WHERE id = #");
            lock(Option.refresh(Cart.class));
            assertEquals(List.of(5, 1), List.of(cart.amount, cart.purchase.parts.size()));
            assertSame(parts, cart.purchase.parts);
            parts.add(cart.purchase.newPart());
        });
        assertEquals(List.of(132, 32), List.of(ledger.sumOfParts("purchase", id), ledger.sumOfParts("cart", id)));
    }

    @Test
    void optimisticLockingWithoutAVersionKeepsItsCheck() {
        rival("INSERT INTO voucher (id, amount) VALUES (#, 1)");
        assertRefused(() -> ledger.inTransaction(() -> {
            Voucher voucher = entities.find(Voucher.class, id);
            rival("UPDATE voucher SET amount = 0 WHERE id = #");
            lock();
            ledger.pay(id, 1);
            voucher.amount = 0;
        }));
        assertEquals(0, ledger.amount("paid", id));
    }

    /** The database will have another value for each attribute but the id and the amount. */
    private Shipment persistShipment() {
        Shipment shipment = new Shipment();
        shipment.id = id;
        shipment.touched = Instant.parse("2030-01-01T00:00:00.123456789Z");
        shipment.fee = new BigDecimal("1.005");
        shipment.address = new Address();
        shipment.address.toll = shipment.fee;
        shipment.parts = new ArrayList<>();
        entities.persist(shipment);
        entities.flush();
        ledger.jdbc.update("INSERT INTO part (shipment, amount) VALUES (?, 2)", id);
        return shipment;
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void whatTheDatabaseMakesOfTheRequestsOwnWritesIsNoRival(boolean isChangedBefore) {
        ledger.inView(() -> {
            Shipment shipment = ledger.transaction.execute(status -> persistShipment());
            ledger.inTransaction(() -> {
                ledger.fetch(Deposit.class, id, "p.amount > 0");
                if (isChangedBefore) shipment.amount++;
                lock();
                shipment.amount++;
            });
        });
        assertEquals(isChangedBefore ? 2 : 1, ledger.amount("shipment", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"fee = 1.02", "toll = 1.02", "touched = '2029-01-01'"})
    void aRivalIsNoticedBesideSuchWrites(String change) {
        assertThrows(HoldfastException.Retry.class, () -> ledger.inView(() -> {
            Shipment shipment = ledger.transaction.execute(status -> persistShipment());
            shipment.fee = shipment.address.toll = BigDecimal.TEN;
            shipment.touched = null;
            rival("UPDATE shipment SET " + change + " WHERE id = #");
            ledger.locks.transactionLock("account:" + id, () -> shipment.amount++);
        }));
    }

    @Test
    void anEntityKeepsTheObjectsWhoseValuesItsColumnsHaveRounded() {
        rival("INSERT INTO shipment (id, amount, city) VALUES (#, 1, 'Rome')");
        ledger.inTransaction(() -> {
            Shipment shipment = entities.find(Shipment.class, id);
            Address stop = new Address();
            Address address = shipment.address;
            stop.toll = address.toll = new BigDecimal("1.005");
            List<Address> stops = shipment.stops;
            assertEquals(0, stops.size());
            stops.add(stop);
            lock();
            assertSame(address, shipment.address);
            assertSame(stops, shipment.stops);
        });
    }

    @Test
    void aChangeInsideAnElementOfAReplacedCollectionFailsTheCommit() {
        rival("INSERT INTO shipment (id, amount) VALUES (#, 1)");
        String insert = "INSERT INTO shipment_stops (shipment_id, city) VALUES (#, 'Rome')";
        rival(insert);
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    Address stop = entities.find(Shipment.class, id).stops.get(0);
                    rival(insert);
                    lock();
                    stop.city = "Bern";
                }))
                .hasMessageContainingAll("Shipment.stops", "call its getter again");
    }

    @Test
    @Tag("slow")
    void aChildBehindACascadeKeepsItsLazyCollection() {
        rival("INSERT INTO auction (id) VALUES (#)");
        rival("INSERT INTO bid (id, amount, auction_id) VALUES (#, 10, #), (-#, 20, #)");
        ledger.inTransaction(() -> {
            Auction auction = entities.find(Auction.class, id);
            List<String> notes = auction.bids.get(1).notes;
            rival("UPDATE bid SET amount = 99 WHERE id = #");
            lock();
            assertEquals(99, auction.bids.get(0).amount);
            assertSame(notes, auction.bids.get(0).notes);
        });
    }

    @Test
    void aFlushOfTheLockFailsWithSpringsException() {
        assertRefused(() -> ledger.inTransaction(() -> {
            Deposit deposit = ledger.fetch(Deposit.class, id, "p.amount > 0");
            deposit.parts.add(deposit.newPart());
            rivalChanges("deposit");
            lock(FOR_DEPOSITS);
        }));
    }

    @Test
    void aBlobBesideAFilteredCollectionIsNoRival() {
        ledger.inTransaction(() -> {
            Album album = new Album();
            album.id = id;
            album.cover = assertDoesNotThrow(() -> new SerialBlob(new byte[] {1}));
            entities.persist(album);
        });
        rival("INSERT INTO part (album, amount) VALUES (#, 2), (#, 30)");
        ledger.inTransaction(() -> {
            Album album = ledger.fetch(Album.class, id, "p.amount < 10");
            lock(FOR_DEPOSITS);
            assertEquals(1, album.parts.size());
        });
    }

    @Test
    void anEntityGetsNewElementsAndForgetsTheSizeOfACollectionThatIsNotLoaded() {
        ledger.inTransaction(() -> {
            Wallet wallet = ledger.fetch(Wallet.class, id, "p.amount > 0");
            Deposit deposit = entities.find(Deposit.class, id);
            assertEquals(2, Hibernate.size(deposit.parts));
            rival("INSERT INTO part (wallet, deposit, amount) VALUES (#, #, 4)");
            lock();
            assertTrue(Hibernate.isInitialized(wallet.parts));
            assertEquals(List.of(3, 3), List.of(wallet.parts.size(), Hibernate.size(deposit.parts)));
        });
    }

    @Test
    void aChangeToAReplacedCollectionObjectFailsTheCommit() {
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    List<Part> parts = ledger.fetch(Wallet.class, id, "p.amount > 0").parts;
                    rival("INSERT INTO part (wallet, amount) VALUES (#, 4)");
                    lock();
                    parts.add(entities.find(Wallet.class, id).newPart());
                }))
                .hasMessageContainingAll("Wallet.parts", "call its getter again");
    }

    @Test
    void theTransactionsOwnWritesAreNoRival() {
        ledger.inTransaction(() -> {
            Purchase purchase = entities.find(Purchase.class, id);
            purchase.add(1);
            entities.flush();
            ledger.jdbc.update("UPDATE purchase SET amount = 10, version = version + 1 WHERE id = ?", id);
            lock(FOR_DEPOSITS);
            purchase.add(1);
        });
        assertEquals(11, ledger.amount("purchase", id));
    }

    @Test
    void neitherIsANewTransactionUnderTheSameLock() {
        String name = "account:" + id;
        ledger.namingLocks.locked(name, () -> {
            entities.find(Purchase.class, id);
            Deposit deposit = entities.find(Deposit.class, id);
            bean(Refunds.class).inNewTransaction(name, () -> {
                entities.find(Purchase.class, id).add(1);
                entities.find(Deposit.class, id).add(1);
            });
            deposit.add(1);
        });
        assertEquals(List.of(2, 3), List.of(ledger.amount("purchase", id), ledger.amount("deposit", id)));
    }

    @Test
    void anOldVersionFromTheSecondLevelCacheFailsOnlyOneRequest() {
        rival("INSERT INTO tariff (id, price, version) VALUES (#, 1, 0)");
        Runnable request = () -> ledger.inTransaction(() -> {
            Tariff tariff = entities.find(Tariff.class, id);
            lock(FOR_DEPOSITS);
            ledger.pay(id, tariff.price);
        });
        request.run();
        assertTrue(ledger.factory.getCache().contains(Tariff.class, id));
        rival("UPDATE tariff SET price = 10, version = 1 WHERE id = #");
        assertRefused(request);
        request.run();
        assertEquals(11, ledger.amount("paid", id));
    }

    @Test
    void entitiesWithoutAVersionAreReadAgainWhateverHasChanged() {
        rival("INSERT INTO loan (id, paid) VALUES (#, 0)");
        rival("INSERT INTO stock (shelf, slot, units) VALUES (#, 1, 0)");
        rival("INSERT INTO part (loan, amount) VALUES (#, 2), (#, 30)");
        ledger.inTransaction(() -> {
            entities.unwrap(Session.class).enableFilter("below").setParameter("most", 10);
            Loan loan = entities.find(Loan.class, id);
            Stock stock = entities.find(Stock.class, new Place(id, 1));
            assertEquals(1, loan.parts.size());
            rival("INSERT INTO payout (id, loan_id) VALUES (#, #)");
            rival("UPDATE stock SET units = 3 WHERE shelf = #");
            lock();
            assertNotNull(loan.payout);
            assertEquals(3, stock.units);
            rival("UPDATE loan SET paid = 1 WHERE id = #");
            lock("another:" + id);
            assertEquals(List.of(1, 1, 3), List.of(loan.paid, loan.parts.size(), stock.units));
        });
    }

    @Test
    void anEntityWithAnIdClassIsCheckedToo() {
        rival("INSERT INTO seat (hall, seat, price, version) VALUES (#, 1, 1, 0)");
        ledger.inTransaction(() -> {
            entities.createQuery("FROM Seat WHERE hall = " + id, Seat.class).getSingleResult();
            lock();
        });
        assertRefused(() -> ledger.inTransaction(() -> {
            entities.createQuery("FROM Seat WHERE hall = " + id, Seat.class).getSingleResult();
            rival("UPDATE seat SET version = 1 WHERE hall = #");
            lock();
        }));
    }

    @Test
    void aClassThatIsNoEntityIsRefused() {
        Runnable request = () -> ledger.inTransaction(() -> lock(Option.refresh(Ledger.class)));
        HoldfastException refusal = assertThrows(HoldfastException.class, request::run);
        assertEquals("HF_EINVALID", refusal.code());
        assertThat(refusal).hasMessageContaining("ledger.Ledger");
        Option keep = Option.keep(Duration.ofHours(1));
        assertThatThrownBy(() -> bean(Store.class).once("job", grant -> "", FOR_DEPOSITS, keep))
                .hasMessageContaining("the option refresh");
    }

    @Test
    void aFetchedCollectionCanBeUsedAfterTheCommit() {
        Customer customer = ledger.transaction.execute(status -> {
            Customer fetched = ledger.fetch(Customer.class, id, "p.amount > 0");
            lock();
            lock("another:" + id);
            return fetched;
        });
        assertEquals(2, customer.parts.size());
    }

    @Test
    void aCollectionInAnEmbeddedValueStaysLoadedWhenItsRowChanges() {
        rival("INSERT INTO customer_tags (customer_id, tags) VALUES (#, 'loyal')");
        Customer customer = ledger.transaction.execute(status -> {
            Customer found = entities.find(Customer.class, id);
            assertEquals(1, found.notes.tags.size());
            rival("UPDATE customer SET title = 'old' WHERE id = #");
            lock();
            return found;
        });
        assertEquals("old [loyal]", customer.notes.title + " " + customer.notes.tags);
        assertEquals(1, ledger.rival.queryForList("SELECT 1 FROM customer_tags WHERE customer_id = " + id).size());
    }

    @Test
    void aConvertedValueWithoutEqualsIsNoChange() {
        ledger.inView(() -> {
            entities.find(Customer.class, id);
            ledger.locks.transactionLock("account:" + id, () -> ledger.pay(id, 1));
        });
        assertEquals(1, ledger.amount("paid", id));
    }

    @Test
    void suchAValueDoesNotOverwriteItsRowButAChangeInPlaceIsSaved() {
        ledger.inTransaction(() -> {
            Customer customer = entities.find(Customer.class, id);
            entities.find(Cart.class, id).add(1);
            rival("UPDATE customer SET settings = 'de' WHERE id = #");
            lock();
            customer.settings.language += "-AT";
            lock("another:" + id);
            customer.settings.language += "!";
        });
        String query = "SELECT settings FROM customer WHERE id = " + id;
        assertEquals("de-AT!", ledger.rival.queryForObject(query, String.class));
        assertEquals(2, ledger.amount("cart", id));
    }

    @Test
    void anEmbeddableAndAConvertedValueFromBeforeAReloadAreStillSaved() {
        ledger.inTransaction(() -> {
            Customer customer = entities.find(Customer.class, id);
            Model.Notes notes = customer.notes;
            Model.Settings settings = customer.settings;
            rival("UPDATE customer SET amount = 5 WHERE id = #");
            lock();
            notes.title = "old";
            notes.tags.add("loyal");
            settings.language = "de";
        });
        String query = "SELECT CONCAT(amount, title, settings, tags) FROM customer, customer_tags "
                + "WHERE customer_id = id AND id = ?";
        assertEquals("5olddeloyal", ledger.rival.queryForObject(query, String.class, id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"read", "change", "change and set"})
    void aChangeToAValueThatARivalHasReplacedFailsTheCommit(String use) {
        rival("INSERT INTO shipment (id, amount, city) VALUES (#, 1, 'Rome')");
        Runnable request = () -> ledger.inTransaction(() -> {
            Shipment shipment = entities.find(Shipment.class, id);
            Address address = shipment.address;
            rival("UPDATE shipment SET city = 'Oslo' WHERE id = #");
            lock();
            if (use.startsWith("change")) address.city = "Bern";
            if (use.endsWith("set")) shipment.address = address;
        });
        if (use.equals("change")) assertThatThrownBy(request::run).hasMessageContainingAll("address", "its getter");
        else request.run();
        String city = ledger.rival.queryForObject("SELECT city FROM shipment WHERE id = ?", String.class, id);
        assertEquals(use.endsWith("set") ? "Bern" : "Oslo", city);
    }

    @Test
    void anEntityThatTheRequestHasHiddenStays() {
        rival("INSERT INTO coupon (id, amount, gone) VALUES (#, 1, false)");
        ledger.inView(() -> {
            Coupon coupon = entities.find(Coupon.class, id);
            ledger.inTransaction(() -> {
                coupon.gone = true;
                entities.flush();
                lock();
                coupon.amount++;
            });
            ledger.locks.transactionLock("account:" + id, () -> coupon.amount++);
        });
        assertEquals(3, ledger.amount("coupon", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"deleted", "hidden"})
    void aDeletedRowIsAConflict(String variant) {
        rival("INSERT INTO coupon (id, amount, gone) VALUES (#, 1, false)");
        assertRefused(() -> ledger.inTransaction(() -> {
            entities.find(Coupon.class, id);
            String sql = variant.equals("hidden") ? "UPDATE coupon SET gone = true" : "DELETE FROM coupon";
            rival(sql + " WHERE id = #");
            lock();
        }));
    }

    @Test
    void anOptimisticReadIsAConflictToo() {
        assertRefused(() -> ledger.inTransaction(() -> {
            entities.find(Purchase.class, id, LockModeType.OPTIMISTIC);
            rivalChanges("purchase");
            lock();
        }));
    }

    @Test
    void anOwnBulkUpdateWithoutAVersionIsRead() {
        ledger.inTransaction(() -> {
            Wallet wallet = entities.find(Wallet.class, id);
            entities.createQuery("UPDATE Wallet SET amount = 5 WHERE id = " + id).executeUpdate();
            lock();
            assertEquals(5, wallet.amount);
        });
    }

    @Test
    @Tag("slow")
    void fiftyLocksCostAFewStatementsEach() {
        List<Long> ids = new ArrayList<>();
        for (int i = 0; i < 50; i++) ids.add(ledger.newItems());
        long statements = countStatements(() -> ledger.inTransaction(() -> {
            entities.createQuery("FROM Purchase p JOIN FETCH p.parts WHERE p.id IN :ids", Purchase.class)
                    .setParameter("ids", ids)
                    .getResultList();
            for (long each : ids) {
                lock("account:" + each);
                entities.find(Wallet.class, each).add(1);
            }
        }));
        ids.forEach(each -> assertEquals(2, ledger.amount("wallet", each)));
        assertThat(statements).isLessThan(350);
    }
}
