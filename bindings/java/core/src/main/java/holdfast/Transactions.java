// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.guards.Schema;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.transactions.Attempt;
import holdfast.internal.transactions.Calls;
import holdfast.internal.transactions.OwnedTransaction;
import holdfast.internal.transactions.Terms;
import holdfast.internal.values.Encoding;
import holdfast.internal.values.Mark;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import javax.sql.DataSource;

/**
 * Runs work in a transaction under a lock, or once for a key, or both. A call takes the locks, begins the transaction,
 * sends the guard, runs the work, commits, and releases the locks. The <em>guard</em> makes the database refuse a
 * holder of a lock once a later holder has been there. A call returns only after its commit has succeeded, and it then
 * reports success even if the lock was lost meanwhile, unless the work has watched {@link Transaction#lost}. Create a
 * {@link JdbcTransactions} or a {@code SpringTransactions}, and share it among all threads.
 *
 * <p>If the work throws, whether a checked exception or not, the transaction is rolled back, and the caller gets that
 * very exception. Only a conflict with another transaction, such as a deadlock, becomes
 * {@link HoldfastException.Retry}, with the work's exception as its cause. The other codes of a call are:
 *
 * <ul>
 *   <li>{@code HF_STALE}: A later holder of the lock has used the database. The work has not run.
 *   <li>{@code HF_BUSY}: The wait for the lock, or for another transaction, has reached its limit.
 *   <li>{@code HF_CANCELLED}: An interrupt has ended a wait, or work with a key has returned on an interrupted thread.
 *       Nothing is held or committed, and the thread stays interrupted.
 *   <li>{@code HF_ETRANSACTION}: The call is inside another transaction, the work has ended its transaction or has
 *       hidden that transaction's failure, or the database lacks the routines of {@link #installGuards}.
 *   <li>{@code HF_EINVALID}: An argument is wrong, an option does not apply, or the result cannot be stored.
 * </ul>
 *
 * <p>If the connection breaks during the commit, the work may have been committed, and the code is {@code HF_EINDOUBT}.
 * A call with a key is safe to repeat.
 *
 * @param <X> the transaction that the work gets
 */
public abstract class Transactions<X extends Transaction> {

    final Calls calls;

    /**
     * The work of a transaction. It runs on the caller's thread, and must do all its reading itself.
     *
     * @param <X> the transaction that it gets
     * @param <T> its result
     * @param <E> the checked exception that it may throw
     */
    @FunctionalInterface
    public interface Work<X, T, E extends Exception> {
        /**
         * Does the work, without committing it.
         *
         * @param transaction the open, guarded transaction
         * @return the result of the call
         * @throws E to roll the transaction back
         */
        T run(X transaction) throws E;
    }

    Transactions(Calls calls) {
        this.calls = calls;
    }

    /** The store is null if the calls need none. */
    static Calls callsOf(Store store, DataSource dataSource) {
        return new Calls(
                store == null ? null : StoreClient.orStandIn(store.client),
                Objects.requireNonNull(dataSource, "dataSource"));
    }

    /**
     * Like {@link #run(Collection, Work, Option...)}, with one name.
     *
     * @param <T> the type of the result
     * @param <E> the checked exception of the work
     * @param name the name of the lock
     * @param work what to do in the transaction
     * @param options those of the call with several names
     * @return the result of the work, which may be anything
     * @throws E if the work throws it; the transaction is rolled back then
     */
    public <T, E extends Exception> T run(String name, Work<X, T, E> work, Option... options) throws E {
        return run(List.of(name), work, options);
    }

    /**
     * Runs the work in a guarded transaction, under the mutexes of these names. If the thread holds a name through
     * {@link Store#asLock} already, the call guards that grant, and leaves it held.
     *
     * @param <T> the type of the result
     * @param <E> the checked exception of the work
     * @param names the names of the locks, of which the call takes all or none
     * @param work what to do in the transaction
     * @param options {@link Option#retries}, {@link Option#refresh}, and those of {@link Store#lock}.
     *     {@link Option#waitAtMost} bounds the sum of all waits. Without it, the wait for the locks has no limit, and
     *     each wait in the database lasts at most 10 s
     * @return the result of the work, which may be anything
     * @throws E if the work throws it; the transaction is rolled back then
     */
    public <T, E extends Exception> T run(Collection<String> names, Work<X, T, E> work, Option... options) throws E {
        return call(new Terms(names, null, Option.collect(options)), null, work);
    }

    /**
     * Like {@link #once(Collection, String, Codec, Work, Option...)}, without names. It needs no store, unless it has
     * {@link Option#every}.
     *
     * @param <T> the type of the result
     * @param <E> the checked exception of the work
     * @param key 1 to 2,048 bytes in UTF-8
     * @param codec how the result is stored, such as {@link Codec#TEXT}
     * @param work what to do in the transaction
     * @param options those of the call with names
     * @return the result of the one run that has committed
     * @throws E if the work throws it; the transaction is rolled back then
     */
    public <T, E extends Exception> T once(String key, Codec<T> codec, Work<X, T, E> work, Option... options) throws E {
        return once(List.of(), key, codec, work, options);
    }

    /**
     * Like {@link #run(Collection, Work, Option...)}, but a mark commits with the work. While the mark is kept, a call
     * with the same key returns the stored result without running its work. A duplicate waits for the first call.
     *
     * <p>Work that returns on an interrupted thread may have stopped early. So it is rolled back, and the call fails
     * with {@code HF_CANCELLED}.
     *
     * @param <T> the type of the result
     * @param <E> the checked exception of the work
     * @param names the names of the locks, which may be none
     * @param key 1 to 2,048 bytes in UTF-8
     * @param codec how the result is stored, such as {@link Codec#TEXT}
     * @param work what to do in the transaction
     * @param options those of {@code run}, {@link Option#keep} and {@link Option#request}. {@link Option#every} does
     *     the work once in each period, under the lock whose name is the key. It needs a store, and limits the result
     *     to 64 KiB. Only a call with {@code every} takes {@link Option#zone}, {@link Option#offset},
     *     {@link Option#period} and {@link Option#tries}
     * @return the result of the one run that has committed
     * @throws E if the work throws it; the transaction is rolled back then
     * @throws HoldfastException with {@code HF_MISMATCH} if the key was done for another request, or if the store has
     *     the current period as done but this database has no mark of it; and with {@code HF_RESULT_LOST} if the key is
     *     done, but the codec cannot read its result
     */
    public <T, E extends Exception> T once(
            Collection<String> names, String key, Codec<T> codec, Work<X, T, E> work, Option... options) throws E {
        Map<String, Object> members = Option.collect(options);
        return call(
                new Terms(names, Mark.of(key, members), members),
                Objects.requireNonNull(codec, "codec").encoding,
                work);
    }

    /**
     * Creates or upgrades the guards' tables and routines. It is safe at each start, and changes nothing if the schema
     * is current. It fails with {@code HF_ETRANSACTION} inside a transaction, if the account may not make a change that
     * is needed, and if the schema needs a repair, as when its tables were dropped.
     *
     * <p>Druid cannot parse the definitions of routines, so this call sends them on the driver's own connection, past
     * the pool's filters.
     */
    public void installGuards() {
        Calls.requireNoTransaction("installGuards()");
        Schema.install(calls.dataSource());
    }

    /**
     * Installs the guards as {@link #installGuards()} does, and then calls {@link #setTakeOver}.
     *
     * @param takeOver the silence after which the next holder ends a transaction, in whole seconds from 1 s to a day
     */
    public void installGuardsWithTakeOver(Duration takeOver) {
        if (takeOver.getNano() != 0 || takeOver.toSeconds() < 1 || takeOver.toSeconds() > 86_400) {
            throw HoldfastException.of(
                    "HF_EINVALID", "takeOver must be whole seconds from 1 s to a day, not " + takeOver);
        }
        installGuards();
        setTakeOver(takeOver);
    }

    /**
     * Lets a waiter end a silent holder of a transaction lock too, even a healthy one. By default, take-over ends
     * only a transaction whose store's lock has passed on, after 5 s of silence. The setting is stored in the database,
     * and holds for all its clients. Changing it needs the rights of {@link #installGuards}. It is safe at each start.
     *
     * @param silence how long a transaction must have been silent, under either kind of lock, in whole seconds up to a
     *     day. Zero restores the defaults
     */
    public void setTakeOver(Duration silence) {
        Calls.requireNoTransaction("setTakeOver()");
        Schema.setTakeOver(calls.dataSource(), silence);
    }

    /**
     * Deletes all expired marks, and guards that were unused for 8 days. Ordinary calls do that by themselves, a few
     * rows at a time. Inside a transaction, it fails with {@code HF_ETRANSACTION}.
     */
    public void pruneGuards() {
        Calls.requireNoTransaction("pruneGuards()");
        Schema.prune(calls.dataSource());
    }

    /** Returns the function that begins the transactions of one call. It may refuse the call instead. */
    abstract Attempt.Begin startCall();

    /** Returns what the work gets for a transaction of that function. */
    abstract X faceOf(OwnedTransaction transaction);

    private <T, E extends Exception> T call(Terms terms, Encoding<T> encoding, Work<X, T, E> work) throws E {
        return calls.run(this::startCall, terms, encoding, transaction -> work.run(faceOf(transaction)));
    }
}
