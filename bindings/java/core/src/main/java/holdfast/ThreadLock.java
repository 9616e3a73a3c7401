// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.base.Interrupts;
import holdfast.internal.locks.CountedAcquire;
import holdfast.internal.locks.Hold;
import holdfast.internal.locks.Mode;
import holdfast.internal.locks.NamedLock;
import holdfast.internal.locks.StoreClient;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;

/**
 * A lock that a thread owns, with the methods of Redisson's {@code RLock}. The thread, which may be virtual, can take
 * the lock again through any object of the same name and store, and must unlock it as often as it has taken it. The
 * object itself holds no state, so you may share it or make a new one for each call.
 *
 * <p><b>Leases.</b> If you give no lease, the lock is renewed until it is unlocked or its thread ends. The methods with
 * a {@code leaseTime} take a {@linkplain Option#firmLease firm lease} instead, which outlasts a pause of the JVM and
 * the end of the thread. A re-entry never shortens the lock. A re-entry with a lease extends the lock as far as needed,
 * and a re-entry without a lease makes Holdfast renew the lock until the matching unlock.
 *
 * <p><b>Losses.</b> After a {@linkplain Grant loss}, {@link #isHeldByCurrentThread} is false, and the last unlock
 * throws {@link HoldfastException.Lost}. The thread can take the name anew, whether it has unlocked or not. There is
 * one exception, because a thread that does not know of the loss may mean its next {@code lock()} as a re-entry. If the
 * lost lock had no firm lease, and the thread has neither unlocked it nor called {@link #isHeldByCurrentThread} or
 * {@link #getHoldCount}, its next attempt throws {@code Lost}. The attempt after that takes the name anew.
 *
 * <p><b>Transactions.</b> With the Spring Boot starter, a mutex or a write lock follows the thread's transactions,
 * unless it has {@link Option#lockOnly}. If an open transaction has written under the lock, or changed an entity, the
 * name stays taken and renewed until that transaction ends, and its commit is guarded. Otherwise the lock ends at its
 * unlock. If an attempt to lock throws, the {@code unlock()} of a {@code finally} block does nothing, so the caller
 * gets the refusal. A lock also guards the transactions that begin under it, even if its lease has ended. A mutex can
 * re-enter the lock of a {@code @Locked} transaction. That lock keeps its own lease, and still ends with the
 * transaction. If a transaction that may have written or keeps a lock does nothing but repeat a refused
 * {@code tryLock} for 10 seconds, that may be a deadlock, so the next refusal throws {@link HoldfastException.Busy}.
 *
 * <p><b>Failures.</b> Each method that asks the store throws a {@link HoldfastException} if the store fails, and then
 * has acquired nothing. A thread never waits for a name that it holds through a {@code ThreadLock}, {@link Store#once}
 * or a transaction. If its request is not a re-entry, as when a reader asks for the write lock, {@code tryLock} returns
 * false at once, and {@code lock} throws the code {@code HF_WOULD_DEADLOCK}.
 */
public final class ThreadLock implements Lock {
    private static final long LEAST_LEASE = 100;
    private static final long NOT_LOCKED = -2;
    private static final long UNKNOWN_TIME = -1;

    private final StoreClient store;
    private final String name;
    private final Mode mode;
    private final NamedLock named;
    private final Map<String, Object> options;

    ThreadLock(StoreClient store, String name, Mode mode, Map<String, Object> options) {
        this.store = store;
        this.name = name;
        this.mode = mode;
        named = new NamedLock(store, name, mode);
        this.options = options;
    }

    /** {@return the name of this lock} */
    public String getName() {
        return name;
    }

    /**
     * Returns the calling thread's grant, for its guard, its fence, its extension and the signal of its loss.
     *
     * @return the grant, which may be lost. Release it with {@link #unlock}, and do not close it
     * @throws IllegalMonitorStateException if this thread has not taken the lock
     */
    public Grant grant() {
        return Grant.of(named.grant());
    }

    /**
     * Waits for the lock. An interrupt does not end the wait, and the thread stays interrupted.
     *
     * @throws HoldfastException.Busy if this object has {@link Option#waitAtMost}, and that time has passed. With the
     *     starter, also after 10 s in a transaction that may hold a row or a lock
     */
    @Override
    public void lock() {
        lock(0, TimeUnit.MILLISECONDS);
    }

    /**
     * Like {@link #lock()}, but the lock ends by itself after the lease.
     *
     * @param leaseTime how long the lock lasts, but at least 100 ms. Zero or less is the same as no lease
     * @param unit the unit of that time
     */
    public void lock(long leaseTime, TimeUnit unit) {
        outlastInterrupts(() -> {
            lockInterruptibly(leaseTime, unit);
            return null;
        });
    }

    /**
     * Like {@link #lock()}, but an interrupt ends the wait.
     *
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    @Override
    public void lockInterruptibly() throws InterruptedException {
        named.enter(options);
    }

    /**
     * Like {@link #lock(long, TimeUnit)}, but an interrupt ends the wait.
     *
     * @param leaseTime how long the lock lasts, but at least 100 ms. Zero or less is the same as no lease
     * @param unit the unit of that time
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public void lockInterruptibly(long leaseTime, TimeUnit unit) throws InterruptedException {
        named.enter(withLease(leaseTime, unit));
    }

    /**
     * Takes the lock if it is free, also on an interrupted thread.
     *
     * @return false if the name is taken
     */
    @Override
    public boolean tryLock() {
        return outlastInterrupts(() -> tryLock(0, TimeUnit.MILLISECONDS));
    }

    private <T> T outlastInterrupts(Interrupts.Wait<T> wait) {
        return CountedAcquire.around(store, List.of(name), () -> Interrupts.outlast(wait));
    }

    /**
     * Waits for the lock for a limited time.
     *
     * @param waitTime the longest wait. Zero or less tries once
     * @param unit the unit of that time
     * @return false if the name is still taken
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    @Override
    public boolean tryLock(long waitTime, TimeUnit unit) throws InterruptedException {
        return tryLock(waitTime, 0, unit);
    }

    /**
     * Waits for the lock for a limited time. The lock ends by itself after the lease.
     *
     * @param waitTime the longest wait. Zero or less tries once
     * @param leaseTime how long the lock lasts, but at least 100 ms. Zero or less is the same as no lease
     * @param unit the unit of both times
     * @return false if the name is still taken
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public boolean tryLock(long waitTime, long leaseTime, TimeUnit unit) throws InterruptedException {
        Map<String, Object> request = withLease(leaseTime, unit);
        Option.waitAtMost(Duration.ofNanos(unit.toNanos(waitTime))).addTo(request);
        return named.tryEnter(request);
    }

    private Map<String, Object> withLease(long leaseTime, TimeUnit unit) {
        Map<String, Object> request = new HashMap<>(options);
        if (leaseTime > 0) {
            long millis = Math.max(unit.toMillis(leaseTime), LEAST_LEASE);
            Option.firmLease(Duration.ofMillis(millis)).addTo(request);
        }
        return request;
    }

    /**
     * Undoes one {@code lock}, also on an interrupted thread. The last unlock releases the name.
     *
     * @throws IllegalMonitorStateException if this thread has not taken the lock
     * @throws HoldfastException.Lost at the last unlock if the lock was lost, unless its grant was guarded
     */
    @Override
    public void unlock() {
        named.unlock();
    }

    /**
     * Tells whether this thread holds the lock. It sends no request to the store, and works on an interrupted thread.
     *
     * @return false if the thread has not taken the lock, or has lost it. A lost lock needs no unlock after this call
     */
    public boolean isHeldByCurrentThread() {
        return getHoldCount() > 0;
    }

    /** {@return how often this thread has taken the lock without unlocking it, or 0 if it has lost the lock} */
    public int getHoldCount() {
        return named.holdCount();
    }

    /**
     * Asks the store whether anybody holds this lock. A read lock counts only readers, and a write lock only a writer.
     *
     * @return an answer that may be out of date at once, so use it for monitoring and not to decide who may work.
     *     If it is false, a lock that this thread has lost needs no unlock
     */
    public boolean isLocked() {
        if (!holders().isEmpty() || isReadingAsWriter()) return true;
        named.noteFree();
        return false;
    }

    /** The store knows such a thread only as a writer. */
    private boolean isReadingAsWriter() {
        Hold hold = store.holds().latest(name, mode);
        return mode == Mode.READ && hold != null && hold.count(Mode.READ) > 0 && hold.grant.isHeld();
    }

    /**
     * Asks the store how long the name stays taken if nobody renews or releases it. For the time that this thread can
     * rely on, use {@link Grant#left}.
     *
     * @return the milliseconds of the longest lease, -2 if nobody holds the name, or -1 if the store does not know
     */
    public long remainTimeToLive() {
        long longest = store.holders(name).stream()
                .mapToLong(holder -> holder.left().toMillis())
                .max()
                .orElse(NOT_LOCKED);
        return longest == 0 ? UNKNOWN_TIME : longest;
    }

    /**
     * Removes the holders of this lock, whoever they are. A read lock removes only readers, and a write lock only a
     * writer. A holder in another program learns of its loss only at its next renewal, and may work on until then.
     *
     * @return whether a holder was removed
     */
    public boolean forceUnlock() {
        int removed = store.remove(name, holders());
        getHoldCount(); // this thread needs no report of a loss that it has caused
        return removed > 0;
    }

    private List<Holder> holders() {
        return store.holders(name).stream()
                .filter(holder -> holder.mode() == mode.listed)
                .toList();
    }

    /**
     * Always throws, because a lock across machines has no conditions.
     *
     * @return nothing
     * @throws UnsupportedOperationException always
     */
    @Override
    public Condition newCondition() {
        throw new UnsupportedOperationException("Holdfast's locks have no conditions");
    }
}
