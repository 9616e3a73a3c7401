// SPDX-License-Identifier: MIT
package holdfast;

import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Ends the deadlock between a store's locks and a pool. A call of {@link Transactions} takes its lock and then a
 * connection. A <em>joiner</em> has a connection, and then waits for the lock. If joiners fill the pool, the call gives
 * its lock up, which is safe because its work has not begun.
 */
final class PoolWaits {
    /** In milliseconds: how long a holder may keep a joiner waiting for lack of a connection. */
    private static final long PATIENCE = 50;

    private static final long LOOK_INTERVAL = 10;

    /** It has a thread only while there are joiners. */
    private static final ScheduledExecutorService TIMER = Daemons.executor("holdfast-pool");

    private final Set<Connecting> holders = ConcurrentHashMap.newKeySet();

    /** A holder's wait for a connection. */
    final class Connecting {
        private final Grant grant;
        private final Deadline patience = Deadline.in(PATIENCE);
        /** Whoever sets it decides whether the holder keeps its grant. */
        private final AtomicBoolean isDecided = new AtomicBoolean();

        private final CompletableFuture<Reply> release = new CompletableFuture<>();

        private Connecting(Grant grant) {
            this.grant = grant;
        }

        private void giveWay() {
            if (!isDecided.getAndSet(true)) grant.endAsync(null).thenAccept(release::complete);
        }

        /** Ends the wait. Returns false if the grant was released meanwhile. */
        boolean end() {
            holders.remove(this);
            if (!isDecided.getAndSet(true)) return true;
            release.join();
            return false;
        }
    }

    Connecting beforeConnect(Grant grant) {
        Connecting holder = new Connecting(grant);
        holders.add(holder);
        return holder;
    }

    /** Call it before a wait for these names, and run the returned action after that wait. */
    Runnable beforeLock(Collection<String> names) {
        if (!HeldRows.existOnThread() && !Framework.CURRENT.occupiesConnection()) return () -> {};
        Set<String> wanted = new HashSet<>(names);
        Future<?> looks =
                TIMER.scheduleWithFixedDelay(() -> look(wanted), LOOK_INTERVAL, LOOK_INTERVAL, TimeUnit.MILLISECONDS);
        return () -> looks.cancel(false);
    }

    /** While an earlier holder still has no connection, the next one will get none either, and needs no patience. */
    private void look(Set<String> wanted) {
        List<Connecting> rivals = holders.stream()
                .filter(holder -> !Collections.disjoint(wanted, holder.grant.names))
                .toList();
        if (rivals.stream().anyMatch(holder -> holder.patience.left() <= 0)) rivals.forEach(Connecting::giveWay);
    }
}
