// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HoldfastException;
import holdfast.Option;
import jakarta.persistence.Column;
import jakarta.persistence.ElementCollection;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.LockModeType;
import jakarta.persistence.PostLoad;
import jakarta.persistence.Version;
import java.sql.Blob;
import java.time.LocalDateTime;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import javax.sql.rowset.serial.SerialBlob;
import ledger.Model.Part;
import ledger.Model.Purchase;
import ledger.Model.Wallet;
import ledger.Rarities.Album;
import ledger.Rarities.Coupon;
import ledger.Rarities.Shipment;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.orm.ObjectOptimisticLockingFailureException;

/** A changed or deleted row fails the work that writes it. It fails the lock if that write could go unnoticed. */
class ChangedRowsTest extends Scenes {
    private static Runnable afterLoad = () -> {};

    enum State {
        NEW,
        PAID
    }

    @Entity(name = "Visitor")
    public static class Visitor {
        @Id long id;
        @Version long version;
        LocalDateTime seen;
        String title;
        State state;
        int amount;
        @Column(updatable = false) Integer visits;
        @ElementCollection Set<String> tags;

        @PostLoad
        void loaded() {
            afterLoad.run();
        }
    }

    @Entity(name = "Gauge")
    public static class Gauge {
        @Id long id;
        int amount;
        double ratio;
    }

    @BeforeEach
    void createVisitor() {
        rival("INSERT INTO visitor (id, version, title, state, amount) VALUES (#, 0, 'new', 0, 1)");
    }

    private Visitor loadBefore(String change) {
        Visitor visitor = entities.find(Visitor.class, id);
        rival("UPDATE visitor SET " + change + ", version = version + 1 WHERE id = #");
        return visitor;
    }

    @ParameterizedTest
    @EachForm
    void aUserWithANewVersionIsUpToDateAndFailsNoLock(String form) {
        ledger.inView(() -> {
            Visitor user = loadBefore("seen = '2030-01-01', title = 'known'");
            under(form, () -> ledger.pay(id, user.seen.getYear() + user.title.length() + (int) user.version));
            ledger.locks.transactionLock("another:" + id, () -> ledger.pay(id, 1));
        });
        assertEquals(2037, ledger.amount("paid", id));
    }

    @Test
    void soIsOneWhoseCounterOnlySqlCanChange() {
        ledger.inTransaction(() -> {
            Visitor user = loadBefore("visits = 1");
            lock();
            ledger.pay(id, user.visits);
        });
        assertEquals(1, ledger.amount("paid", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"never", "between the locks", "after both"})
    void eachLockFollowsAFurtherVersionAndMissesNoWrite(String writes) {
        Runnable request = () -> ledger.inTransaction(() -> {
            Visitor user = loadBefore("title = 'paid'");
            lock();
            if (writes.startsWith("between")) user.title = "paid";
            loadBefore("seen = '2030-01-01'");
            lock("another:" + id);
            if (writes.startsWith("after")) user.title = "paid";
            ledger.pay(id, user.seen.getYear());
        });
        if (writes.equals("never")) request.run();
        else assertRefused(request);
        assertEquals(writes.equals("never") ? 2030 : 0, ledger.amount("paid", id));
    }

    private Consumer<Visitor> write(String kind) {
        return switch (kind) {
            case "the rival's value" -> visitor -> visitor.title = "paid";
            case "another attribute" -> visitor -> visitor.amount++;
            case "collection" -> visitor -> visitor.tags.add("paid");
            case "optimistic lock" -> visitor -> entities.lock(visitor, LockModeType.OPTIMISTIC);
            default -> visitor -> entities.remove(visitor);
        };
    }

    @ParameterizedTest
    @ValueSource(strings = {"the rival's value", "another attribute", "collection", "optimistic lock", "removal"})
    void aWriteToItFails(String kind) {
        assertRefused(() -> ledger.inView(() -> {
            Visitor visitor = loadBefore("title = 'paid'");
            ledger.locks.transactionLock("account:" + id, () -> ledger.pay(id, 1));
            ledger.inTransaction(() -> {
                ledger.pay(id, 10);
                write(kind).accept(visitor);
            });
        }));
        assertEquals(1, ledger.amount("paid", id));
    }

    @ParameterizedTest
    @EachForm
    void itAlsoFailsUnderTheLockAndNamesItsRemedy(String form) {
        assertThatThrownBy(() -> ledger.inView(() -> {
                    Visitor visitor = loadBefore("title = 'paid'");
                    under(form, () -> {
                        ledger.pay(id, 1);
                        visitor.title = "paid";
                    });
                }))
                .isInstanceOf(ObjectOptimisticLockingFailureException.class)
                .hasMessageContainingAll("Visitor " + id, "refresh");
        assertEquals(0, ledger.amount("paid", id));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aLaterRefreshAcceptsTheVersion(boolean isOfLock) {
        ledger.inTransaction(() -> {
            Visitor visitor = loadBefore("title = 'paid'");
            lock();
            if (isOfLock) lock("another:" + id, Option.refresh(Visitor.class));
            else entities.refresh(visitor);
            visitor.amount++;
        });
        assertEquals(2, ledger.amount("visitor", id));
    }

    /** Without the reload, Hibernate's own check would roll such a second payment back. */
    @ParameterizedTest
    @ValueSource(strings = {"state = 1", "amount = 0", "amount = 5000", "title = NULL", "title = title"})
    void theLockFailsIfTheWorkCouldRepeatTheRivalsWriteUnnoticed(String change) {
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    Visitor visitor = loadBefore(change);
                    assertEquals(0, visitor.tags.size());
                    String newTag = "INSERT INTO visitor_tags (visitor_id, tags) VALUES (#, 'paid')";
                    if (change.endsWith("title")) rival(newTag);
                    lock();
                }))
                .isInstanceOf(ObjectOptimisticLockingFailureException.class)
                .hasMessageContaining("lockOnly");
    }

    @Test
    void soDoesItIfTheNewVersionStandsForAChangedElement() {
        assertRefused(() -> ledger.inTransaction(() -> {
            assertEquals(2, entities.find(Purchase.class, id).parts().size());
            rival("UPDATE purchase SET version = version + 1 WHERE id = #");
            rival("UPDATE part SET amount = 3 WHERE purchase = # AND amount = 2");
            lock();
        }));
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void soDoesItIfSuchAWriteCommitsDuringTheReload(int loadsBefore) {
        assertRefused(() -> ledger.inTransaction(() -> {
            loadBefore("title = 'known'");
            AtomicInteger loads = new AtomicInteger();
            afterLoad = () -> {
                if (loads.incrementAndGet() < loadsBefore) return;
                afterLoad = () -> {};
                rival("UPDATE visitor SET state = 1, version = version + 1 WHERE id = #");
            };
            lock();
        }));
    }

    @Test
    void aListCanBeCheckedAgainUnderEachLock() {
        ledger.inTransaction(() -> {
            Wallet wallet = ledger.fetch(Wallet.class, id, "p.amount > 0");
            List<Part> listed = List.copyOf(wallet.parts);
            rival("DELETE FROM part WHERE wallet = # AND amount = 2");
            for (Part each : listed) {
                lock("part:" + each.id, Option.refresh(Part.class));
                if (entities.find(Part.class, each.id) != null) ledger.pay(id, each.amount);
            }
            assertEquals(1, wallet.parts.size());
        });
        assertEquals(30, ledger.amount("paid", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"another attribute", "removal", "hidden"})
    void aWriteToADeletedEntityFails(String kind) {
        rival("INSERT INTO coupon (id, amount, gone) VALUES (#, 1, false)");
        assertRefused(() -> ledger.inTransaction(() -> {
            Coupon coupon = entities.find(Coupon.class, id);
            rival((kind.equals("hidden") ? "UPDATE coupon SET gone = true" : "DELETE FROM coupon") + " WHERE id = #");
            assertDoesNotThrow(() -> lock(Option.refresh(Coupon.class)));
            assertNull(entities.find(Coupon.class, id));
            ledger.pay(id, 1);
            if (kind.equals("removal")) entities.remove(coupon);
            else coupon.amount++;
        }));
        assertEquals(0, ledger.amount("paid", id));
    }

    @Test
    void aDeletedEntityCanBeCreatedAgain() {
        ledger.inTransaction(() -> {
            assertEquals(0, entities.find(Visitor.class, id).tags.size());
            rival("DELETE FROM visitor WHERE id = #");
            lock(Option.refresh(Visitor.class));
            assertNull(entities.find(Visitor.class, id));
            Visitor again = new Visitor();
            again.id = id;
            again.amount = 7;
            entities.persist(again);
            lock("another:" + id);
        });
        assertEquals(7, ledger.amount("visitor", id));
    }

    @Test
    void aSmallChangeIsNoRoundingOfAValueThatWasOnlyLoaded() {
        rival("INSERT INTO gauge (id, amount, ratio) VALUES (#, 1, 1.25)");
        ledger.inTransaction(() -> {
            entities.find(Gauge.class, id).amount++;
            rival("UPDATE gauge SET ratio = 1.3 WHERE id = #");
            ledger.fetch(Wallet.class, id, "p.amount > 0");
            lock();
        });
        assertEquals(1.3, ledger.rival.queryForObject("SELECT ratio FROM gauge WHERE id = ?", Double.class, id));
        assertEquals(2, ledger.amount("gauge", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"priority", "zone"})
    void aChangeOfAColumnWithADefaultIsNotOverwritten(String column) {
        rival("INSERT INTO shipment (id, amount, " + column + ") VALUES (#, 1, NULL)");
        ledger.inTransaction(() -> {
            entities.find(Shipment.class, id).amount++;
            rival("UPDATE shipment SET " + column + " = 3 WHERE id = #");
            lock();
        });
        String query = "SELECT " + column + " FROM shipment WHERE id = ?";
        assertEquals(3, ledger.rival.queryForObject(query, Integer.class, id));
    }

    private static Blob blob(int content) {
        return assertDoesNotThrow(() -> new SerialBlob(new byte[] {(byte) content}));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void largeObjectsAreComparedByTheirContent(boolean hasRival) {
        ledger.inTransaction(() -> {
            Album album = new Album();
            album.id = id;
            album.cover = blob(1);
            entities.persist(album);
        });
        Runnable request = () -> ledger.inTransaction(() -> {
            entities.find(Album.class, id).cover = blob(2);
            Runnable change = () -> entities.find(Album.class, id).cover = blob(3);
            if (hasRival) bean(Refunds.class).inNewTransaction("other:" + id, change);
            lock();
        });
        if (hasRival) assertThrows(HoldfastException.Retry.class, request::run);
        else assertDoesNotThrow(request::run);
    }
}
