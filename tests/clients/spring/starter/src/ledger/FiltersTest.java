// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;

import holdfast.Option;
import jakarta.persistence.criteria.Join;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import ledger.Model.Cart;
import ledger.Model.Customer;
import ledger.Model.Item;
import ledger.Model.Part;
import ledger.Model.Wallet;
import ledger.Rarities.Auction;
import ledger.Rarities.Loan;
import org.hibernate.Session;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.event.internal.DefaultFlushEntityEventListener;
import org.hibernate.event.spi.EventType;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** After a lock, a collection has the elements that its own query or filter would give it now. */
class FiltersTest extends Scenes {
    private static final String CARTS = "SELECT c FROM Cart c JOIN FETCH c.parts p ";

    private static void assertAmounts(List<Part> parts, Integer... amounts) {
        assertThat(parts).map(Part::amount).containsExactlyInAnyOrder(amounts);
    }

    private Cart query(String text) {
        return entities.createQuery(text.replace("#", "" + id), Cart.class).getResultList().get(0);
    }

    /** Loads the cart with its parts below 10. */
    private Cart smallParts(String form) {
        String text = CARTS + "WHERE c.id = " + id + " AND p.amount < 10";
        return switch (form) {
            case "criteria" -> byCriteria();
            case "stream" -> {
                try (Stream<Cart> carts = entities.createQuery(text, Cart.class).getResultStream()) {
                    yield carts.toList().get(0);
                }
            }
            case "selection" -> entities.unwrap(Session.class).createSelectionQuery(text, Cart.class).uniqueResult();
            case "loaded rows" -> {
                entities.createQuery("FROM Part WHERE cart.id = " + id, Part.class).getResultList();
                yield query(text);
            }
            case "list of arguments" -> entities.createQuery(CARTS + "WHERE c.id = ?1 AND p.amount IN ?2", Cart.class)
                    .setParameter(1, id)
                    .setParameter(2, List.of(2, 4))
                    .getSingleResult();
            case "query that is used again" -> {
                var query = entities.createQuery(CARTS + "WHERE c.id = :id AND p.amount < :most", Cart.class);
                Cart cart = query.setParameter("id", id).setParameter("most", 10).getSingleResult();
                query.setParameter("most", 0).getResultList();
                yield cart;
            }
            default -> query(CARTS + form);
        };
    }

    private Cart byCriteria() {
        var builder = entities.getCriteriaBuilder();
        var query = builder.createQuery(Cart.class);
        var cart = query.from(Cart.class);
        Join<?, ?> part = (Join<?, ?>) cart.fetch("parts");
        var most = builder.parameter(Integer.class);
        var isSmall = builder.and(builder.lt(part.get("amount"), most), builder.gt(part.get("amount"), 0));
        query.where(builder.and(builder.equal(cart.get("id"), id), isSmall));
        return entities.createQuery(query).setParameter(most, 10).getSingleResult();
    }

    @ParameterizedTest
    @ValueSource(strings = {
        "criteria", "stream", "selection", "loaded rows", "list of arguments", "query that is used again",
        "WHERE (c.id = # AND p.amount < 10)",
        "WHERE c.id = # AND NOT (c.amount > 0 AND p.amount > 9)",
        "WHERE c.id = # AND NOT (p.amount > 9 OR abs(p.amount) = 0)",
        "WHERE c.id = # AND EXISTS (SELECT 1 FROM Part q WHERE q = p AND q.amount < 10)",
        "JOIN FETCH c.purchase o WHERE o.id = # AND CASE WHEN p.amount < 10 THEN 1 ELSE 0 END = 1",
        "JOIN Wallet w ON p.amount < w.amount + 9 WHERE c.id = # AND w.id = c.id"
    })
    void aFetchJoinKeepsItsFilter(String form) {
        Cart result = ledger.transaction.execute(status -> {
            Cart cart = smallParts(form);
            List<Part> parts = cart.parts;
            rival("UPDATE cart SET amount = 5 WHERE id = #");
            lock();
            assertSame(parts, cart.parts);
            assertEquals(5, cart.amount);
            rival("INSERT INTO part (cart, amount) VALUES (#, 4), (#, 40)");
            lock("second:" + id, Option.refresh(Cart.class));
            assertAmounts(cart.parts, 2, 4);
            rival("UPDATE part SET amount = 20 WHERE cart = # AND amount = 2");
            lock("third:" + id);
            cart.parts.add(cart.newPart());
            return cart;
        });
        assertAmounts(result.parts, 4, 100);
        assertEquals(194, ledger.sumOfParts("cart", id));
    }

    @Test
    void aCollectionIsEmptyIfARivalHasChangedAllThatTheFilterChose() {
        ledger.inTransaction(() -> {
            Cart cart = ledger.fetch(Cart.class, id, "p.amount < 10");
            rival("UPDATE part SET amount = 20 WHERE cart = # AND amount = 2");
            lock();
            assertAmounts(cart.parts);
        });
        assertEquals(50, ledger.sumOfParts("cart", id));
    }

    @Test
    void aFilterFollowsOtherTables() {
        ledger.inTransaction(() -> {
            Cart cart = ledger.fetch(Cart.class, id, "p.amount < (SELECT amount + 99 FROM Wallet WHERE id = :id)");
            rival("UPDATE wallet SET amount = -90 WHERE id = #");
            lock();
            assertAmounts(cart.parts, 2);
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"", " AND p.amount < 10"})
    void aConditionOnTheOwnerIsNoFilter(String filter) {
        ledger.inTransaction(() -> {
            Cart cart = ledger.fetch(Cart.class, id, "i.amount = 1" + filter);
            cart.add(1);
            rival("INSERT INTO part (cart, amount) VALUES (#, 4)");
            lock();
            assertEquals(filter.isEmpty() ? 3 : 2, cart.parts.size());
        });
    }

    @Test
    void aFilterOfANestedCollectionAlsoChoosesItsOwners() {
        rival("INSERT INTO auction (id) VALUES (#)");
        rival("INSERT INTO bid (id, amount, auction_id) VALUES (#, 10, #), (-#, 20, #)");
        rival("INSERT INTO bid_marks (bid_id, marks) VALUES (#, 'a'), (#, 'b'), (-#, 'b')");
        ledger.inTransaction(() -> {
            String text = "FROM Auction a JOIN FETCH a.bids b JOIN FETCH b.marks m WHERE m = 'a' AND a.id = " + id;
            Auction auction = entities.createQuery(text, Auction.class).getSingleResult();
            lock();
            assertThat(auction.bids).map(bid -> bid.amount + " " + bid.marks).containsExactly("10 [a]");
            rival("INSERT INTO bid_marks (bid_id, marks) VALUES (-#, 'a')");
            lock("another:" + id);
            assertThat(auction.bids).map(bid -> bid.amount).containsExactly(20, 10);
        });
    }

    @Test
    void aCollectionOfAnEntityGraphIsWhole() {
        ledger.inTransaction(() -> {
            var graph = entities.createEntityGraph(Cart.class);
            graph.addAttributeNodes("parts");
            Cart cart = entities.createQuery("FROM Cart WHERE id = " + id, Cart.class)
                    .setHint("jakarta.persistence.loadgraph", graph)
                    .getSingleResult();
            rival("INSERT INTO part (cart, amount) VALUES (#, 4)");
            lock();
            assertAmounts(cart.parts, 2, 4, 30);
        });
    }

    @Test
    void theOrderOfAQueryStays() {
        ledger.inTransaction(() -> {
            Cart cart = query(CARTS + "WHERE c.id = # ORDER BY p.amount DESC");
            rival("INSERT INTO part (cart, amount) VALUES (#, 4)");
            lock();
            assertThat(cart.parts).map(Part::amount).containsExactly(30, 4, 2);
        });
    }

    @Test
    void aLoopThatLocksKeepsTheElementsThatItHasChangedOrAdded() {
        rival("INSERT INTO part (cart, amount) VALUES (#, 3)");
        ledger.inTransaction(() -> {
            Cart cart = ledger.fetch(Cart.class, id, "p.amount < 10");
            cart.parts.add(cart.newPart());
            for (Part each : cart.parts) {
                if (each.amount == 100) rival("INSERT INTO part (cart, amount) VALUES (#, 4)");
                lock("part:" + each.amount + ":" + id);
                each.amount += 10;
            }
            lock();
            assertAmounts(cart.parts, 4, 12, 13, 110);
        });
        assertEquals(169, ledger.sumOfParts("cart", id));
    }

    @Test
    void aWholeCollectionStaysWholeBesideAFilteredOneOfItsKind() {
        long other = ledger.newItems();
        ledger.inTransaction(() -> {
            Cart filtered = ledger.fetch(Cart.class, other, "p.amount < 10");
            Cart whole = entities.find(Cart.class, id);
            assertAmounts(whole.parts, 2, 30);
            rival("INSERT INTO part (cart, amount) VALUES (#, 40), (" + other + ", 40)");
            lock();
            assertAmounts(filtered.parts, 2);
            assertAmounts(whole.parts, 2, 30, 40);
        });
    }

    @Test
    void aSetInAnEmbeddedValueKeepsItsFilter() {
        rival("INSERT INTO customer_tags (customer_id, tags) VALUES (#, 'a1'), (#, 'b1')");
        ledger.inTransaction(() -> {
            String text = "FROM Customer c JOIN FETCH c.notes.tags t WHERE t LIKE 'a%' AND c.id = " + id;
            Customer customer = entities.createQuery(text, Customer.class).getSingleResult();
            rival("INSERT INTO customer_tags (customer_id, tags) VALUES (#, 'a2'), (#, 'b2')");
            lock();
            assertEquals(Set.of("a1", "a2"), customer.notes.tags);
        });
        assertEquals(4, ledger.rival.queryForList("SELECT 1 FROM customer_tags WHERE customer_id = " + id).size());
    }

    @ParameterizedTest
    @ValueSource(strings = {"stays on", "is off again", "has another argument", "comes later"})
    void aFilterCountsAsItWasAtTheLoad(String variant) {
        rival("INSERT INTO loan (id, paid) VALUES (#, 0)");
        rival("INSERT INTO part (loan, amount) VALUES (#, 2), (#, 30)");
        ledger.inTransaction(() -> {
            Session session = entities.unwrap(Session.class);
            Consumer<Integer> enable = most -> session.enableFilter("below").setParameter("most", most);
            if (!variant.equals("comes later")) enable.accept(10);
            Loan loan = entities.find(Loan.class, id);
            int size = loan.parts.size();
            if (variant.equals("is off again")) session.disableFilter("below");
            else if (!variant.equals("stays on")) enable.accept(3);
            lock();
            assertEquals(size, loan.parts.size());
            rival("INSERT INTO part (loan, amount) VALUES (#, 4), (#, 40)");
            lock("another:" + id);
            assertEquals(2 * size, loan.parts.size());
        });
    }

    @Test
    void fiftyFilteredQueriesCostOneStatementAtEachLock() {
        List<Long> ids = new ArrayList<>();
        for (int i = 0; i < 50; i++) ids.add(ledger.newItems());
        long statements = countStatements(() -> ledger.inTransaction(() -> {
            for (long each : ids) {
                Item wallet = ledger.fetch(Wallet.class, each, "p.amount < 10");
                lock("account:" + each);
                wallet.add(wallet.parts().size());
            }
        }));
        ids.forEach(each -> assertEquals(2, ledger.amount("wallet", each)));
        assertThat(statements).isLessThan(350);
    }

    /** Without these listeners, a session is as it would be if Hibernate had renamed a private field. */
    @Test
    void ifThePrivateMembersFailACollectionThatDiffersFailsTheLock() {
        try (Ledger other = new Ledger(List.of())) {
            var factory = other.factory.unwrap(SessionFactoryImplementor.class);
            var listeners = factory.getEventEngine().getListenerRegistry();
            listeners.getEventListenerGroup(EventType.PRE_LOAD).clearListeners();
            listeners.getEventListenerGroup(EventType.FLUSH_ENTITY).clearListeners();
            listeners.appendListeners(EventType.FLUSH_ENTITY, new DefaultFlushEntityEventListener());
            long cart = other.newItems();
            Consumer<String> pay = condition -> other.inTransaction(() -> {
                Cart fetched = other.fetch(Cart.class, cart, condition);
                other.locks.transactionLock("account:" + cart, () -> other.pay(cart, fetched.parts.size()));
            });
            assertThatThrownBy(() -> pay.accept("p.amount < 10"))
                    .hasMessageContainingAll("Cart.parts", "stale or filtered", "under the lock");
            pay.accept("p.amount > 0");
            assertEquals(2, other.amount("paid", cart));
        }
    }

    @Test
    void soDoesOneThatANativeQueryHasFiltered() {
        String sql = "SELECT {c.*}, {p.*} FROM cart c JOIN part p ON p.cart = c.id AND p.amount < 10 AND c.id = " + id;
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    var query = entities.unwrap(Session.class).createNativeQuery(sql, Object.class);
                    query.addEntity("c", Cart.class).addJoin("p", "c.parts").list();
                    lock();
                }))
                .hasMessageContainingAll("Cart.parts", "native query");
    }
}
