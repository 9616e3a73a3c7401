// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import javax.sql.DataSource;

/**
 * Take-over for transaction locks on MySQL, which shows a blocker only outside a transaction. While calls wait, one
 * thread for each pool looks for silent holders through a second connection. The waiters may fill the pool, so that
 * thread opens a connection of its own unless the pool gives one soon.
 */
final class HolderWatch {
    /** In milliseconds: the time between two looks, the shortest wait that causes one, and the wait for the pool. */
    private static final long INTERVAL = 500;

    private static final Map<DataSource, HolderWatch> BY_POOL = new ConcurrentHashMap<>();

    private final DataSource pool;
    private final Callable<Connection> connector;
    private final Set<Wait> waits = ConcurrentHashMap.newKeySet();
    private CompletableFuture<Void> lookInPool = CompletableFuture.completedFuture(null);
    /** The holder that a look outside the pool last saw at work, and when. The routine keeps that in the session. */
    private String worker = "0,0";
    /** Whether the latest look has failed or got no connection, or the first one may get none. */
    private volatile boolean isBlind;

    private boolean hasWarned;

    /** The list is the first argument of holdfast_lock. */
    private record Rows(String catalog, String list, TakeOver takeOver) {
        void look(Database database) {
            database.inCatalog(catalog, () -> takeOver.endSilentHolders(database, list));
        }
    }

    private static final class Wait {
        final Rows rows;
        final Connection driver;
        final Deadline patience = Deadline.in(INTERVAL);
        /** Such a wait stays for one more look, so that a repeated call passes. */
        volatile boolean hasTimedOut;

        Wait(Database database, String list, TakeOver takeOver) {
            rows = new Rows(database.catalog(), list, takeOver);
            driver = Wrappers.unwrap(database.connection);
        }

        boolean isDue() {
            return hasTimedOut || patience.left() <= 0;
        }
    }

    private HolderWatch(DataSource pool, Connection waiter) {
        this.pool = pool;
        connector = Connectors.like(waiter);
        isBlind = connector == Connectors.UNKNOWN;
    }

    /** Runs the request for these locks. Without a data source, it watches nothing. */
    static void during(Database database, DataSource source, LockIn lock, TakeOver takeOver, Runnable request) {
        DataSource pool = source == null ? null : Framework.CURRENT.poolOf(source);
        Wait wait = new Wait(database, LockIn.listOf(lock.digests), takeOver);
        HolderWatch watch = pool == null ? null : add(pool, wait, database.connection);
        try {
            request.run();
        } catch (HoldfastException e) {
            // With innodb_rollback_on_timeout, a timeout comes as LK008.
            wait.hasTimedOut = TakeOver.isAskedFor(e) || (lock.left() == 0 && SqlErrors.isRefusal(e, "LK008"));
            if (wait.hasTimedOut && (watch == null || watch.isBlind)) lookAfterTransaction(database, wait.rows);
            throw e;
        } finally {
            if (watch != null && !wait.hasTimedOut) watch.waits.remove(wait);
        }
    }

    /** The waiter's own connection is the last resort, if Holdfast sees the end of its transaction. */
    private static void lookAfterTransaction(Database database, Rows rows) {
        LockedRows held = LockedRows.find(database.connection);
        if (held == null) return;
        held.atEnd(() -> {
            try {
                rows.look(database);
            } catch (HoldfastException e) {
                TakeOver.warnOfFailure(e);
            }
        });
    }

    private static HolderWatch add(DataSource pool, Wait wait, Connection waiter) {
        return BY_POOL.compute(pool, (key, running) -> {
            HolderWatch watch = running != null ? running : new HolderWatch(pool, waiter);
            watch.waits.add(wait);
            if (running == null) Daemons.start("holdfast-take-over", watch::run);
            return watch;
        });
    }

    private void run() {
        do {
            Interrupts.awaitUntil(new CompletableFuture<>(), Deadline.in(INTERVAL));
            if (waits.stream().anyMatch(Wait::isDue)) isBlind = !tryPool() && !tryOutside();
        } while (BY_POOL.compute(pool, (key, self) -> waits.isEmpty() ? null : self) != null);
    }

    /** The pool comes first, because its account may be another one, or have a newer password. */
    private boolean tryPool() {
        if (lookInPool.isDone()) {
            lookInPool = CompletableFuture.runAsync(this::borrow, task -> Daemons.start("holdfast-take-over", task));
            Interrupts.awaitUntil(lookInPool, Deadline.in(INTERVAL));
        }
        return lookInPool.isDone() && !lookInPool.isCompletedExceptionally();
    }

    private void borrow() {
        Database.perform(() -> {
            try (Connection connection = pool.getConnection()) {
                look(connection);
            }
        });
    }

    /** The connection lasts for one look, because another pool may need its place in the account's limit. */
    private boolean tryOutside() {
        try (Connection outside = connector.call()) {
            Database database = new Database(outside);
            database.send("SELECT " + worker + " INTO @holdfast_worker, @holdfast_worked_s");
            look(outside);
            worker = database.send("SELECT CONCAT(@holdfast_worker, ',', @holdfast_worked_s) AS v");
            return true;
        } catch (Exception e) {
            if (lookInPool.isDone()) waits.removeIf(wait -> wait.hasTimedOut);
            Throwable error = lookInPool.handle((none, ofPool) -> ofPool).getNow(null);
            if (!hasWarned) TakeOver.warnOfFailure(error == null ? e : error.getCause());
            hasWarned = true;
            return false;
        }
    }

    private void look(Connection connection) {
        Database database = new Database(connection);
        takeDue(Wrappers.unwrap(connection)).forEach(rows -> rows.look(database));
    }

    /** A data source with a single connection hands out the waiter's own, which must be left alone. */
    private Set<Rows> takeDue(Connection driver) {
        Set<Rows> due = new HashSet<>();
        for (Wait wait : waits) {
            boolean isOver = wait.hasTimedOut && waits.remove(wait);
            if (isOver || (wait.isDue() && wait.driver != driver)) due.add(wait.rows);
        }
        return due;
    }
}
