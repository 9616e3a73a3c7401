// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.locks.GrantState;
import java.sql.Connection;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * A lock that is held. The grant belongs to no thread, so any thread may use and close it. Unless it has a fixed lease,
 * the agent renews it until you close it. Close it even after a loss.
 *
 * <p>A grant is <em>lost</em> when Holdfast can no longer promise that nobody else holds the name. That happens when a
 * fixed lease is nearly over, when the store has been unreachable or the JVM has been paused for too long, or when
 * somebody has removed the lock by force. A lost grant never becomes held again.
 */
public final class Grant implements AutoCloseable {
    final GrantState state;

    private Grant(GrantState state) {
        this.state = state;
    }

    static Grant of(GrantState state) {
        if (state.face == null) state.face = new Grant(state);
        return (Grant) state.face;
    }

    /**
     * Returns how much longer the lock is guaranteed, even if no renewal succeeds. It sends no request and never waits.
     * Only a {@linkplain Option#firmLease firm lease} is guaranteed for longer than the
     * {@linkplain Option#watchdog default lease}.
     *
     * @return the time until the grant's deadline, or zero after a loss or a release
     */
    public Duration left() {
        long left = state.lease.check();
        if (left == 0 && state.lease.hasEnded()) state.lease.makeLossFinal();
        return Duration.ofMillis(left);
    }

    /**
     * Tells whether the lock is still held. It sends no request to the store. If a {@linkplain Option#firmLease firm
     * lease} has outlasted a long pause of the JVM, it may wait a moment for the agent's confirmation.
     *
     * @return false after a loss or a release
     */
    public boolean isHeld() {
        return state.showHeld();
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
        return state.lost();
    }

    /** {@return the number that rises with each exclusive grant of the first name, or 0 if there is none} */
    public long fence() {
        return Long.parseLong(state.reply.text("fence"));
    }

    /**
     * Returns the texts by which a guard in Redis, SQLite or a file refuses earlier holders.
     *
     * @return the stamp of each name. The list is empty for readers and semaphores, and on a store without fences
     */
    public List<String> stamps() {
        return state.stamps();
    }

    /** {@return the label of the period, such as "2026-03-29", for work with {@link Option#every}, or else null} */
    public String period() {
        return state.period();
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
        state.extend(time);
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
        state.downgrade();
    }

    /**
     * Throws unless the lock {@linkplain #isHeld is still held}. Call it between the steps of long work, so that work
     * which stops early cannot pass for a success.
     *
     * @throws HoldfastException.Lost after a loss or a release
     */
    public void requireHeld() {
        state.requireHeld();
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
        state.guard(connection);
    }

    /**
     * Releases the lock, also on an interrupted thread. If the store cannot be reached, the agent goes on trying, and
     * the end of the lease frees the name. Further calls do nothing.
     *
     * @throws HoldfastException.Lost if the lock was lost before, so that the work may have overlapped with another
     *     holder's. After a {@link #guard} it is not thrown, because the database has kept the holders apart. Nor is it
     *     thrown inside the lease, unless the work has called {@link #lost}, or another method has told it of the loss
     */
    @Override
    public void close() {
        state.close();
    }

    /**
     * Like {@link #close}, but does not wait for the store. Cancelling the future does not stop the release.
     *
     * @return a future that completes after the release, on a thread as with {@link Store#lockAsync}, or fails with
     *     {@link HoldfastException.Lost}
     */
    public CompletableFuture<Void> closeAsync() {
        return state.closeAsync();
    }
}
