// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.assertCode;
import static bank.Support.await;
import static bank.Support.inBackground;
import static bank.Support.inCrowd;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Jdbc;
import holdfast.Option;
import holdfast.Store;
import holdfast.ThreadLock;
import holdfast.internal.base.EventLog;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Gatherers;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.test.util.ReflectionTestUtils;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

/** A lock of Store.asLock concerns only the transactions that write under it. */
@SpringBootTest(
        classes = Bank.class,
        properties = {"holdfast.url=memory:", "holdfast.guards.install=true"})
class PlainLockTest extends Habits {
    static class ByHand {
        @Autowired private Store store;

        public void wrong() {
            ThreadLock lock = store.asLock("voucher");
            lock.lock();
            try {
                order();
            } finally {
                lock.unlock();
            }
        }

        public void afterTheLock() {
            ThreadLock lock = store.asLock("voucher");
            lock.lock();
            lock.unlock();
            order();
        }

        @Transactional
        public void inTransaction() {
            store.asLock("voucher").lock();
            order();
        }

        @Transactional
        public void order() {}
    }

    private boolean isLocked() {
        return store.asLock(id).isLocked();
    }

    private int add() {
        return jdbc.update("UPDATE account SET balance = ? WHERE id = ?", balance() + 1, id);
    }

    private int audit() throws Exception {
        return teller.inNewTransaction(this::insert);
    }

    @Test
    void withoutAWriteItIsNeitherKeptNorRefused() throws Exception {
        teller.atRepeatableRead(() -> {
            balance();
            depositAsRival();
            underLock(this::balance);
            assertFalse(isLocked());
            return jdbc.update("INSERT INTO account (id, balance) VALUES (?, 0)", "other" + id);
        });
    }

    @Test
    void itsOwnEarlierUseIsNoRival() throws Exception {
        teller.atRepeatableRead(() -> underLock(this::balance) + underLock(this::add) + underLock(this::add));
        assertEquals(2, balance());
    }

    @ParameterizedTest
    @CsvSource({"4200, 1", "33000, 100"})
    @EnabledIfEnvironmentVariable(named = "SPRING_DATASOURCE_URL", matches = "jdbc:mariadb:.*")
    void manyOtherLocksDoNotHideAHolderWithoutAGuard(int others, int size) {
        var sets = IntStream.range(0, others).mapToObj(each -> id + each).gather(Gatherers.windowFixed(size)).toList();
        Callable<?> rival = () -> {
            underLock(this::add);
            for (List<String> names : sets) store.lockAll(names).close();
            return null;
        };
        assertCode("HF_RETRY", () -> teller.atRepeatableRead(() -> {
            balance();
            Support.inBackground(rival).get();
            return underLock(this::add);
        }));
        assertEquals(1, balance());
    }

    @Test
    @EnabledIfEnvironmentVariable(named = "SPRING_DATASOURCE_URL", matches = "jdbc:postgresql:.*")
    void writesThatCannotBeCountedAreNotTakenForNone() {
        assertCode("HF_ETRANSACTION", () -> teller.withoutLock(() -> {
            jdbc.execute("SET LOCAL track_counts = off");
            Grant grant = store.lock(id);
            add();
            grant.close();
            return null;
        }));
        assertCode("HF_ETRANSACTION", () -> teller.withoutLock(() -> {
            jdbc.execute("SET LOCAL track_counts = off");
            return store.once(id, grant -> fail("the work has run"), Option.keep(Duration.ofHours(1)));
        }));
        assertEquals(0, balance());
    }

    @Test
    void aStatementOrAChangedEntityKeepsIt() throws Exception {
        for (Callable<?> write : List.<Callable<?>>of(this::add, this::deposit)) {
            assertTrue(teller.withoutLock(() -> underLock(write) != null && isLocked()));
            assertFalse(isLocked());
        }
    }

    @Test
    void aHolderThatHasLostItCannotCommit() {
        assertCode("HF_STALE", () -> teller.atReadCommitted(() -> underLock(() -> {
            store.forceUnlock(id);
            depositAsRival();
            return add();
        })));
        assertEquals(1, balance());
    }

    /** The earlier holder has lost the lock after its guard, and commits when the next holder has already read. */
    @ParameterizedTest
    @CsvSource({"true,true,false", "true,false,false", "true,true,true", "false,true,false", "false,true,true"})
    void anEarlierHoldersLateCommitIsNotOverwritten(boolean readsCommitted, boolean hasRow, boolean audits)
            throws Exception {
        if (hasRow) teller.locked(id, () -> null);
        try (Connection earlier = jdbc.getDataSource().getConnection();
                PreparedStatement update = earlier.prepareStatement("UPDATE account SET balance = 10 WHERE id = ?")) {
            earlier.setAutoCommit(false);
            try (Grant grant = store.lock(id)) {
                grant.guard(earlier);
            }
            update.setString(1, id);
            update.execute();
            Callable<Integer> request = () -> underLock(() -> {
                int read = balance();
                earlier.commit();
                if (audits) audit();
                return jdbc.update("UPDATE account SET balance = ? WHERE id = ?", read + 1, id);
            });
            if (readsCommitted) assertCode("HF_RETRY", () -> teller.atReadCommitted(request));
            else assertThrows(RuntimeException.class, () -> teller.atRepeatableRead(request));
        }
        assertEquals(10, balance());
    }

    /** A store's lock does not keep readers out, and only a name's first reader changes its row. */
    @ParameterizedTest
    @CsvSource({"true,true", "true,false", "false,true", "false,false"})
    void aReadersCommitIsNotOverwritten(boolean readsCommitted, boolean isFirstReader) throws Exception {
        if (!isFirstReader) setAsReader(0);
        Callable<Integer> request = () -> underLock(() -> {
            int read = balance();
            setAsReader(10);
            return jdbc.update("UPDATE account SET balance = ? WHERE id = ?", read + 1, id);
        });
        if (readsCommitted) assertCode("HF_RETRY", () -> teller.atReadCommitted(request));
        else assertThrows(RuntimeException.class, () -> teller.atRepeatableRead(request));
        teller.atReadCommitted(() -> underLock(this::add));
        assertEquals(11, balance());
    }

    private void setAsReader(int balance) throws Exception {
        try (Connection reader = jdbc.getDataSource().getConnection();
                PreparedStatement update = reader.prepareStatement("UPDATE account SET balance = ? WHERE id = ?")) {
            reader.setAutoCommit(false);
            Jdbc.lockIn(reader, List.of(), Option.shared(id));
            update.setInt(1, balance);
            update.setString(2, id);
            update.execute();
            reader.commit();
        }
    }

    @Test
    void anInnerTransactionUnderItIsNoRival() throws Exception {
        Callable<Integer> request = () -> balance() + underLock(() -> audit() + add() + audit());
        teller.atReadCommitted(request);
        teller.atRepeatableRead(request);
        assertEquals(2, balance());
    }

    @Test
    void anInnerTransactionDoesNotHideARival() {
        assumeFalse(Support.isPostgresql());
        assertThat(assertCode("HF_RETRY", () -> teller.atRepeatableRead(() -> {
            balance();
            depositAsRival();
            return underLock(() -> audit() + add());
        }))).hasMessageContaining("lockOnly");
        assertEquals(1, balance());
    }

    /** Returns the ways in which an inner transaction holds the lock, which is free again afterwards. */
    private List<Callable<Integer>> innerHolders() {
        return List.of(
                () -> underLock(this::audit),
                () -> underLock(() -> audit() + audit()),
                () -> teller.inNewTransaction(() -> underLock(this::insert)),
                () -> teller.suspending(() -> teller.locked(id, this::insert)));
    }

    @Test
    void anEarlierInnerHolderIsNoRival() throws Exception {
        assumeFalse(Support.isPostgresql());
        for (Callable<Integer> inner : innerHolders()) {
            int before = balance();
            teller.atRepeatableRead(() -> balance() + inner.call() + inner.call() + underLock(this::add));
            teller.atRepeatableRead(() -> inner.call() + balance() + inner.call() + underLock(this::add));
            teller.atRepeatableRead(() -> inner.call() + underLock(this::add));
            assertEquals(before + 3, balance());
        }
    }

    @Test
    void postgresqlNamesTheOptionForAnInnerHolderThatItsSnapshotHides() {
        assumeTrue(Support.isPostgresql());
        Callable<Integer> request = () -> balance() + underLock(this::audit) + underLock(this::add);
        assertThat(assertCode("HF_RETRY", () -> teller.atRepeatableRead(request)))
                .hasMessageContainingAll("READ COMMITTED", "lockOnly");
        assertEquals(0, balance());
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2})
    void aRivalBeforeBetweenOrAfterInnerHoldersIsNoticed(int place) {
        assumeFalse(Support.isPostgresql());
        for (Callable<Integer> inner : innerHolders()) {
            int before = balance();
            assertThat(assertCode("HF_RETRY", () -> teller.atRepeatableRead(() -> {
                balance();
                for (int step = 0; step < 3; step++) {
                    if (step == place) depositAsRival();
                    else inner.call();
                }
                return underLock(this::add);
            }))).hasMessageContaining("lockOnly");
            assertEquals(before + 1, balance());
        }
    }

    /** The rival raises the row's count just as the inner transaction had. */
    @Test
    void anInnerRollbackDoesNotHideARival() {
        assumeFalse(Support.isPostgresql());
        Callable<Integer> inner = () -> teller.suspending(() -> teller.locked(id, () -> decline().length()));
        assertCode("HF_RETRY", () -> teller.atRepeatableRead(
                () -> balance() + inner.call() + depositAsRival().length() + underLock(this::add)));
        assertEquals(1, balance());
    }

    /** The later holder's snapshot shows the inner commit, but not the outer one. */
    @ParameterizedTest
    @ValueSource(strings = {"inside", "again", "around"})
    void aLaterHolderNoticesAWriteAfterAnInnerTransaction(String place) throws Exception {
        assumeFalse(Support.isPostgresql());
        var hasRead = new CompletableFuture<Integer>();
        var hasCommitted = new CompletableFuture<Void>();
        Callable<Integer> later = () -> {
            hasRead.complete(balance());
            hasCommitted.get(60, SECONDS);
            return underLock(this::add);
        };
        Callable<Future<Integer>> write = () -> {
            Future<Integer> rival = inBackground(() -> teller.atRepeatableRead(later));
            hasRead.get(60, SECONDS);
            add();
            return rival;
        };
        Callable<Future<Integer>> auditAndWrite = () -> {
            balance();
            audit();
            return write.call();
        };
        Future<Integer> rival = switch (place) {
            case "inside" -> teller.atRepeatableRead(() -> underLock(auditAndWrite));
            case "around" -> underLock(() -> teller.atRepeatableRead(auditAndWrite));
            default -> teller.atRepeatableRead(() -> {
                balance();
                underLock(this::audit);
                return underLock(write);
            });
        };
        hasCommitted.complete(null);
        assertThatThrownBy(rival::get).hasCauseInstanceOf(HoldfastException.Retry.class);
        assertEquals(1, balance());
    }

    @Test
    void itOpensNoSnapshot() throws Exception {
        assumeFalse(Support.isPostgresql());
        teller.locked("other" + id, () -> null);
        ThreadLock other = store.asLock("other" + id);
        assertEquals(1, teller.atRepeatableRead(() -> {
            other.lock();
            jdbc.update("INSERT INTO account (id, balance) VALUES (?, 0)", "other" + id);
            other.unlock();
            depositAsRival();
            return balance();
        }));
    }

    @Test
    void aKeptLeaseIsRenewed() throws Exception {
        ThreadLock lock = store.asLock(id);
        Callable<?> byHand = () -> {
            lock.lock(5, SECONDS);
            add();
            lock.unlock();
            return null;
        };
        for (Callable<?> block : List.<Callable<?>>of(byHand, () -> teller.withLease(id, this::add))) {
            teller.withoutLock(() -> {
                block.call();
                await(() -> lock.remainTimeToLive() > 5000);
                return null;
            });
            assertFalse(isLocked());
        }
    }

    /** The process logs ten losses a minute, and other tests may have used those up. */
    @SuppressWarnings("unchecked")
    private static void forgetLoggedLosses() {
        ((AtomicReference<long[]>) ReflectionTestUtils.getField(EventLog.LOSSES, "latest")).set(new long[0]);
    }

    @Test
    void anEndedLeaseIsLoggedAndFailsNoLaterWork(CapturedOutput output) throws Exception {
        forgetLoggedLosses();
        ThreadLock lock = store.asLock(id);
        inCrowd(1, () -> {
            lock.lock(100, MILLISECONDS);
            await(() -> output.getAll().contains(id + "\" has outlasted its lease"));
            teller.withoutLock(this::add);
            await(() -> store.holders(id).isEmpty());
            assertFalse(lock.isLocked());
            depositAsRival();
            return teller.withoutLock(this::add);
        });
        assertEquals(3, balance());
    }

    @Test
    void inATransactionAnEndedLeaseFailsOnlyTheWritesUnderIt() throws Exception {
        ThreadLock lock = store.asLock(id);
        Callable<?> outlast = () -> {
            await(() -> store.holders(id).isEmpty());
            assertFalse(lock.isLocked() && lock.isHeldByCurrentThread());
            return null;
        };
        inCrowd(1, () -> teller.atReadCommitted(() -> {
            lock.lock(100, MILLISECONDS);
            outlast.call();
            depositAsRival();
            lock.lock(100, MILLISECONDS);
            add();
            outlast.call();
            return underLock(this::add);
        }));
        assertEquals(3, balance());
    }

    @Test
    @Tag("idle")
    void onlyAWaitThatMayDeadlockHasALimit() throws Exception {
        Grant rival = inBackground(() -> store.lock("busy" + id)).get();
        ThreadLock busy = store.asLock("busy" + id);
        ThreadLock only = store.asLock("busy" + id, Option.lockOnly());
        List<Future<?>> unlimited = List.of(
                inBackground(() -> teller.withoutLock(() -> enter(busy))),
                inBackground(() -> teller.withoutLock(() -> insert() + enter(only))));
        await(() -> store.metrics().value("holdfast_client_waiting") == 2);
        List<Future<?>> limited = List.of(
                inBackground(() -> teller.withoutLock(() -> insert() + enter(busy))),
                inBackground(() -> teller.withoutLock(() -> insert() + teller.suspending(() -> enter(busy)))),
                inBackground(() -> teller.withoutLock(() -> insert() + store.lock("busy" + id).fence())),
                inBackground(() -> teller.withoutLock(
                        () -> underLock(this::add) + inBackground(() -> enter(store.asLock(id))).get())));
        for (Future<?> each : limited) {
            assertThatThrownBy(each::get)
                    .hasRootCauseInstanceOf(HoldfastException.Busy.class)
                    .hasMessageContainingAll("may be waiting for a commit", "waitAtMost", "lockOnly");
        }
        rival.close();
        for (Future<?> each : unlimited) each.get();
    }

    @Test
    @Tag("idle")
    void aLoopOfTriesEndsADeadlockOfKeptLocks() throws Exception {
        CyclicBarrier bothKeepALock = new CyclicBarrier(2);
        List<Future<String>> outcomes = Stream.of(List.of("a", "b"), List.of("b", "a"))
                .map(order -> inBackground(() -> {
                    try {
                        return teller.atReadCommitted(() -> {
                            insertAfterTries(order.getFirst() + id);
                            bothKeepALock.await(60, SECONDS);
                            insertAfterTries(order.getLast() + id);
                            return "committed";
                        });
                    } catch (HoldfastException.Busy e) {
                        return e.getMessage();
                    }
                }))
                .toList();
        assertThat(List.of(outcomes.getFirst().get(60, SECONDS), outcomes.getLast().get(60, SECONDS)))
                .anySatisfy(outcome -> assertThat(outcome).contains("in vain", "lockOnly"));
    }

    private void insertAfterTries(String name) throws InterruptedException {
        ThreadLock lock = store.asLock(name);
        try {
            while (!lock.tryLock(1, SECONDS)) {}
            insert();
        } finally {
            lock.unlock();
        }
    }

    @Test
    @Tag("slow")
    void otherRefusedTriesOnlyReturnFalse() throws Exception {
        Grant rival = inBackground(() -> store.lock(id)).get();
        ThreadLock busy = store.asLock(id);
        ThreadLock only = store.asLock(id, Option.lockOnly());
        ThreadLock free = store.asLock("free" + id);
        List<Callable<Integer>> callers = List.of(
                () -> tryInVain(busy, () -> null),
                () -> teller.withoutLock(() -> tryInVain(busy, () -> null)),
                () -> teller.withoutLock(() -> insert() + tryInVain(only, () -> null)),
                () -> teller.withoutLock(() -> insert() + tryInVain(busy, this::insert)),
                () -> teller.withoutLock(() -> insert() + tryInVain(busy, () -> enter(free))),
                () -> teller.withoutLock(() -> insert() + refused(busy.tryLock(11, SECONDS))),
                () -> teller.withoutLock(() -> insert() + refused(busy.tryLock()))
                        + pause(11)
                        + teller.withoutLock(() -> insert() + refused(busy.tryLock())));
        try (rival) {
            for (Future<?> each : callers.stream().map(Support::inBackground).toList()) each.get(60, SECONDS);
        }
    }

    private static int tryInVain(ThreadLock lock, Callable<?> between) throws Exception {
        for (int i = 0; i < 12; i++) {
            assertFalse(lock.tryLock(1, SECONDS));
            between.call();
        }
        return 0;
    }

    private static int refused(boolean isTaken) {
        assertFalse(isTaken);
        return 0;
    }

    private static int pause(int seconds) throws InterruptedException {
        SECONDS.sleep(seconds);
        return 0;
    }

    private int insert() {
        return jdbc.update("INSERT INTO account (id, balance) VALUES (?, 0)", Support.newName());
    }

    private static int enter(ThreadLock lock) {
        lock.lock();
        lock.unlock();
        return 0;
    }

    @Test
    void aSettingAfterTheGuardNamesLockOnly() {
        assumeTrue(Support.isPostgresql());
        assertThatThrownBy(() -> teller.locked(id, () -> jdbc.update("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")))
                .isInstanceOf(DataAccessException.class)
                .hasStackTraceContaining("give it lockOnly");
    }

    @Test
    void aRollbackOfTheGuardNamesLockOnly() {
        assumeFalse(Support.isPostgresql());
        assertThatThrownBy(() -> teller.withoutLock(() -> {
            jdbc.execute("SAVEPOINT early");
            teller.locked(id, this::insert);
            jdbc.execute("ROLLBACK TO SAVEPOINT early");
            return add();
        })).hasMessageContainingAll("LK010", "lockOnly");
        assertEquals(0, balance());
    }

    @Test
    void aWriteAfterTheCommitNamesLockOnly() {
        DataSource database = Support.newTenant();
        Support.applicationOn(database).withPropertyValues("holdfast.guards.install=true").run(context -> {
            ThreadLock lock = context.getBean(Store.class).asLock(id);
            Callable<?> request = () -> afterCommit(() -> {
                lock.lock();
                Support.depositIn(database);
                lock.unlock();
                return null;
            });
            assertThat(assertCode("HF_ETRANSACTION", () -> context.getBean(Teller.class).withoutLock(request)))
                    .hasMessageContainingAll("has completed", "lockOnly");
        });
    }

    @Test
    void aSecondDatabaseWithoutGuardsOnlyNeedsTheLockToBeHeld() {
        DataSource h2 = new DriverManagerDataSource("jdbc:h2:mem:" + id + ";DB_CLOSE_DELAY=-1");
        new JdbcTemplate(h2).execute("CREATE TABLE wallet AS SELECT 1 AS id, 0 AS balance");
        Support.APPLICATION
                .withPropertyValues("holdfast.url=" + Support.SHARED_STORE)
                .withBean(JdbcTransactionManager.class, h2)
                .run(context -> {
                    var transactions = new TransactionTemplate(context.getBean(JdbcTransactionManager.class));
                    ThreadLock lock = context.getBean(Store.class).asLock(id);
                    lock.lock();
                    transactions.execute(status -> Support.depositIn(h2));
                    assertCode("HF_LOST", () -> transactions.execute(
                            status -> Support.depositIn(h2) + lock.forceUnlock()));
                });
        assertEquals(1, Support.balanceIn(h2));
    }

    @Test
    void anOwnTransactionalMethodUnderItStopsTheStart() {
        Support.applicationOn(new DriverManagerDataSource("jdbc:h2:mem:hand"))
                .withBean(ByHand.class)
                .run(context -> assertThat(context)
                        .getFailure()
                        .hasMessageContaining("ByHand.wrong() calls")
                        .hasMessageNotContainingAny("afterTheLock", "inTransaction"));
    }
}
