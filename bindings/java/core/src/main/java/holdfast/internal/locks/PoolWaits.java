// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.internal.agent.Reply;
import holdfast.internal.base.Daemons;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Moment;
import holdfast.internal.guards.LockedRows;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.PoolLimits;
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
import java.util.concurrent.atomic.AtomicInteger;
import javax.sql.DataSource;

/**
 * Ends the deadlock between a store's locks and a pool. A call of {@code Transactions} takes its lock and then a
 * connection. A <em>joiner</em> has a connection, and then waits for the lock. If joiners fill the pool, the call gives
 * its lock up, which is safe because its work has not begun.
 *
 * <p>A pool that is only busy is no reason for that, because the call might not get its lock back in time. But its
 * other users may be waiting for a joiner's rows, so the call also gives way before it or the joiner would time out.
 */
public final class PoolWaits {
    /** In milliseconds: how long a holder may keep a joiner waiting for lack of a connection. */
    private static final long PATIENCE_IF_FULL = 50;

    private static final long PATIENCE_IF_BUSY = Database.WAIT / 2;

    /** A joiner with a shorter wait expects a refusal, or waits in steps and can start over. */
    private static final long SHORTEST_WAIT = 500;

    private static final long LOOK_INTERVAL = 10;

    /** It has a thread only while there are joiners. */
    private static final ScheduledExecutorService TIMER = Daemons.executor("holdfast-pool");

    private final Set<Connecting> holders = ConcurrentHashMap.newKeySet();
    private final AtomicInteger joiners = new AtomicInteger();

    /** A holder's wait for a connection. */
    public final class Connecting {
        private final GrantState grant;
        /** Null if a router has not told it. */
        private final DataSource pool;

        private final Moment began = Moment.now();
        private final boolean hasOtherConnection = occupiesConnection();
        /** Whoever sets it decides whether the holder keeps its grant. */
        private final AtomicBoolean isDecided = new AtomicBoolean();

        private final CompletableFuture<Reply> release = new CompletableFuture<>();

        private Connecting(GrantState grant, DataSource pool) {
            this.grant = grant;
            this.pool = pool;
        }

        /** A pool of unknown size counts as full. */
        private boolean isStalled(Deadline joinersPatience) {
            long waited = began.elapsed();
            if (waited < PATIENCE_IF_FULL) return false;
            PoolLimits limits = PoolLimits.of(pool);
            return countBlockedConnections() >= limits.size()
                    || waited >= Math.min(PATIENCE_IF_BUSY, limits.timeout() / 2)
                    || joinersPatience.left() <= 0;
        }

        private void giveWay() {
            if (!isDecided.getAndSet(true)) grant.endAsync(null).thenAccept(release::complete);
        }

        /** Ends the wait. Returns false if the grant was released meanwhile. */
        public boolean end() {
            holders.remove(this);
            if (!isDecided.getAndSet(true)) return true;
            release.join();
            return false;
        }
    }

    public Connecting beforeConnect(GrantState grant, DataSource source) {
        Connecting holder = new Connecting(grant, poolBehind(source));
        holders.add(holder);
        return holder;
    }

    /** A router may be unable to choose before the transaction has begun. */
    private static DataSource poolBehind(DataSource source) {
        try {
            return Framework.CURRENT.targetOf(source);
        } catch (RuntimeException e) {
            return null;
        }
    }

    private static boolean occupiesConnection() {
        return LockedRows.existOnThread() || Framework.CURRENT.occupiesConnection();
    }

    /** Counts the threads that keep a connection while they wait for a lock, or for a second connection. */
    private long countBlockedConnections() {
        return joiners.get()
                + holders.stream().filter(holder -> holder.hasOtherConnection).count();
    }

    /** Call it before a wait of so many milliseconds for these names, and run the returned action after that wait. */
    Runnable beforeLock(Collection<String> names, long wait) {
        if (!occupiesConnection()) return () -> {};
        Deadline patience = Deadline.in(wait < SHORTEST_WAIT ? Long.MAX_VALUE : wait / 2);
        Set<String> wanted = new HashSet<>(names);
        Future<?> looks = TIMER.scheduleWithFixedDelay(
                () -> look(wanted, patience), LOOK_INTERVAL, LOOK_INTERVAL, TimeUnit.MILLISECONDS);
        joiners.incrementAndGet();
        return () -> {
            joiners.decrementAndGet();
            looks.cancel(false);
        };
    }

    /** While an earlier holder still has no connection, the next one will get none either, and needs no patience. */
    private void look(Set<String> wanted, Deadline joinersPatience) {
        List<Connecting> rivals = holders.stream()
                .filter(holder -> !Collections.disjoint(wanted, holder.grant.names))
                .toList();
        if (rivals.stream().anyMatch(holder -> holder.isStalled(joinersPatience))) rivals.forEach(Connecting::giveWay);
    }
}
