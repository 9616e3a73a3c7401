// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import holdfast.Store;
import javax.sql.DataSource;
import ledger.Rarities.Tariff;
import org.hibernate.CacheMode;
import org.hibernate.SessionFactory;
import org.hibernate.StatelessSession;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.jpa.hibernate.SharedSessionCreator;

/** Under a lock, the shared StatelessSession of Spring 7 reads past the second-level cache. */
class StatelessTest extends Scenes {
    private StatelessSession plain;
    private StatelessSession shared;

    @BeforeEach
    void cacheAnOldPrice() {
        plain = SharedSessionCreator.createSharedStatelessSession(ledger.factory.unwrap(SessionFactory.class));
        shared = (StatelessSession) ledger.context.getBeanFactory().initializeBean(plain, "stateless");
        rival("INSERT INTO tariff (id, price, version) VALUES (#, 1, 0)");
        entities.find(Tariff.class, id);
        assertTrue(ledger.factory.getCache().contains(Tariff.class, id));
        rival("UPDATE tariff SET price = 10 WHERE id = #");
    }

    private void payWith(StatelessSession session) {
        ledger.pay(id, session.get(Tariff.class, id).price);
    }

    @ParameterizedTest
    @EachForm
    void theBeanReadsTheRow(String form) {
        under(form, () -> payWith(shared));
        assertEquals(10, ledger.amount("paid", id));
    }

    @Test
    void itUsesTheCacheWithoutALock() {
        ledger.inTransaction(() -> payWith(shared));
        assertEquals(1, ledger.amount("paid", id));
    }

    @Test
    void itAlsoWorksUnderTheManagerOfJdbc() {
        DataSource source = bean(DataSource.class);
        var transactions = new SpringTransactions(bean(Store.class), new JdbcTransactionManager(source), source);
        transactions.run("account:" + id, transaction -> {
            payWith(shared);
            new SpringGuards(source).join(bean(Store.class), "another:" + id);
            return null;
        });
        assertEquals(10, ledger.amount("paid", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"TRANSACTION_LOCK", "ONCE", "joined lockIn"})
    void aSessionThatIsNoBeanFailsUnlessItBypassesTheCache(String form) {
        assertThatThrownBy(() -> under(form, () -> payWith(plain))).hasMessageContaining("CacheMode.REFRESH");
        under(form, () -> {
            plain.setCacheMode(CacheMode.REFRESH);
            payWith(plain);
        });
        assertEquals(10, ledger.amount("paid", id));
    }
}
