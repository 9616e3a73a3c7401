// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.agent.Agent;
import holdfast.internal.base.Deadline;
import holdfast.internal.locks.Mode;
import holdfast.internal.locks.Once;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.values.Encoding;
import holdfast.internal.values.Options;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * A connection to the place where the locks are kept. A program needs only one, which all its threads may use. The
 * store starts a child process, the <em>agent</em>, which holds the locks and frees them at once if the program dies.
 *
 * <p>A name has 1 to 1,024 bytes in UTF-8, and no NUL. There are two ways to hold one. {@link #lock} and its siblings
 * return a {@link Grant}, which belongs to no thread and is not re-entrant. {@link #asLock} and its siblings return
 * objects like those of {@code java.util.concurrent} and Redisson.
 *
 * <p>Each call that asks the store throws a {@link HoldfastException} if that fails, and then has acquired nothing.
 */
public final class Store implements AutoCloseable {
    /** Null in a test's mock. */
    final StoreClient client;

    /**
     * Work that is done once.
     *
     * @param <E> the checked exception that it may throw
     */
    @FunctionalInterface
    public interface Work<E extends Exception> {
        /**
         * Does the work, on the caller's thread.
         *
         * @param grant the lock under which it runs. Do not close it
         * @return the result for later callers, of at most 64 KiB in UTF-8, or null
         * @throws E if the work has failed, so that the next caller runs it again
         */
        String run(Grant grant) throws E;
    }

    /**
     * Work that is done once, and whose result a {@link Codec} stores.
     *
     * @param <T> the type of its result
     * @param <E> the checked exception that it may throw
     */
    @FunctionalInterface
    public interface TypedWork<T, E extends Exception> {
        /**
         * Does the work, on the caller's thread.
         *
         * @param grant the lock under which it runs. Do not close it
         * @return the result for later callers, of at most 64 KiB in its stored form
         * @throws E if the work has failed, so that the next caller runs it again
         */
        T run(Grant grant) throws E;
    }

    private Store(String url, Option... options) {
        client = new StoreClient(url, Option.collect(options));
    }

    /**
     * Opens the machine's store: {@code $HOLDFAST_STORE}, or else the URL in {@code /etc/holdfast/store}. If
     * neither names one, it fails with {@code HF_EINVALID}. The URL {@code sqlite:} names a file for one machine.
     *
     * @param options {@link Option#requireShared}, {@link Option#lazy} and {@link Option#watchdog}
     * @return the store, which is connected unless it is lazy
     * @throws HoldfastException as {@link #open(String, Option...)} does
     */
    public static Store open(Option... options) {
        return new Store(System.getenv().getOrDefault("HOLDFAST_STORE", ""), options);
    }

    /**
     * Opens the store at this URL, and starts its agent. The agent is the command that {@code $HOLDFAST_AGENT} names.
     * Without that variable, the client takes the agent from a jar on the class path, such as the jar with the
     * classifier {@code linux-x86_64}. If there is no such jar, or if its agent cannot be unpacked or run, the client
     * starts {@code holdfast} from the PATH.
     *
     * <p>The client unpacks one copy of a jar's agent into the folder {@code holdfast-USER-HASH} in
     * {@code java.io.tmpdir}, which only your user can enter. Before each start it checks the copy's SHA-256, and
     * replaces a copy that is damaged or missing. If another user has taken that folder's name, the client uses a new
     * folder for that start.
     *
     * @param url such as {@code redis://host}, {@code postgresql://user@host/db}, or {@code memory:} for tests
     * @param options {@link Option#requireShared}, {@link Option#lazy} and {@link Option#watchdog}
     * @return the store, which is connected unless it is lazy
     * @throws HoldfastException with {@code HF_EAGENT} if the agent cannot start or is too old, {@code HF_EINVALID} for
     *     a wrong URL, and {@code HF_EUNREACHABLE} or {@code HF_EREFUSED} if the server does not answer or refuses. A
     *     lazy store reports these at its first use
     */
    public static Store open(String url, Option... options) {
        if (url.isEmpty()) throw HoldfastException.of("HF_EINVALID", "the store's URL is empty");
        return new Store(url, options);
    }

    /**
     * Tells which store is in use. It sends no request, but a {@linkplain Option#lazy lazy} store that has never
     * connected tries once to do so, and throws if that fails.
     *
     * @return the store's URL, without a password
     */
    public String url() {
        return client.agents.requireGreeting().text("url");
    }

    /**
     * Tells whether the locks exclude other machines. It connects a lazy store, as {@link #url} does.
     *
     * @return false for {@code memory:} and SQLite
     */
    public boolean isShared() {
        return client.agents.requireGreeting().number("shared") != 0;
    }

    /**
     * Reads this store's figures, also after its close. Like {@link HoldfastMetrics#ofProcess}, which has those of the
     * whole program, it waits at most a second, connects no lazy store, and does not fail.
     *
     * @return the figures, whose {@code toString()} is OpenMetrics text
     */
    public HoldfastMetrics metrics() {
        return new HoldfastMetrics(client.tally, List.of(client.agents.watch));
    }

    /**
     * Acquires the mutex of this name. By default the call waits without a limit, and the lock is renewed until you
     * close the grant. The lock is not re-entrant: a second call waits for the first grant, even on the same thread. If
     * that second wait has no limit, the client logs a warning, once for each store.
     *
     * <p>If this thread holds the name through {@link #asLock}, {@link #once} or a transaction, the call fails at once
     * instead of waiting for its own thread. The code is {@code HF_BUSY} if the wait has a limit, and
     * {@code HF_WOULD_DEADLOCK} if it has none.
     *
     * @param name the name of the lock
     * @param options {@link Option#waitAtMost}, {@link Option#fair}, {@link Option#lease}, {@link Option#firmLease},
     *     {@link Option#maxHold}, {@link Option#minHold}, {@link Option#note} and {@link Option#lockOnly}
     * @return the grant, for try-with-resources
     * @throws HoldfastException.Busy if the wait ends first
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public Grant lock(String name, Option... options) throws InterruptedException {
        return lockAll(List.of(name), options);
    }

    /**
     * Acquires the mutexes of all names, or none. It holds some of them for at most one server timeout while it waits
     * for the others, so it cannot deadlock, and their order does not matter.
     *
     * @param names 1 to 1,000 names
     * @param options those of {@link #lock}
     * @return one grant for all names
     * @throws HoldfastException.Busy if the wait ends first
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public Grant lockAll(Collection<String> names, Option... options) throws InterruptedException {
        return Grant.of(client.handOut(client.acquire("mutex", names, Option.collect(options))));
    }

    /**
     * Acquires the read lock of a name, which has many readers or one writer.
     *
     * @param name a name that is not in use as a mutex or a semaphore
     * @param options those of {@link #lock}
     * @return the grant, which has no stamps
     * @throws HoldfastException.Busy if the wait ends first
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public Grant readLock(String name, Option... options) throws InterruptedException {
        return Grant.of(client.acquire("reader", List.of(name), Option.collect(options)));
    }

    /**
     * Acquires the write lock of a name, which excludes other writers and the holders of {@link #readLock}.
     *
     * @param name a name that is not in use as a mutex or a semaphore
     * @param options those of {@link #lock}
     * @return the grant, which {@link Grant#downgrade} turns into a reader's
     * @throws HoldfastException.Busy if the wait ends first
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public Grant writeLock(String name, Option... options) throws InterruptedException {
        return Grant.of(client.handOut(client.acquire("writer", List.of(name), Option.collect(options))));
    }

    /**
     * Acquires one permit of a semaphore.
     *
     * @param name the name of the semaphore
     * @param limit the number of its permits. All users of a name must give the same limit
     * @param options those of {@link #lock}, and {@link Option#weight} for several permits
     * @return the grant, which has no stamps
     * @throws HoldfastException.Busy if the wait ends first
     * @throws InterruptedException if the thread is interrupted. It has acquired nothing then
     */
    public Grant semaphore(String name, int limit, Option... options) throws InterruptedException {
        Map<String, Object> request = Option.collect(options);
        request.put("limit", limit);
        return Grant.of(client.acquire("semaphore", List.of(name), request));
    }

    /**
     * Like {@link #lock}, but returns at once, and no thread waits. Each {@link HoldfastException} arrives through the
     * future. The future completes on a new virtual thread, where your stages may block. The call knows nothing of its
     * caller's locks and transaction, so a database needs {@link Grant#guard}. This code closes the grant even if
     * {@code callCarrier} throws:
     *
     * <pre>{@code
     * return store.lockAsync("order:" + id, Option.waitAtMost(Duration.ofSeconds(3)))
     *         .thenCompose(grant -> CompletableFuture.completedFuture(id)
     *                 .thenCompose(this::callCarrier)
     *                 .whenComplete((receipt, error) -> grant.closeAsync()));
     * }</pre>
     *
     * <ul>
     *   <li>The result is a plain {@code CompletableFuture}. If it ends first, as by {@code cancel} or
     *       {@code orTimeout}, the wait is withdrawn, and a grant that crosses that is released. If {@code cancel}
     *       returns false, the future may have a grant, which you must close.
     *   <li>Give {@link Option#waitAtMost}, or put {@code orTimeout} directly on this future. A timeout of {@code get},
     *       or the end of a later stage, leaves the wait alone. The function of such a stage is skipped, so the lock
     *       stays held unless other code closes the grant.
     *   <li>{@code Mono.fromFuture} drops a grant that crosses its cancellation, so add
     *       {@code doOnDiscard(Grant.class, Grant::closeAsync)}.
     * </ul>
     *
     * @param name the name of the lock
     * @param options those of {@link #lock}
     * @return the future of the grant
     */
    public CompletableFuture<Grant> lockAsync(String name, Option... options) {
        return lockAllAsync(List.of(name), options);
    }

    /**
     * Like {@link #lockAll}, without a waiting thread, as {@link #lockAsync} describes.
     *
     * @param names 1 to 1,000 names
     * @param options those of {@link #lock}
     * @return the future of the grant
     */
    public CompletableFuture<Grant> lockAllAsync(Collection<String> names, Option... options) {
        return client.acquireAsync("mutex", names, Option.collect(options), Grant::of);
    }

    /**
     * Like {@link #readLock}, without a waiting thread, as {@link #lockAsync} describes.
     *
     * @param name a name that is not in use as a mutex or a semaphore
     * @param options those of {@link #lock}
     * @return the future of the grant
     */
    public CompletableFuture<Grant> readLockAsync(String name, Option... options) {
        return client.acquireAsync("reader", List.of(name), Option.collect(options), Grant::of);
    }

    /**
     * Like {@link #writeLock}, without a waiting thread, as {@link #lockAsync} describes.
     *
     * @param name a name that is not in use as a mutex or a semaphore
     * @param options those of {@link #lock}
     * @return the future of the grant
     */
    public CompletableFuture<Grant> writeLockAsync(String name, Option... options) {
        return client.acquireAsync("writer", List.of(name), Option.collect(options), Grant::of);
    }

    /**
     * Like {@link #semaphore}, without a waiting thread, as {@link #lockAsync} describes.
     *
     * @param name the name of the semaphore
     * @param limit the number of its permits
     * @param options those of {@link #semaphore}
     * @return the future of the grant
     */
    public CompletableFuture<Grant> semaphoreAsync(String name, int limit, Option... options) {
        Map<String, Object> request = Option.collect(options);
        request.put("limit", limit);
        return client.acquireAsync("semaphore", List.of(name), request, Grant::of);
    }

    /**
     * Returns the mutex of this name as a re-entrant lock. It sends no request.
     *
     * @param name the name of the lock
     * @param options those of {@link #lock}, for each acquisition through the returned object
     * @return the lock, like that of Redisson's {@code getLock}
     */
    public ThreadLock asLock(String name, Option... options) {
        return new ThreadLock(client, name, Mode.MUTEX, Option.collect(options));
    }

    /**
     * Like {@link #asLock}, with {@link Option#fair}: the waiters get the lock in the order of their arrival.
     *
     * @param name the name of the lock
     * @param options those of {@link #lock}
     * @return the lock, like that of Redisson's {@code getFairLock}
     */
    public ThreadLock asFairLock(String name, Option... options) {
        Map<String, Object> request = Option.collect(options);
        Option.fair().addTo(request);
        return new ThreadLock(client, name, Mode.MUTEX, request);
    }

    /**
     * Returns the read lock and the write lock of this name as re-entrant locks. It sends no request.
     *
     * @param name a name that is not in use as a mutex or a semaphore
     * @param options those of {@link #lock}, for each acquisition through the returned object
     * @return the pair of locks, like that of Redisson's {@code getReadWriteLock}
     */
    public ThreadReadWriteLock asReadWriteLock(String name, Option... options) {
        return new ThreadReadWriteLock(client, name, Option.collect(options));
    }

    /**
     * Returns the semaphore of this name as an object with {@code acquire} and {@code release}. It sends no request.
     *
     * @param name the name of the semaphore
     * @param limit the number of its permits. All users of a name must give the same limit
     * @param options those of {@link #lock}, for each acquisition through the returned object
     * @return the semaphore, like that of Redisson's {@code getSemaphore} after {@code trySetPermits}
     */
    public Permits asSemaphore(String name, int limit, Option... options) {
        return new Permits(client, name, limit, Option.collect(options));
    }

    /**
     * Runs the work under the mutex of this name, unless the work has succeeded before. After a success the store keeps
     * a <em>mark</em> with the result, for the time of {@link Option#keep} or the period of {@link Option#every}. A
     * call with neither fails with {@code HF_EINVALID}. If the store fails to take the mark, the call goes on trying
     * for up to 30 s. The work runs again if its process dies between the work and the mark;
     * {@link Transactions#once} and {@link Jdbc#onceIn} have no such gap.
     *
     * <p>Work that returns on an interrupted thread may have stopped early, so it is not marked done. If the work
     * catches an {@link InterruptedException}, it must throw or set the thread's interrupt flag again, or else it
     * counts as done.
     *
     * <p>This call is for work outside a database, such as a payment through a gateway. Inside a transaction, it marks
     * the work at once, so a rollback does not cause a second payment. If the work writes in an open transaction of
     * Spring or of {@link Transactions}, the call and that transaction's commit fail with {@code HF_ETRANSACTION}.
     * The work is not repeated then, and later calls fail with {@code HF_RESULT_LOST}.
     * Holdfast cannot see a transaction that you commit yourself. For work that writes to a database, use
     * {@link Transactions#once} or {@link Jdbc#onceIn}, whose mark commits together with the writes.
     *
     * @param <E> the checked exception of the work
     * @param name the name of the work
     * @param work what to do
     * @param options those of {@link #lock}, {@link Option#keep}, {@link Option#tries}, {@link Option#request}, and
     *     {@link Option#every} with its zone, offset and period
     * @return the result of the run that has succeeded
     * @throws E if the work throws it. The work is then not marked done
     * @throws InterruptedException if the thread is interrupted before the work begins
     * @throws HoldfastException.Lost if the lock was lost during the work, which is then not marked done
     * @throws HoldfastException with {@code HF_CANCELLED} if the work has returned on an interrupted thread, which
     *     stays interrupted; with {@code HF_MISMATCH} or {@code HF_GAVE_UP} as {@link Option#request} and
     *     {@link Option#tries} describe; and with {@code HF_RESULT_LOST} if the work is done, but its result could
     *     not be stored
     */
    public <E extends Exception> String once(String name, Work<E> work, Option... options)
            throws E, InterruptedException {
        return new Once<>(client, name, Encoding.TEXT_OR_JSON, Option.collect(options))
                .run(grant -> work.run(Grant.of(grant)));
    }

    /**
     * Like {@link #once(String, Work, Option...)}, for a result of any type. If the codec cannot store the result, the
     * work is still marked done and this caller gets its value, but later callers get {@code HF_RESULT_LOST}.
     *
     * @param <T> the type of the result
     * @param <E> the checked exception of the work
     * @param name the name of the work
     * @param codec how the result is stored, such as {@link Codec#json}
     * @param work what to do
     * @param options those of {@link #once(String, Work, Option...)}
     * @return the result of the run that has succeeded
     * @throws E if the work throws it. The work is then not marked done
     * @throws InterruptedException if the thread is interrupted before the work begins
     */
    public <T, E extends Exception> T once(String name, Codec<T> codec, TypedWork<T, E> work, Option... options)
            throws E, InterruptedException {
        Objects.requireNonNull(codec, "codec");
        return new Once<>(client, name, codec.encoding, Option.collect(options))
                .run(grant -> work.run(Grant.of(grant)));
    }

    /**
     * Like {@link #once(String, Work, Option...)}, without a waiting thread, as {@link #lockAsync} describes. The work
     * begins on a virtual thread, and has succeeded when its stage completes normally. Cancelling the returned future
     * withdraws the wait, but work that has begun keeps its lock until its stage ends, and is marked if it succeeds.
     *
     * @param name the name of the work
     * @param work begins the work, and returns the stage of its result. It must not close the grant
     * @param options those of {@link #once(String, Work, Option...)}
     * @return the future of the result, which completes after the mark, or fails with the work's error
     */
    public CompletableFuture<String> onceAsync(
            String name, Function<Grant, ? extends CompletionStage<String>> work, Option... options) {
        return new Once<>(client, name, Encoding.TEXT_OR_JSON, Option.collect(options))
                .runAsync(work.compose(Grant::of));
    }

    /**
     * Like {@link #onceAsync(String, Function, Option...)}, for a result of any type.
     *
     * @param <T> the type of the result
     * @param name the name of the work
     * @param codec how the result is stored, as with {@link #once(String, Codec, TypedWork, Option...)}
     * @param work begins the work, and returns the stage of its result. It must not close the grant
     * @param options those of {@link #once(String, Work, Option...)}
     * @return the future of the result, which completes after the mark, or fails with the work's error
     */
    public <T> CompletableFuture<T> onceAsync(
            String name, Codec<T> codec, Function<Grant, ? extends CompletionStage<T>> work, Option... options) {
        return new Once<>(client, name, codec.encoding, Option.collect(options)).runAsync(work.compose(Grant::of));
    }

    /**
     * Asks the store who holds a name, also on an interrupted thread.
     *
     * @param name the name of a lock or a semaphore
     * @return the holders of a moment ago, without the waiters. The list is empty if the name is free
     */
    public List<Holder> holders(String name) {
        return client.holders(name);
    }

    /**
     * Removes all holders of a name, whoever they are. A holder in another program learns of its loss only at its next
     * renewal, and may work on until then. The call removes neither the waiters nor a mark of {@link #once}.
     *
     * @param name the name of a lock or a semaphore
     * @return the number of holders that were removed
     */
    public int forceUnlock(String name) {
        return client.remove(name, holders(name));
    }

    /**
     * Closes the store at once. Waits and later calls end with {@code HF_ECLOSED}. Grants that are still held are lost,
     * and their names become free within one lease, or when the program ends. A service should call
     * {@link #close(Duration)} instead.
     */
    @Override
    public void close() {
        Agent last = client.agents.close();
        if (last != null) last.close();
    }

    /**
     * Closes the store after its running work has finished. Call it before the JVM exits. That matters most if the JVM
     * is the first process of a container, because its exit then kills the agent before the agent can clean up.
     *
     * <p>Waits and later acquisitions end with {@code HF_ECLOSED} at once. Grants stay held and renewed, so that their
     * work can finish, write its mark and release. A lock that you leave to run out, without an unlock, counts as
     * running work until its lease ends. The call interrupts no thread, so tell long work to stop first. When all
     * grants have ended, the call waits until the agent has delivered their releases and marks to the store, and has
     * exited. An interrupt does not end this call.
     *
     * <p>Grants that are still held at the limit are lost, as after {@link #close()}. They are not released, because
     * their work may still be running.
     *
     * @param limit the longest time that the whole call takes
     * @return true if nothing was left behind, and false if the limit has passed or a release was not delivered
     */
    public boolean close(Duration limit) {
        Deadline deadline = Deadline.in(Math.max(Options.millis(limit), 0));
        Agent last = client.agents.close();
        boolean isClean = last == null || last.close(deadline);
        return isClean || !client.agents.greeting.isDone(); // a store that has never connected can leave nothing behind
    }
}
