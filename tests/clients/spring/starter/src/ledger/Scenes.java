// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.Option;
import holdfast.spring.TransactionLocker;
import jakarta.persistence.EntityManager;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import ledger.Model.Cart;
import ledger.Model.Customer;
import ledger.Model.Purchase;
import ledger.Rarities.Address;
import ledger.Rarities.Coupon;
import ledger.Rarities.Shipment;
import org.hibernate.SessionFactory;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.orm.ObjectOptimisticLockingFailureException;

/** What a lock does to entities, both with the check of versions and without. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
abstract class Scenes {
    Ledger ledger;
    EntityManager entities;
    long id;

    private final Logger logger = Logger.getLogger("holdfast");
    private final List<String> warnings = new CopyOnWriteArrayList<>();
    private final Handler handler = new Handler() {
        @Override
        public void publish(LogRecord record) {
            warnings.add(record.getMessage());
        }

        @Override
        public void flush() {}

        @Override
        public void close() {}
    };

    abstract boolean checksVersions();

    @BeforeAll
    void start() {
        List<String> properties = new ArrayList<>(List.of(
                "spring.jpa.properties.hibernate.generate_statistics=true",
                "spring.jpa.properties.hibernate.session.events.log=false",
                "spring.jpa.properties.hibernate.cache.region.factory_class=" + Rarities.Regions.class.getName()));
        if (checksVersions()) properties.add("holdfast.check-versions=true");
        ledger = new Ledger(List.of(Refunds.class), properties.toArray(String[]::new));
        entities = ledger.entities;
        logger.addHandler(handler);
    }

    @AfterAll
    void stop() {
        logger.removeHandler(handler);
        ledger.close();
    }

    @BeforeEach
    void createItems() {
        id = ledger.newItems();
    }

    /** Returns the warnings with this text since the application has started. */
    List<String> warningsWith(String text) {
        return warnings.stream().filter(each -> each.contains(text)).toList();
    }

    void lock(Option... options) {
        lock("account:" + id, options);
    }

    void lock(String name, Option... options) {
        ledger.context.getBean(TransactionLocker.class).lockIn(List.of(name), options);
    }

    void rival(String sql) {
        ledger.rival.execute(sql.replace("#", "" + id));
    }

    void rivalChanges(String table) {
        rival("UPDATE " + table + " SET amount = amount + 1000, version = version + 1 WHERE id = #");
    }

    static void assertRefused(Runnable request) {
        assertThrows(ObjectOptimisticLockingFailureException.class, request::run);
    }

    /** Pays into 50 wallets, each under its own lock, and returns the number of Hibernate's statements. */
    long payFifty(boolean locksAllFirst, Option... options) {
        List<Long> ids = new ArrayList<>();
        for (int i = 0; i < 50; i++) ids.add(ledger.newItems());
        var statistics = ledger.factory.unwrap(SessionFactory.class).getStatistics();
        statistics.clear();
        ledger.inTransaction(() -> {
            entities.createQuery("FROM Purchase p JOIN FETCH p.parts WHERE p.id IN :ids", Purchase.class)
                    .setParameter("ids", ids)
                    .getResultList();
            List<String> names = ids.stream().map(each -> "account:" + each).toList();
            if (locksAllFirst) ledger.context.getBean(TransactionLocker.class).lockIn(names, options);
            for (long each : ids) {
                lock("account:" + each, options);
                entities.find(Model.Wallet.class, each).add(1);
            }
        });
        ids.forEach(each -> assertEquals(2, ledger.amount("wallet", each)));
        return statistics.getPrepareStatementCount();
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

    @Test
    void aChangeBeforeTheTransactionIsRefusedWithTheEntitysName() {
        assertThatThrownBy(() -> ledger.inView(() -> {
                    entities.find(Customer.class, id);
                    entities.find(Purchase.class, id).add(1);
                    ledger.locks.transactionLock("account:" + id, () -> {});
                }))
                .hasMessageContainingAll("changed before the lock", "Purchase " + id);
    }

    @Test
    void aDeletedRowIsGoneButNotWhatItCascadesTo() {
        ledger.inTransaction(() -> {
            Cart cart = entities.find(Cart.class, id);
            rival("DELETE FROM part WHERE cart = #");
            rival("DELETE FROM cart WHERE id = #");
            lock();
            assertFalse(entities.contains(cart));
            assertNull(entities.find(Cart.class, id));
            cart.purchase.add(1);
        });
        assertEquals(2, ledger.amount("purchase", id));
    }
}
