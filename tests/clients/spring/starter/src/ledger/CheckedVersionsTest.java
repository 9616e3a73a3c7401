// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Codec;
import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import holdfast.Store;
import holdfast.ThreadLock;
import holdfast.spring.HoldfastAutoConfiguration;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.OptimisticLockException;
import java.math.BigDecimal;
import java.sql.SQLException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import javax.sql.DataSource;
import javax.sql.rowset.serial.SerialBlob;
import ledger.Model.Cart;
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
import org.mockito.Mockito;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.jdbc.datasource.DataSourceUtils;

/** With holdfast.check-versions, a lock keeps the versions and the collections of the entities that it is not for. */
@Tag("slow")
class CheckedVersionsTest extends Scenes {
    private static final Option FOR_DEPOSITS = Option.refresh(Deposit.class);

    @Override
    boolean checksVersions() {
        return true;
    }

    private <T> T bean(Class<T> type) {
        return ledger.context.getBean(type);
    }

    private void under(String form, Runnable work) {
        String name = "account:" + id;
        switch (form) {
            case "@Once" -> bean(Refunds.class).once(name, work);
            case "@Locked alone" -> bean(Refunds.class).withoutTransaction(name, () -> ledger.inTransaction(work));
            case "run" -> bean(SpringTransactions.class).run(name, tx -> textAfter(work), FOR_DEPOSITS);
            case "once" -> bean(SpringTransactions.class).once(name, Codec.TEXT, tx -> textAfter(work), FOR_DEPOSITS);
            case "asLock outside" -> underOuterLock(name, work);
            case "guard" -> underGuard(name, work);
            case "join" -> ledger.inTransaction(() -> {
                new SpringGuards(bean(DataSource.class)).join(bean(Store.class), List.of(name), FOR_DEPOSITS);
                work.run();
            });
            default -> Locks.Form.valueOf(form).run(ledger.locks, name, work);
        }
    }

    private static String textAfter(Runnable work) {
        work.run();
        return "done";
    }

    private void underOuterLock(String name, Runnable work) {
        ThreadLock lock = bean(Store.class).asLock(name, FOR_DEPOSITS);
        lock.lock();
        try {
            ledger.inTransaction(work);
        } finally {
            lock.unlock();
        }
    }

    private void underGuard(String name, Runnable work) {
        try (Grant grant = bean(Store.class).lock(name, FOR_DEPOSITS)) {
            ledger.inTransaction(() -> {
                grant.guard(DataSourceUtils.getConnection(bean(DataSource.class)));
                work.run();
            });
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {
        "TRANSACTION_LOCK", "LOCKER", "LOCKED", "AS_LOCK", "ONCE",
        "@Once", "@Locked alone", "run", "once", "asLock outside", "guard", "join"
    })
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
        assertThat(warningsWith("check-versions")).isEmpty();
    }

    @Test
    void aRefusalNamesItsRemedyAndForbidsTheCommitIfItIsCaught() {
        assertRefused(() -> ledger.inTransaction(() -> {
            entities.find(Deposit.class, id);
            rivalChanges("deposit");
            assertThatThrownBy(this::lock).hasMessageContainingAll("Savings " + id, "refresh");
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

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aRetryAfterADeadlockStillChecksWhatItsCallerHasLoaded(boolean hasRival) {
        AtomicInteger runs = new AtomicInteger();
        Runnable request = () -> ledger.inView(() -> {
            entities.find(Purchase.class, id);
            bean(Refunds.class).withRetries("account:" + id, () -> {
                if (runs.incrementAndGet() > 1) return;
                if (hasRival) rivalChanges("purchase");
                throw new IllegalStateException(new SQLException("a deadlock", "40001"));
            });
        });
        if (hasRival) assertRefused(request);
        else request.run();
        assertEquals(hasRival ? 1 : 2, runs.get());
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
    void anEntityWithoutAVersionIsRefusedIfBothItsRowAndItsLoadedElementsHaveChanged() {
        assertRefused(() -> ledger.inTransaction(() -> {
            ledger.fetch(Cart.class, id, "p.amount > 0");
            rival("UPDATE cart SET amount = 5 WHERE id = #");
            rival("INSERT INTO part (cart, amount) VALUES (#, 4)");
            lock();
        }));
    }

    @ParameterizedTest
    @ValueSource(strings = {"read", "change", "delete", "change before a query", "change after a refresh"})
    void anEntityWithoutAVersionKeepsItsValuesAndCannotBeWritten(String use) {
        Runnable request = () -> ledger.inTransaction(() -> {
            Wallet wallet = entities.find(Wallet.class, id);
            rival("UPDATE wallet SET amount = 5 WHERE id = #");
            lock(FOR_DEPOSITS);
            assertEquals(1, wallet.amount);
            if (use.endsWith("refresh")) lock("wallet:" + id, Option.refresh(Wallet.class));
            if (use.startsWith("change")) wallet.add(1);
            if (use.equals("delete")) entities.remove(wallet);
            if (use.endsWith("query")) {
                assertThrows(OptimisticLockException.class, entities.createQuery("FROM Wallet")::getResultList);
            }
        });
        if (use.equals("read") || use.endsWith("refresh")) request.run();
        else if (use.endsWith("query")) assertThrows(RuntimeException.class, request::run);
        else assertRefused(request);
        assertEquals(use.endsWith("refresh") ? 6 : 5, ledger.amount("wallet", id));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void optimisticLockingWithoutAVersionKeepsItsCheck(boolean namesAClass) {
        rival("INSERT INTO voucher (id, amount) VALUES (#, 1)");
        assertRefused(() -> ledger.inTransaction(() -> {
            Voucher voucher = entities.find(Voucher.class, id);
            rival("UPDATE voucher SET amount = 0 WHERE id = #");
            lock(namesAClass ? FOR_DEPOSITS : Option.refresh());
            ledger.pay(id, 1);
            voucher.amount = 0;
        }));
        assertEquals(0, ledger.amount("paid", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"read", "change", "remove", "change a named one", "change a hidden one"})
    void anEntityWhoseRowIsDeletedCannotBeWritten(String use) {
        rival("INSERT INTO coupon (id, amount, gone) VALUES (#, 1, false)");
        Runnable request = () -> ledger.inTransaction(() -> {
            Coupon coupon = entities.find(Coupon.class, id);
            rival((use.contains("hidden") ? "UPDATE coupon SET gone = true" : "DELETE FROM coupon") + " WHERE id = #");
            lock(use.contains("named") ? Option.refresh(Coupon.class) : FOR_DEPOSITS);
            ledger.pay(id, 1);
            if (use.startsWith("change")) coupon.amount = 0;
            if (use.equals("remove")) entities.remove(coupon);
        });
        if (use.equals("read")) request.run();
        else assertRefused(request);
        assertEquals(use.equals("read") ? 1 : 0, ledger.amount("paid", id));
    }

    @Test
    void aNamedEntityThatARivalHasHiddenIsGone() {
        rival("INSERT INTO coupon (id, amount, gone) VALUES (#, 1, false)");
        rival("INSERT INTO voucher (id, amount) VALUES (#, 1)");
        ledger.inTransaction(() -> {
            entities.find(Coupon.class, id);
            entities.find(Voucher.class, id);
            rival("UPDATE coupon SET gone = true WHERE id = #");
            rival("UPDATE voucher SET closed = 1 WHERE id = #");
            lock(Option.refresh(Coupon.class, Voucher.class));
            assertNull(entities.find(Coupon.class, id));
            assertNull(entities.find(Voucher.class, id));
        });
    }

    @Test
    void anEntityThatStillRefersToADetachedOneIsRefused() {
        rival("INSERT INTO loan (id, paid) VALUES (#, 0)");
        rival("INSERT INTO payout (id, loan_id) VALUES (#, #)");
        assertRefused(() -> ledger.inTransaction(() -> {
            entities.find(Loan.class, id);
            rival("DELETE FROM payout WHERE id = #");
            lock(Option.refresh(Rarities.Payout.class));
        }));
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
    @ValueSource(strings = {"named", "changed before the lock", "no class"})
    void whatTheDatabaseMakesOfTheRequestsOwnWritesIsNoRival(String variant) {
        ledger.inView(() -> {
            Shipment shipment = ledger.transaction.execute(status -> persistShipment());
            ledger.inTransaction(() -> {
                ledger.fetch(Deposit.class, id, "p.amount > 0");
                if (variant.startsWith("changed")) shipment.amount++;
                lock(variant.equals("no class") ? Option.refresh() : FOR_DEPOSITS);
                shipment.amount++;
            });
        });
        assertEquals(variant.startsWith("changed") ? 2 : 1, ledger.amount("shipment", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"fee = 1.02", "toll = 1.02", "touched = '2029-01-01'"})
    void aRivalIsNoticedBesideSuchWrites(String change) {
        assertRefused(() -> ledger.inView(() -> {
            Shipment shipment = ledger.transaction.execute(status -> persistShipment());
            rival("UPDATE shipment SET " + change + " WHERE id = #");
            ledger.locks.transactionLock("account:" + id, () -> shipment.amount++);
        }));
    }

    @Test
    void aNamedEntityKeepsTheObjectsWhoseValuesItsColumnsHaveRounded() {
        rival("INSERT INTO shipment (id, amount, city) VALUES (#, 1, 'Rome')");
        ledger.inTransaction(() -> {
            Shipment shipment = entities.find(Shipment.class, id);
            Address stop = new Address();
            Address address = shipment.address;
            stop.toll = address.toll = new BigDecimal("1.005");
            List<Address> stops = shipment.stops;
            assertEquals(0, stops.size());
            stops.add(stop);
            lock(Option.refresh(Shipment.class));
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
                    lock(Option.refresh(Shipment.class));
                    stop.city = "Bern";
                }))
                .hasMessageContainingAll("Shipment.stops", "call its getter again");
    }

    @Test
    void aNamedChildBehindACascadeKeepsItsLazyCollection() {
        rival("INSERT INTO auction (id) VALUES (#)");
        rival("INSERT INTO bid (id, amount, auction_id) VALUES (#, 10, #), (-#, 20, #)");
        ledger.inTransaction(() -> {
            Auction auction = entities.find(Auction.class, id);
            List<String> notes = auction.bids.get(1).notes;
            rival("UPDATE bid SET amount = 99 WHERE id = #");
            lock(Option.refresh(Auction.class, Rarities.Bid.class));
            assertEquals(99, auction.bids.get(0).amount);
            assertSame(notes, auction.bids.get(0).notes);
        });
    }

    @Test
    void theRefusalAfterAnOwnBulkUpdateNamesARemedyThatHelps() {
        Consumer<Boolean> request = detaches -> ledger.inTransaction(() -> {
            Purchase purchase = entities.find(Purchase.class, id);
            entities.createQuery("UPDATE VERSIONED Purchase SET amount = 5 WHERE id = " + id).executeUpdate();
            if (detaches) entities.detach(purchase);
            lock(FOR_DEPOSITS);
        });
        assertThatThrownBy(() -> request.accept(false)).hasMessageContainingAll("own bulk update", "detach");
        request.accept(true);
        assertEquals(5, ledger.amount("purchase", id));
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
    void aLockThatNamesNoClassWarnsOnceOfACollectionThatMayBeStale() {
        for (int i = 0; i < 2; i++) {
            ledger.inTransaction(() -> {
                Cart cart = ledger.fetch(Cart.class, id, "p.amount < 10");
                lock();
                assertEquals(1, cart.parts.size());
            });
        }
        assertThat(warningsWith("has kept")).singleElement().asString().contains("Cart.parts", "refresh");
    }

    @Test
    void aNamedClassGetsNewElementsAndForgetsTheSizeOfACollectionThatIsNotLoaded() {
        ledger.inTransaction(() -> {
            Wallet wallet = ledger.fetch(Wallet.class, id, "p.amount > 0");
            Deposit deposit = entities.find(Deposit.class, id);
            assertEquals(2, Hibernate.size(deposit.parts));
            rival("INSERT INTO part (wallet, deposit, amount) VALUES (#, #, 4)");
            lock(Option.refresh(Model.Item.class));
            assertTrue(Hibernate.isInitialized(wallet.parts));
            assertEquals(List.of(3, 3), List.of(wallet.parts.size(), Hibernate.size(deposit.parts)));
        });
    }

    @Test
    void aChangeToAReplacedCollectionObjectFailsTheCommit() {
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    List<Part> parts = ledger.fetch(Wallet.class, id, "p.amount > 0").parts;
                    rival("INSERT INTO part (wallet, amount) VALUES (#, 4)");
                    lock(Option.refresh(Wallet.class));
                    parts.add(entities.find(Wallet.class, id).newPart());
                }))
                .hasMessageContainingAll("Wallet.parts", "call its getter again");
    }

    @ParameterizedTest
    @ValueSource(strings = {"TRANSACTION_LOCK", "LOCKED", "AS_LOCK"})
    void lockingANameAgainRefreshesTheClassesThatItAdds(String form) {
        ledger.inTransaction(() -> {
            Wallet wallet = ledger.fetch(Wallet.class, id, "p.amount > 0");
            rival("INSERT INTO part (wallet, amount) VALUES (#, 4)");
            if (form.equals("TRANSACTION_LOCK")) lock(Option.refresh(Purchase.class));
            else bean(Refunds.class).forPurchases("account:" + id, () -> {});
            under(form, () -> assertEquals(3, wallet.parts.size()));
        });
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
        ledger.locks.locked(name, () -> {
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
    void namedEntitiesWithoutAVersionAreReadAgainWhateverHasChanged() {
        rival("INSERT INTO loan (id, paid) VALUES (#, 0)");
        rival("INSERT INTO stock (shelf, slot, units) VALUES (#, 1, 0)");
        rival("INSERT INTO part (loan, amount) VALUES (#, 2), (#, 30)");
        ledger.inTransaction(() -> {
            entities.unwrap(Session.class).enableFilter("small");
            Loan loan = entities.find(Loan.class, id);
            Stock stock = entities.find(Stock.class, new Place(id, 1));
            assertEquals(1, loan.parts.size());
            rival("INSERT INTO payout (id, loan_id) VALUES (#, #)");
            rival("UPDATE stock SET units = 3 WHERE shelf = #");
            lock(Option.refresh(Loan.class));
            assertNotNull(loan.payout);
            assertEquals(0, stock.units);
            rival("UPDATE loan SET paid = 1 WHERE id = #");
            lock("another:" + id, Option.refresh(Loan.class, Stock.class));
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
        assertThatThrownBy(() -> bean(Store.class).once("job", grant -> "", FOR_DEPOSITS))
                .hasMessageContaining("the option refresh");
    }

    @Test
    void aSettingThatCannotTakeEffectStopsTheStart() {
        ApplicationContextRunner application = new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(HoldfastAutoConfiguration.class));
        application
                .withPropertyValues("holdfast.check-versions=Account")
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining("holdfast.check-versions"));
        application
                .withPropertyValues("holdfast.check-versions=true")
                .withBean(EntityManagerFactory.class, () -> Mockito.mock(EntityManagerFactory.class))
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining("built by hand"));
    }

    @Test
    void aPersistenceUnitWithAnotherValueThanTrueOrFalseIsRefused() {
        try (Ledger other = new Ledger(List.of(), "spring.jpa.properties.holdfast.check-versions=Deposit")) {
            assertThatThrownBy(() -> other.locks.transactionLock("account:1", () -> {}))
                    .hasMessageContainingAll("true or false", "Deposit");
        }
    }

    @Test
    void fiftyLocksCostAFewStatementsEach() {
        assertThat(payFifty(false, Option.refresh(Wallet.class))).isLessThan(300);
        assertThat(warningsWith("one of many")).isEmpty();
    }
}
