// SPDX-License-Identifier: MIT
package ledger;

import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.Option;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import ledger.Model.Wallet;
import org.hibernate.SessionFactory;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** A batch that locks each of its entities loads each only a few times. */
class BatchTest extends Scenes {
    private static final int SIZE = 20;

    private List<Long> ids;

    @Override
    String isolation() {
        return "REPEATABLE_READ";
    }

    @BeforeAll
    void createWallets() {
        ids = Stream.generate(ledger::newItems).limit(SIZE).toList();
    }

    private long countLoads(Consumer<Runnable> transaction, Consumer<Wallet> lock) {
        var statistics = ledger.factory.unwrap(SessionFactory.class).getStatistics();
        int before = ledger.amount("wallet", ids.getLast());
        statistics.clear();
        transaction.accept(() -> {
            var query = entities.createQuery("FROM Wallet WHERE id IN :ids", Wallet.class).setParameter("ids", ids);
            for (Wallet each : query.getResultList()) {
                lock.accept(each);
                each.add(1);
            }
        });
        ids.forEach(each -> assertEquals(before + 1, ledger.amount("wallet", each)));
        return statistics.getEntityLoadCount();
    }

    @Test
    void oneSnapshotNeedsOneReload() {
        assertEquals(2 * SIZE, countLoads(work -> under("LOCKER", work), each -> lock("wallet:" + each.id)));
    }

    @Test
    void withLockOnlyTheProgramReloadsEachEntityItself() {
        int withParts = 4 * SIZE; // the refresh cascades to two
        assertEquals(withParts, countLoads(ledger::inTransaction, each -> {
            lock("wallet:" + each.id, Option.lockOnly());
            entities.refresh(each);
        }));
    }

    @Test
    void aLevelThatTheProgramSetsForOneTransactionStillGetsItsReloads() {
        ledger.inTransaction(() -> {
            ledger.jdbc.execute("SET TRANSACTION ISOLATION LEVEL READ COMMITTED");
            Wallet wallet = entities.find(Wallet.class, id);
            lock();
            rival("UPDATE wallet SET amount = 5 WHERE id = #");
            lock("another:" + id);
            assertEquals(5, wallet.amount);
        });
    }
}
