// SPDX-License-Identifier: MIT
package holdfast;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import javax.sql.DataSource;

/**
 * Take-over for transaction locks on MySQL, which shows a blocker only outside a transaction. While calls wait, one
 * thread for each pool looks for silent holders through a second connection. If the waiters fill the pool, that thread
 * gets its connection when the first of them has given up.
 */
final class HolderWatch {
    /** In milliseconds: the time between two looks, and the shortest wait that causes one. */
    private static final long INTERVAL = 500;

    private static final Map<DataSource, HolderWatch> BY_POOL = new ConcurrentHashMap<>();

    private final DataSource pool;
    private final Set<Wait> waits = ConcurrentHashMap.newKeySet();
    private boolean hasWarned;

    private record Rows(String catalog, String list, TakeOver takeOver) {}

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

    private HolderWatch(DataSource pool) {
        this.pool = pool;
    }

    /** Runs a call of holdfast_lock whose first argument is this list. Without a data source, it watches nothing. */
    static void during(Database database, DataSource source, String list, TakeOver takeOver, Runnable call) {
        DataSource pool = source == null ? null : Framework.CURRENT.poolOf(source);
        if (pool == null) {
            call.run();
            return;
        }
        Wait wait = new Wait(database, list, takeOver);
        HolderWatch watch = add(pool, wait);
        try {
            call.run();
        } catch (HoldfastException e) {
            wait.hasTimedOut = TakeOver.isAskedFor(e);
            throw e;
        } finally {
            if (!wait.hasTimedOut) watch.waits.remove(wait);
        }
    }

    private static HolderWatch add(DataSource pool, Wait wait) {
        return BY_POOL.compute(pool, (key, running) -> {
            HolderWatch watch = running != null ? running : new HolderWatch(pool);
            watch.waits.add(wait);
            if (running == null) Daemons.start("holdfast-take-over", watch::run);
            return watch;
        });
    }

    private void run() {
        do {
            Interrupts.awaitUntil(new CompletableFuture<>(), Deadline.in(INTERVAL));
            if (waits.stream().anyMatch(Wait::isDue)) look();
        } while (BY_POOL.compute(pool, (key, self) -> waits.isEmpty() ? null : self) != null);
    }

    private void look() {
        try (Connection connection = pool.getConnection()) {
            Database database = new Database(connection);
            for (Rows rows : takeDue(Wrappers.unwrap(connection))) {
                database.inCatalog(rows.catalog, () -> rows.takeOver.endSilentHolders(database, rows.list));
            }
        } catch (SQLException | RuntimeException e) {
            waits.removeIf(wait -> wait.hasTimedOut);
            if (!hasWarned) TakeOver.warnOfFailure(e);
            hasWarned = true;
        }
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
