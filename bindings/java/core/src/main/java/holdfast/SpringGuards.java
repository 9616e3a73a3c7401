// SPDX-License-Identifier: MIT
package holdfast;

import static org.springframework.transaction.support.TransactionSynchronizationManager.getSynchronizations;
import static org.springframework.transaction.support.TransactionSynchronizationManager.registerSynchronization;

import holdfast.internal.base.Libraries;
import holdfast.internal.counts.Refusals;
import holdfast.internal.locks.GrantState;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.spring.locks.JoinedLocks;
import holdfast.internal.spring.locks.SpringRivals;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.transactions.SpringOnce;
import holdfast.internal.values.Cancellation;
import holdfast.internal.values.Encoding;
import holdfast.internal.values.Options;
import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javax.sql.DataSource;
import org.springframework.transaction.support.TransactionSynchronization;

/**
 * Locks, guards and does work once inside a transaction that {@code @Transactional} has already begun. Where you can
 * make the call before the transaction begins, use {@link SpringTransactions}. That class also checks the commit, and
 * its callers occupy no connection while they wait for a lock.
 *
 * <p>This method has {@code @Transactional(rollbackFor = Exception.class)}. It locks an account, and charges an order
 * once:
 *
 * <pre>{@code
 * public String settle(String id, String order) {
 *     guards.join(store, "account:" + id);
 *     return guards.onceIn("order:" + order, () -> charge(id));
 * }
 * }</pre>
 */
public final class SpringGuards {
    private final DataSource dataSource;

    /**
     * Creates the guards of one database. All threads may share them.
     *
     * @param dataSource the data source of the transaction manager
     */
    public SpringGuards(DataSource dataSource) {
        this.dataSource = dataSource;
    }

    /**
     * Like {@link #lockIn(Collection, Option...)}, with a wait of at most 10 s.
     *
     * @param names the names of the locks
     */
    public void lockIn(String... names) {
        lockIn(Arrays.asList(names));
    }

    /**
     * Takes transaction locks in the open transaction, as {@link Jdbc#lockIn(Connection, Collection, Option...)} does.
     * After {@link HoldfastException.Retry}, that transaction cannot commit.
     *
     * <p>If your code catches an error that has cost the transaction its locks, the commit fails with
     * {@code HF_ETRANSACTION}. With JPA on MySQL, that exception is among the causes of a {@code JpaSystemException}.
     *
     * <p>On MySQL, set savepoints through Spring, as with {@code NESTED}, and not on the connection. A rollback to a
     * savepoint from before the first lock looks like a deadlock unless Holdfast sees that savepoint. It sees those of
     * {@link #onceIn} and of Spring.
     *
     * @param names the names of the locks
     * @param options {@link Option#waitAtMost}, by default 10 s, {@link Option#refresh} and {@link Option#lockOnly}
     */
    public void lockIn(Collection<String> names, Option... options) {
        Jdbc.lockIn(SpringConnections.require(dataSource), names, options);
    }

    /**
     * For an open transaction: locks and guards these names until it has ended. The call waits at most 10 s for the
     * locks. Later reads through MyBatis and Hibernate see the commits of all earlier holders, as after
     * {@link Grant#guard}.
     *
     * @param store where the locks are kept
     * @param names the mutexes to take. Those that an earlier join of this transaction, or the call that has begun it,
     *     has taken are not taken again
     * @throws HoldfastException.Busy after 10 s, or at once if this thread holds a name in another way, such as
     *     {@link Store#asLock}. In that case guard the lock that it has, with {@code lock.grant().guard(connection)}
     * @throws HoldfastException.Retry if the transaction's snapshot may hide the writes of an earlier holder
     * @throws HoldfastException with {@code HF_ETRANSACTION} outside a transaction
     */
    public void join(Store store, String... names) {
        join(store, List.of(names));
    }

    /**
     * Like {@link #join(Store, String...)}, and says which entities the locks are for.
     *
     * @param store where the locks are kept
     * @param names the mutexes to take
     * @param options only {@link Option#refresh} and {@link Option#lockOnly}
     */
    public void join(Store store, Collection<String> names, Option... options) {
        Map<String, Object> request = Option.collect(options);
        if (!Set.of(Options.REFRESH, Options.LOCK_ONLY).containsAll(request.keySet())) {
            throw HoldfastException.of("HF_EINVALID", "join has only the options refresh and lockOnly");
        }
        Option.waitAtMost(Duration.ofSeconds(10)).addTo(request);
        Connection connection = SpringConnections.require(dataSource);
        SpringConnections.keepingRoutes(() -> lockAndGuard(store.client, connection, names, request));
    }

    private void lockAndGuard(
            StoreClient store, Connection connection, Collection<String> names, Map<String, Object> request) {
        List<String> missing = new ArrayList<>(names);
        for (Joined joined : joined()) {
            // A rollback to a savepoint may have undone the earlier guard.
            if (missing.removeAll(joined.names())) joined.grant().guardDatabase(connection);
        }
        JoinedLocks transaction = JoinedLocks.current();
        missing.removeIf(name -> transaction.ownerHas(store, name));
        if (missing.isEmpty()) return;
        if (Libraries.HAS_HIBERNATE && !Libraries.HAS_RECENT_HIBERNATE) Sessions.requireKnown();
        Map<String, Object> noted = new HashMap<>(request);
        Runnable requireNoRival = SpringRivals.watch(store, missing, noted);
        try {
            GrantState grant = Refusals.during(store.tally, () -> store.acquire("mutex", missing, noted));
            store.holds().bind(grant);
            registerSynchronization(new Joined(missing, grant));
            requireNoRival.run();
            grant.guard(connection);
        } catch (HoldfastException.Retry e) {
            transaction.noteRefusedMutexes(store, missing, request);
            throw e;
        } catch (InterruptedException e) {
            throw Cancellation.of("the wait for " + missing, e);
        }
    }

    /**
     * For an open transaction: does work once, as {@link Jdbc#onceIn} does. If the work fails, the transaction cannot
     * commit. Where Spring tries to, as after a checked exception without {@code rollbackFor}, the caller gets
     * {@code HF_ETRANSACTION} with the work's exception as its cause. A read-only transaction of JPA is refused with
     * that code too.
     *
     * @param <E> the checked exception of the work
     * @param key 1 to 2,048 bytes in UTF-8
     * @param work what to do
     * @param options those of {@link Jdbc#onceIn}
     * @return the result of the one run that has committed, or that commits with this transaction
     * @throws E if the work throws it
     */
    public <E extends Exception> String onceIn(String key, Jdbc.Work<E> work, Option... options) throws E {
        return SpringOnce.run(dataSource, key, Encoding.TEXT_OR_JSON, work::run, Option.collect(options));
    }

    private static List<Joined> joined() {
        return getSynchronizations().stream()
                .filter(Joined.class::isInstance)
                .map(Joined.class::cast)
                .toList();
    }

    private record Joined(List<String> names, GrantState grant) implements TransactionSynchronization {
        @Override
        public void afterCompletion(int status) {
            grant.endsWithTransaction = true; // so that it counts as no plain release
            grant.end(null);
        }
    }
}
