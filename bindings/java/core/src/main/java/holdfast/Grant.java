// SPDX-License-Identifier: MIT
package holdfast;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.sql.Connection;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A lock that is held. The grant belongs to no thread, so any thread may use and close it. Unless it has a fixed lease,
 * the agent renews it until you close it. Close it even after a loss.
 *
 * <p>A grant is <em>lost</em> when Holdfast can no longer promise that nobody else holds the name. That happens when a
 * fixed lease is nearly over, when the store has been unreachable or the JVM has been paused for too long, or when
 * somebody has removed the lock by force. A lost grant never becomes held again.
 */
public final class Grant implements AutoCloseable {
    /** How long the mark of finished work waits for a store that has failed to take it. */
    private static final long MARK_PATIENCE = 30_000;

    private static final Reply CLOSED_BEFORE = Reply.failure("HF_NOT_OWNER", "the grant was closed before");
    private static final Reply LOST_BEFORE = Reply.failure("HF_LOST", "the lock was lost before its release");

    final Lease lease;
    final List<String> names;
    final Reply reply;
    final Refresh refresh;
    final Lease.Moment granted = Lease.Moment.now();
    /** Whether a framework's open transaction has guarded it. A second guard would wait for that transaction. */
    volatile boolean hasOpenGuard;
    /** The connections of that transaction. */
    volatile List<Connection> guardedConnections = List.of();
    /** Whether a framework's transaction keeps it, also during the callbacks after its commit. */
    volatile boolean endsWithTransaction;
    /** Whether it was taken in a read-only transaction that is still open, and that sees only older values. */
    volatile boolean hasOldSnapshot;

    /** How often it was guarded. */
    final AtomicInteger guards = new AtomicInteger();

    /** Whether a guard has found it stale. */
    volatile boolean wasRefused;
    /** Null unless it was locked in a framework's transaction that has completed. */
    volatile WriteWatch lateWrites;

    volatile Runnable beforeUnguardedClose = () -> {};

    private final Agent agent;
    private final AtomicBoolean isClosed = new AtomicBoolean();
    private volatile boolean isGuarded;
    private volatile boolean isDowngraded;
    private volatile Runnable onEnd = () -> {};

    Grant(Agent agent, Lease lease, List<String> names, Reply reply, Refresh refresh) {
        this.agent = agent;
        this.lease = lease;
        this.names = names;
        this.reply = reply;
        this.refresh = refresh;
    }

    /**
     * Returns how much longer the lock is guaranteed, even if no renewal succeeds. It sends no request and never waits.
     * Only a {@linkplain Option#firmLease firm lease} is guaranteed for longer than the
     * {@linkplain Option#watchdog default lease}.
     *
     * @return the time until the grant's deadline, or zero after a loss or a release
     */
    public Duration left() {
        return Duration.ofMillis(lease.check());
    }

    /**
     * Tells whether the lock is still held. It sends no request to the store. If a {@linkplain Option#firmLease firm
     * lease} has outlasted a long pause of the JVM, it may wait a moment for the agent's confirmation.
     *
     * @return false after a loss or a release
     */
    public boolean isHeld() {
        return lease.isHeld();
    }

    /**
     * Returns the signal of a loss. If the lease is running out, the signal comes early, so that the work has time to
     * stop. It comes a tenth of the lease before the deadline, but at most a tenth of the {@linkplain Option#watchdog
     * default lease}, which is 3 s unless you have changed it. So a lease of 10 s counts as lost after about 9 s, and a
     * lease of an hour about 3 s before its end.
     *
     * @return a future that completes at a loss, on a thread of its own. After a release it never completes
     */
    public CompletableFuture<Void> lost() {
        return lease.lost.thenRunAsync(() -> {}, task -> Daemons.start("holdfast-lost", task));
    }

    /** {@return the number that rises with each exclusive grant of the first name, or 0 if there is none} */
    public long fence() {
        return Long.parseLong(reply.text("fence"));
    }

    /**
     * Returns the texts by which a guard in Redis, SQLite or a file refuses earlier holders.
     *
     * @return the stamp of each name. The list is empty for readers and semaphores, and on a store without fences
     */
    public List<String> stamps() {
        return isDowngraded ? List.of() : List.copyOf(reply.list("stamps"));
    }

    /** {@return the label of the period, such as "2026-03-29", for work with {@link Option#every}, or else null} */
    public String period() {
        return reply.text("period");
    }

    /**
     * Makes the grant last at least this long from now. It never shortens a lease, and never passes
     * {@link Option#maxHold}. It waits for the store's answer, also on an interrupted thread.
     *
     * @param time from 100 ms to 366 days
     * @throws HoldfastException.Lost if the grant was lost or released
     * @throws HoldfastException with another code if the store has failed. The old deadline then still holds
     */
    public void extend(Duration time) {
        long millis = Option.millis(time);
        if (millis <= 0) throw HoldfastException.of("HF_EINVALID", "a lease must last at least 100 ms, not " + time);
        requireHeld();
        agent.extend(lease, millis).join().requireOk("");
        requireHeld();
    }

    /**
     * Turns a write lock into a read lock, so that no other writer gets in between. The grant has no stamps from then
     * on. Whatever the outcome, the holder may only read afterwards, and must still close the grant. If the store
     * cannot be reached, other readers wait until the agent has delivered the change.
     *
     * @throws HoldfastException.Lost if the grant was lost or released
     * @throws HoldfastException with {@code HF_EINVALID} if the grant is not from {@link Store#writeLock}
     */
    public void downgrade() {
        requireHeld();
        Reply outcome = agent.call(Map.of("op", "downgrade", "of", lease.id)).join();
        if (outcome.is("HF_EINVALID")) outcome.requireOk("");
        isDowngraded = true;
        if (outcome.is("HF_LOST")) lease.end(true);
        requireHeld();
    }

    /**
     * Throws unless the lock {@linkplain #isHeld is still held}. Call it between the steps of long work, so that work
     * which stops early cannot pass for a success.
     *
     * @throws HoldfastException.Lost after a loss or a release
     */
    public void requireHeld() {
        if (!isHeld()) throw HoldfastException.of("HF_LOST", String.join(", ", names) + " is no longer held");
    }

    /**
     * For an open transaction: makes the database refuse earlier holders of this lock. Call it before the transaction
     * reads what the lock protects, and close the grant after the commit. It waits at most 10 s for an earlier holder's
     * transaction. If no transaction is open yet, {@link Transactions} is safer, because it also checks the commit.
     *
     * <p>In a transaction of Spring, it also clears the cache of MyBatis' session, and brings Hibernate's entities up
     * to date, as the lock's {@link Option#refresh} says. Only there, and in the work of {@link Transactions}, does it
     * satisfy a protected table of MySQL.
     *
     * <p>This code guards its own transaction, and charges an order once:
     *
     * <pre>{@code
     * try (Grant grant = store.lock("account:" + id); Connection db = pool.getConnection()) {
     *     db.setAutoCommit(false);
     *     try {
     *         grant.guard(db);
     *         String receipt = Jdbc.onceIn(db, "order:" + order, () -> charge(db, id));
     *         db.commit();
     *         return receipt;
     *     } catch (Throwable e) {
     *         db.rollback();
     *         throw e;
     *     }
     * }
     * }</pre>
     *
     * @param connection to PostgreSQL, MySQL or MariaDB with Holdfast's schema, in an open transaction
     * @throws HoldfastException.Stale if a later holder has used the database
     * @throws HoldfastException.Retry if the transaction has read, or an entity has, values that are out of date
     * @throws HoldfastException with {@code HF_EUNSUPPORTED} if the grant has no {@linkplain #stamps stamps}
     */
    public void guard(Connection connection) {
        guardDatabase(connection);
        Framework.CURRENT.forgetReads(refresh);
    }

    void guardDatabase(Connection connection) {
        isGuarded = false;
        sendGuard(connection);
        isGuarded = true;
    }

    void sendGuard(Connection connection) {
        sendGuard(connection, Deadline.in(Database.WAIT));
    }

    void sendGuard(Connection connection, Deadline deadline) {
        requireStamps();
        try {
            Jdbc.guard(connection, stamps(), deadline, new TakeOver(tally(), names));
        } catch (HoldfastException.Stale e) {
            wasRefused = true;
            throw e;
        }
        guards.incrementAndGet();
    }

    Tally tally() {
        return agent.tally;
    }

    void requireStamps() {
        if (stamps().isEmpty()) {
            throw HoldfastException.of("HF_EUNSUPPORTED", "only an exclusive grant with a fence can be guarded");
        }
    }

    /**
     * Releases the lock, also on an interrupted thread. If the store cannot be reached, the agent goes on trying, and
     * the end of the lease frees the name. Further calls do nothing.
     *
     * @throws HoldfastException.Lost if the lock was lost before, so that the work may have overlapped with another
     *     holder's. After a {@link #guard} it is not thrown, because the database has kept the holders apart
     */
    @Override
    public void close() {
        if (!isGuarded && !isClosed.get()) beforeUnguardedClose.run();
        Reply outcome = end(null);
        if (outcome.is("HF_LOST") && !isGuarded) outcome.requireOk("");
    }

    Reply makeFirm() {
        return agent.keep(lease);
    }

    /** Makes the client renew a fixed lease, or stop doing so. */
    void setRenewal(boolean isNeeded) {
        lease.needsRenewal = isNeeded;
        if (isNeeded) agent.tickNow();
    }

    void onEnd(Runnable action) {
        onEnd = action;
    }

    /** Frees the name of a lost grant that may never be closed. A later close still reports the loss. */
    CompletableFuture<Reply> abandon() {
        onEnd.run();
        return agent.release(lease);
    }

    /** Releases the grant, and marks its work done if the result, in hexadecimal, is not null. */
    Reply end(String result) {
        return endAsync(result).join();
    }

    /** Like {@link #end}, but does not wait for the store. */
    CompletableFuture<Reply> endAsync(String result) {
        return release(result == null ? Map.of() : Map.of("result", result));
    }

    /** Marks the work done, and waits out a short outage of the store, after which the work would run again. */
    Reply complete(String result) {
        return release(Map.of("result", result, "wait", MARK_PATIENCE)).join();
    }

    /** The work of a lost grant may have been cut short, so it is never marked done. */
    private CompletableFuture<Reply> release(Map<String, Object> members) {
        if (isClosed.getAndSet(true)) return completedFuture(CLOSED_BEFORE);
        onEnd.run();
        if (!endsWithTransaction && reply.has("stamps")) PlainReleases.add(names);
        if (isHeld()) return agent.release(lease, members);
        agent.release(lease);
        return completedFuture(LOST_BEFORE);
    }
}
