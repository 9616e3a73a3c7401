// SPDX-License-Identifier: MIT
package ledger;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.spring.TransactionLocker;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.LockModeType;
import jakarta.persistence.PostLoad;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import ledger.Model.Cart;
import ledger.Model.Customer;
import ledger.Model.Deposit;
import ledger.Model.Item;
import ledger.Model.Part;
import ledger.Model.Purchase;
import ledger.Model.Wallet;
import ledger.Rarities.Tariff;
import org.hibernate.Session;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** At MySQL's default level, a lock that comes first leaves no snapshot, even if it reloads earlier entities. */
@EnabledIfEnvironmentVariable(named = "SPRING_DATASOURCE_URL", matches = "jdbc:mariadb:.*")
class SnapshotsTest extends Scenes {
    private static final int SEATS = 10;

    private static volatile Runnable afterLoad = () -> {};

    /** It lets a rival commit in the middle of a reload. */
    @Entity(name = "Buyer")
    public static class Buyer {
        @Id long id;
        int amount;

        @PostLoad
        void loaded() {
            afterLoad.run();
        }
    }

    @Override
    String isolation() {
        return "REPEATABLE_READ";
    }

    @AfterEach
    void stopRival() {
        afterLoad = () -> {};
    }

    private int readPaid() {
        return ledger.jdbc.queryForObject("SELECT amount FROM paid WHERE id = ?", Integer.class, id);
    }

    private void assertNoSnapshot() {
        rival("UPDATE paid SET amount = amount + 1 WHERE id = #");
        assertEquals(ledger.amount("paid", id), readPaid());
    }

    private Buyer newBuyer() {
        rival("INSERT INTO buyer (id, amount) VALUES (#, 0)");
        return entities.find(Buyer.class, id);
    }

    /** Another thread takes the transaction lock, and changes the buyer. */
    private void letHolderCommit() {
        Runnable work = () -> ledger.jdbc.update("UPDATE buyer SET amount = amount + 1 WHERE id = ?", id);
        CompletableFuture.runAsync(() -> ledger.locks.transactionLock("account:" + id, work))
                .orTimeout(60, TimeUnit.SECONDS)
                .join();
    }

    @ParameterizedTest
    @ValueSource(strings = {"wallet", "purchase"})
    void aLockDoesNotGiveALockedEntityTheOlderValuesOfTheSnapshot(String table) {
        Class<? extends Item> type = table.equals("wallet") ? Wallet.class : Purchase.class;
        ledger.inTransaction(() -> {
            ledger.fetch(Customer.class, id, "p.amount > 0");
            if (type == Wallet.class) rival("UPDATE wallet SET amount = 1001 WHERE id = #");
            else rivalChanges(table);
            Item item = entities.find(type, id, LockModeType.PESSIMISTIC_WRITE);
            lock();
            item.add(1);
            lock("another:" + id);
            item.add(1);
        });
        assertEquals(1003, ledger.amount(table, id));
    }

    private Wallet lockNatively(String amount) {
        String sql = "SELECT id, " + amount + " AS amount FROM wallet WHERE id = " + id + " FOR UPDATE";
        return (Wallet) entities.createNativeQuery(sql, Wallet.class).getSingleResult();
    }

    @ParameterizedTest
    @CsvSource({"false, 0", "true, 0", "true, 1"})
    void norDoesItGiveThemToAnEntityThatANativeQueryHasLocked(boolean isNamed, int unsaved) {
        ledger.inTransaction(() -> {
            readPaid();
            rival("UPDATE wallet SET amount = 1001 WHERE id = #");
            Wallet wallet = lockNatively("amount");
            wallet.add(unsaved);
            lock(isNamed ? new Option[] {Option.refresh(Wallet.class)} : new Option[0]);
            wallet.add(1);
        });
        assertEquals(1002 + unsaved, ledger.amount("wallet", id));
    }

    @Test
    void norDoesItGiveThemToACollectionThatWasFetchedWithALock() {
        ledger.inView(() -> {
            ledger.inTransaction(() -> {
                entities.find(Customer.class, id);
                rival("INSERT INTO part (wallet, amount) VALUES (#, 5)");
                String query = "FROM Wallet w JOIN FETCH w.parts WHERE w.id = " + id;
                Wallet wallet = entities.createQuery(query, Wallet.class)
                        .setLockMode(LockModeType.PESSIMISTIC_WRITE)
                        .getSingleResult();
                lock();
                assertEquals(3, wallet.parts.size());
            });
            rival("INSERT INTO part (wallet, amount) VALUES (#, 5)");
            under("LOCKER", () -> assertEquals(4, entities.find(Wallet.class, id).parts.size()));
        });
    }

    /** Hibernate 6 leaves the part alone. Hibernate 7 reloads it with its wallet, and then the lock must fail. */
    @Test
    void norDoesACascadeGiveThemToALockedEntity() {
        String first = "SELECT MIN(id) FROM part WHERE wallet = " + id;
        long partId = ledger.rival.queryForObject(first, Long.class);
        try {
            ledger.inView(() -> {
                entities.find(Wallet.class, id);
                rival("UPDATE wallet SET amount = 5 WHERE id = #");
                ledger.inTransaction(() -> {
                    readPaid();
                    rival("UPDATE part SET amount = 1001 WHERE id = " + partId);
                    Part part = entities.find(Part.class, partId, LockModeType.PESSIMISTIC_WRITE);
                    lock();
                    assertEquals(1001, part.amount);
                });
            });
        } catch (HoldfastException e) {
            assertThat(e).hasMessageContainingAll("Part " + partId, "snapshot");
        }
    }

    @Test
    void aLockFailsIfNeitherTheEntityNorTheSnapshotHasTheLatestValues() {
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    readPaid();
                    rival("UPDATE wallet SET amount = 1001 WHERE id = #");
                    lockNatively("amount * 100");
                    lock(Option.refresh(Wallet.class));
                }))
                .hasMessageContainingAll("Wallet " + id, "snapshot", "lockOnly");
    }

    @Test
    void anEntityOfANativeQueryGetsTheProgramsOwnLaterWrite() {
        ledger.inTransaction(() -> {
            readPaid();
            rival("UPDATE wallet SET amount = 1001 WHERE id = #");
            Wallet wallet = lockNatively("amount");
            ledger.jdbc.update("UPDATE wallet SET amount = amount + 1 WHERE id = ?", id);
            lock(Option.refresh(Wallet.class));
            assertEquals(1002, wallet.amount);
        });
    }

    @Test
    void aNativeQueryOfAnEarlierTransactionCausesNoLockOnItsRow() {
        ledger.inView(() -> {
            Wallet wallet = ledger.transaction.execute(status -> lockNatively("amount"));
            rival("UPDATE wallet SET amount = 1001 WHERE id = #");
            ledger.inTransaction(() -> {
                lock(Option.refresh(Wallet.class));
                assertEquals(1001, wallet.amount);
                rival("SELECT 1 FROM wallet WHERE id = # FOR UPDATE NOWAIT");
            });
        });
    }

    @Test
    void theOlderVersionOfTheSnapshotIsNotTakenForTheWorkOfABulkStatement() {
        rival("INSERT INTO tariff (id, price, version) VALUES (#, 1, 0)");
        assertRefused(() -> ledger.inTransaction(() -> {
            readPaid();
            rival("UPDATE tariff SET price = 1001, version = 1 WHERE id = #");
            CompletableFuture.runAsync(() -> entities.find(Tariff.class, id)).join();
            assertEquals(1001, entities.find(Tariff.class, id).price); // from the second-level cache
            entities.createQuery("UPDATE Wallet SET amount = 5 WHERE id = " + id).executeUpdate();
            lock();
        }));
    }

    @Test
    void anEntityDoesNotGetTheRowOfAnotherDatabaseOnTheSameConnection() {
        String own = ledger.rival.queryForObject("SELECT DATABASE()", String.class);
        rival("CREATE DATABASE " + own + "_other");
        rival("CREATE TABLE " + own + "_other.wallet AS SELECT id, 77 AS amount FROM wallet");
        assertThatThrownBy(() -> ledger.inTransaction(() -> {
                    entities.find(Customer.class, id);
                    entities.unwrap(Session.class).doWork(connection -> connection.setCatalog(own + "_other"));
                    entities.find(Wallet.class, id);
                    entities.unwrap(Session.class).doWork(connection -> connection.setCatalog(own));
                    lock();
                }))
                .hasMessageContainingAll("Wallet " + id, "another database or schema", "lockOnly");
    }

    @ParameterizedTest
    @EachForm
    void aReloadLeavesNoSnapshot(String form) {
        for (int round = 1; round <= 2; round++) {
            int expected = 1 + 1000 * round;
            ledger.inView(() -> {
                Deposit deposit = ledger.fetch(Deposit.class, id, "p.amount > 0");
                entities.find(Cart.class, id).add(1);
                rivalChanges("deposit");
                under(form.equals("@Once") || form.equals("once") ? "ONCE" : form, () -> {
                    assertNoSnapshot();
                    assertEquals(expected, deposit.amount);
                });
            });
        }
        assertEquals(3, ledger.amount("cart", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"insert", "find", "query", "update"})
    void norDoesAPlainLockAfterTheInsertOrTheLockingReadOfAnEntity(String first) {
        ledger.inTransaction(() -> {
            switch (first) {
                case "insert" -> entities.persist(new Part());
                case "query" -> entities.createQuery("FROM Wallet WHERE id = " + id)
                        .setLockMode(LockModeType.PESSIMISTIC_WRITE)
                        .getSingleResult();
                default -> entities.find(Wallet.class, id, LockModeType.PESSIMISTIC_WRITE)
                        .add(first.equals("update") ? 1 : 0);
            }
            entities.flush();
            ledger.locks.asLock("account:" + id, this::assertNoSnapshot);
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anEntityThatWasLockedOnlyAfterItsLoadIsStillReloaded(boolean isFirstLocked) {
        ledger.inView(() -> {
            LockModeType mode = isFirstLocked ? LockModeType.PESSIMISTIC_WRITE : LockModeType.NONE;
            Wallet wallet = ledger.transaction.execute(status -> entities.find(Wallet.class, id, mode));
            rival("UPDATE wallet SET amount = 1001 WHERE id = #");
            ledger.inTransaction(() -> {
                entities.lock(wallet, LockModeType.PESSIMISTIC_WRITE);
                ledger.locks.asLock("account:" + id, () -> wallet.add(1));
            });
        });
        assertEquals(1002, ledger.amount("wallet", id));
    }

    @ParameterizedTest
    @ValueSource(strings = {"@Once", "once"})
    void norDoesTheReloadOfAKey(String form) {
        ledger.inView(() -> {
            entities.find(Wallet.class, id);
            under(form, this::assertNoSnapshot);
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"TRANSACTION_LOCK", "ONCE", "LOCKED", "joined lockIn", "guard"})
    void aHolderAfterTheReloadCausesAnother(String form) {
        ledger.inView(() -> {
            Buyer buyer = newBuyer();
            afterLoad = () -> {
                stopRival();
                letHolderCommit();
            };
            under(form, () -> {
                assertNoSnapshot();
                assertEquals(1, buyer.amount);
            });
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"TRANSACTION_LOCK", "joined lockIn"})
    void aHotNameIsReloadedUnderItsLock(String form) {
        ledger.inView(() -> {
            Buyer buyer = newBuyer();
            AtomicInteger holders = new AtomicInteger();
            afterLoad = () -> {
                if (holders.incrementAndGet() == 2) stopRival();
                letHolderCommit();
            };
            under(form, () -> assertEquals(2, buyer.amount));
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"asLock outside", "AS_LOCK"})
    void aGuardAtTheCommitNoticesAHolderAfterTheReload(String form) {
        assertThrows(HoldfastException.Retry.class, () -> ledger.inView(() -> {
            Buyer buyer = newBuyer();
            afterLoad = () -> {
                if (!TransactionSynchronizationManager.isActualTransactionActive()) return;
                stopRival();
                letHolderCommit();
            };
            under(form, () -> buyer.amount += 10);
        }));
        assertEquals(1, ledger.amount("buyer", id));
    }

    /** Another thread shares the transaction lock, and changes the buyer. */
    private void letReaderCommit() {
        Runnable work = () -> {
            share();
            ledger.jdbc.update("UPDATE buyer SET amount = amount + 1 WHERE id = ?", id);
        };
        CompletableFuture.runAsync(() -> ledger.inTransaction(work))
                .orTimeout(60, TimeUnit.SECONDS)
                .join();
    }

    private void share() {
        bean(TransactionLocker.class).lockIn(List.of(), Option.shared("account:" + id), FOR_DEPOSITS);
    }

    @ParameterizedTest
    @ValueSource(strings = {"TRANSACTION_LOCK", "joined lockIn", "guard"})
    void anEntityShowsAReaderThatHasFollowedTheReload(String form) {
        letReaderCommit(); // only a name's first reader changes its row
        ledger.inView(() -> {
            Buyer buyer = newBuyer();
            afterLoad = () -> {
                stopRival();
                letReaderCommit();
            };
            under(form, () -> assertEquals(1, buyer.amount));
        });
    }

    @Test
    void aReadersEntityShowsAWriterThatHasFollowedTheReload() {
        letReaderCommit();
        ledger.inView(() -> {
            Buyer buyer = newBuyer();
            afterLoad = () -> {
                stopRival();
                letHolderCommit();
            };
            ledger.inTransaction(() -> {
                share();
                assertEquals(1, buyer.amount);
            });
        });
    }

    @Test
    void aConflictFailsTheWorkButNoReplay() {
        Runnable request = () -> ledger.inView(() -> {
            entities.find(Purchase.class, id);
            rivalChanges("purchase");
            ledger.locks.once("account:" + id, "order:" + id, () -> ledger.pay(id, 1));
        });
        assertRefused(request);
        ledger.locks.once("account:" + id, "order:" + id, () -> ledger.pay(id, 1));
        request.run();
        assertEquals(1, ledger.amount("paid", id));
    }

    @Test
    void anUnsavedElementIsSavedUnderTheLock() {
        ledger.inView(() -> {
            Wallet wallet = ledger.fetch(Wallet.class, id, "p.amount > 0");
            wallet.parts.add(wallet.newPart());
            entities.find(Cart.class, id).add(1);
            rival("UPDATE wallet SET amount = 5 WHERE id = #");
            under("TRANSACTION_LOCK", () -> assertEquals(5, wallet.amount));
        });
        assertEquals(List.of(132, 2), List.of(ledger.sumOfParts("wallet", id), ledger.amount("cart", id)));
    }

    /** The sale is right without any lock. The buyer's lock protects only the buyer's count. */
    private void sell(long buyerId, Locks.Form form, CyclicBarrier start) {
        ledger.inView(() -> {
            Wallet buyer = entities.find(Wallet.class, buyerId);
            assertDoesNotThrow(() -> start.await(60, TimeUnit.SECONDS));
            form.run(ledger.locks, "account:" + buyerId, () -> {
                ledger.jdbc.queryForList("SELECT 1 FROM paid WHERE id = ? FOR UPDATE", id);
                buyer.add(1);
                String count = "SELECT COUNT(*) FROM part WHERE amount = ?";
                if (ledger.jdbc.queryForObject(count, Integer.class, -id) >= SEATS) return;
                ledger.jdbc.update("INSERT INTO part (amount) VALUES (?)", -id);
            });
        });
    }

    @ParameterizedTest
    @CsvSource({"TRANSACTION_LOCK, 1", "TRANSACTION_LOCK, 2", "LOCKED, 1", "LOCKED, 2"})
    void aCrowdSellsEachSeatOnce(Locks.Form form, int callersOfName) throws Exception {
        List<Long> buyers = Stream.generate(ledger::newItems).limit(8 / callersOfName).toList();
        CyclicBarrier start = new CyclicBarrier(8);
        AtomicInteger next = new AtomicInteger();
        Callable<Object> sale = Executors.callable(
                () -> sell(buyers.get(next.getAndIncrement() % buyers.size()), form, start));
        try (var pool = Executors.newFixedThreadPool(8)) {
            for (int round = 0; round < 3; round++) {
                for (var each : pool.invokeAll(Collections.nCopies(8, sale))) each.get();
            }
        }
        assertEquals(SEATS, ledger.rival.queryForList("SELECT 1 FROM part WHERE amount = ?", -id).size());
        buyers.forEach(buyer -> assertEquals(1 + 3 * callersOfName, ledger.amount("wallet", buyer)));
    }
}
