// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.SpringWarnings.caller;

import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;
import javax.sql.DataSource;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Ties a thread's locks to the transactions that Spring begins and commits.
 *
 * <p>This class is public only for the Spring Boot starter, which is in another package. It is no part of the stable
 * API, and may change in any release. An application uses the starter's annotations, {@link SpringTransactions} or
 * {@link SpringGuards}.
 */
public final class SpringLocks {
    private final SpringWarnings warnings = new SpringWarnings();

    private final Store store;
    private final InnerWaits waits;
    private volatile boolean hasGuards = true;
    private volatile BooleanSupplier isAfterEnd = () -> false;
    private volatile BooleanSupplier isInForeign = () -> false;

    private SpringLocks(Store store) {
        this.store = store;
        waits = new InnerWaits(store);
    }

    /**
     * Makes each exclusive {@link ThreadLock} of a store guard the transaction around it, and last until that ends.
     *
     * @param store the store of the locks
     * @return an object that all threads may share
     */
    public static SpringLocks install(Store store) {
        SpringLocks installed = SpringLockHooks.of(store);
        if (installed != null) return installed;
        SpringLocks locks = new SpringLocks(store);
        store.hooks = new SpringLockHooks(locks);
        return locks;
    }

    /** From now on, a transaction only keeps this store's locks until its end, and sends no guard. */
    public void turnGuardsOff() {
        hasGuards = false;
    }

    boolean hasGuards() {
        return hasGuards;
    }

    /**
     * Fails with {@code HF_ETRANSACTION} if a database answers, and lacks the current schema or cannot have it.
     *
     * @param dataSource the database
     */
    public static void requireSchema(DataSource dataSource) {
        Schema.require(dataSource);
    }

    /**
     * Tells whether the database has kept other holders apart from the transactions under these locks.
     *
     * @param grants the locks of one call
     * @return true if each was guarded, and none was refused
     */
    public boolean haveGuardsAccepted(List<Grant> grants) {
        return hasGuards && grants.stream().allMatch(grant -> grant.guards.get() > 0 && !grant.wasRefused);
    }

    /** {@return an option with which {@link SpringTransactions#run} sends no guard} */
    public static Option unguarded() {
        return new Option(Option.UNGUARDED, true);
    }

    /** {@return an option for work that takes a further lock, with which it runs at READ COMMITTED on MySQL} */
    public static Option locksAgain() {
        return new Option(Option.LOCKS_AGAIN, true);
    }

    /**
     * Tells whether the store has a mark of this key. The metrics do not count the question.
     *
     * @param key the name of the work
     * @return false if the work is not done, even if it is running
     * @throws InterruptedException if the thread is interrupted
     */
    public boolean isDoneInStore(String key) throws InterruptedException {
        try {
            Grant grant = store.tryUncounted("once", List.of(key));
            if (grant.reply.is("HF_DONE")) return true;
            grant.end(null);
            return false;
        } catch (HoldfastException e) {
            if (e instanceof HoldfastException.Busy) return false;
            if (e.code().equals("HF_MISMATCH")) return true; // its mark has a request
            throw e;
        }
    }

    /**
     * Tells whether a store is in this process's memory, as in a test. It contacts no server.
     *
     * @param store a store, or a test's mock of one
     * @return true for {@code memory:}, and for a mock
     */
    public static boolean isInMemory(Store store) {
        if (store.isUnknown()) return false;
        String url = store.url(); // a mock has none
        return url == null || url.startsWith("memory:");
    }

    /**
     * Tells whether a store has ever tried to start its agent.
     *
     * @param store a store, which may be lazy
     * @return false for a lazy store that nothing has used
     */
    public static boolean wasUsed(Store store) {
        return store.wasUsed();
    }

    /**
     * Runs an action as soon as a store can tell its URL without connecting.
     *
     * @param store a store, which may be lazy
     * @param action what to do, either now or in the call that connects the store
     */
    public static void afterConnecting(Store store, Runnable action) {
        store.afterConnecting(action);
    }

    /** {@return an option that keeps a periodic job in the period of this moment, however late its call is made} */
    public static Option calledNow() {
        return new Option(Option.CALLED, Lease.Moment.now());
    }

    /**
     * Turns on the refusal of writes under a lock in a transaction that has completed.
     *
     * @param isAfterEnd tells whether such a transaction is still on the calling thread
     */
    public void watchCompleted(BooleanSupplier isAfterEnd) {
        this.isAfterEnd = isAfterEnd;
    }

    /**
     * Turns on the refusal of a lock that is taken inside {@code @DSTransactional}.
     *
     * @param isInForeign tells whether the calling thread is inside such a transaction
     */
    public void watchForeign(BooleanSupplier isInForeign) {
        this.isInForeign = isInForeign;
    }

    private void checkForeign() {
        if (!isInForeign.getAsBoolean() || isCalledByShedLock()) return;
        String text = caller() + " locks inside @DSTransactional, so the lock would be free before the commit; "
                + "use @TransactionLock, or lock before that transaction begins";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }

    /**
     * Guards a transaction that has just begun under these grants. Spring cannot take an exception at this point, so a
     * refusal comes with the commit.
     *
     * @param grants the locks of the caller
     */
    public void afterBegin(List<Grant> grants) {
        if (!SpringThread.canObserveEnd() || grants.stream().allMatch(grant -> grant.hasOpenGuard)) return;
        if (!JoinedLocks.current().beginUnder(grants)) return;
        try {
            if (SpringThread.canWrite()) guard(grants);
            else Sessions.refresh(Refresh.of(grants));
        } catch (RuntimeException e) {
            SpringThread.forbidCommit(e);
        }
    }

    /** Notes that the thread may wait for a connection, until {@link #afterConnect}. */
    public void beforeConnect() {
        waits.beforeConnect(holds());
    }

    /** Notes that the thread has begun its transaction, or has failed to. */
    public void afterConnect() {
        waits.afterConnect(holds());
    }

    /** A test may have replaced the store with a mock, which returns null. */
    private Holds holds() {
        return Objects.requireNonNullElseGet(store.holds(), Holds::new);
    }

    /** Like {@link #afterBegin(List)}, for the locks of an earlier transaction and of {@link Store#asLock}. */
    public void afterBegin() {
        Holds holds = holds();
        if (SpringThread.canWrite()) SpringRivals.afterBegin();
        if (!hasGuards && SpringThread.canWrite()) {
            holds.grants().filter(grant -> grant.hasOpenGuard).forEach(SpringUnguarded::checkAtCommit);
        }
        if (SpringThread.canWrite())
            holds.grants().filter(grant -> grant.hasOldSnapshot).forEach(OldSnapshot::forbidCommit);
        List<Grant> grants = holds.grants()
                .filter(grant -> grant.endsWithTransaction && !grant.hasOpenGuard)
                .toList();
        if (!grants.isEmpty()) afterBegin(grants);
        if (SpringThread.canWrite() && !holds.inUse().isEmpty()) new OuterLocks(this, holds).guard();
    }

    /**
     * Guards the thread's open transaction. After a refusal, that transaction cannot commit.
     *
     * @param grants exclusive grants that the caller holds until the transaction has ended
     */
    public void guard(List<Grant> grants) {
        guard(grants, Deadline.in(Database.WAIT));
    }

    private void guard(List<Grant> grants, Deadline deadline) {
        try {
            sendGuards(grants, deadline);
        } catch (RuntimeException e) {
            throw JoinedLocks.current().refuse(e);
        }
    }

    void sendGuards(List<Grant> grants, Deadline deadline) {
        SpringThread.keepingRoutes(() -> guardConnections(grants, deadline));
    }

    private void guardConnections(List<Grant> grants, Deadline deadline) {
        List<Connection> connections = connectionsToGuard();
        for (Grant grant : grants) {
            if (hasGuards) JoinedLocks.current().guard(grant, connections, deadline);
            else JoinedLocks.current().joinUnguarded(grant, connections);
        }
    }

    List<Connection> connectionsToGuard() {
        return SpringThread.current().connections().stream()
                .filter(this::needsGuard)
                .toList();
    }

    /** A test in memory has no guards. In afterCommit(), a connection may be back in autocommit. */
    private boolean needsGuard(Connection connection) {
        if (Database.call(connection::getAutoCommit)) return false;
        return !isInMemory(store)
                || !Database.call(() -> connection.getMetaData().getURL()).startsWith("jdbc:h2:mem:");
    }

    /** {@return whether the thread's transaction is guarded by a lock, and has not begun to end} */
    public boolean canJoin() {
        return SpringThread.canObserveEnd() && JoinedLocks.current().hasGuard();
    }

    /** {@return whether a transaction of this thread keeps a lock} */
    public boolean keepsAny() {
        return holds().grants().anyMatch(grant -> grant.endsWithTransaction);
    }

    /**
     * Finds a lock that a transaction of this thread keeps, even one that is suspended or has just completed.
     *
     * @param name the name of the lock
     * @return its grant, which the caller must not close, or null
     */
    public Grant keptGrant(String name) {
        return holds().ofTransaction(name);
    }

    /**
     * Runs work that may begin guarded transactions, after the caller has suspended the transaction of their manager.
     *
     * @param work what to do
     * @return its result
     * @throws Exception if the work throws it
     */
    public static Object whileSuspended(Callable<?> work) throws Exception {
        boolean hasOtherManager = SpringThread.hasTransaction();
        TransactionSynchronizationManager.setActualTransactionActive(false);
        Runnable resumeCall = Transactions.suspendCall();
        try {
            return work.call();
        } finally {
            resumeCall.run();
            TransactionSynchronizationManager.setActualTransactionActive(hasOtherManager);
        }
    }

    /**
     * Lets the thread's transaction see what a call with REQUIRES_NEW has committed under a lock that both have.
     *
     * @param names the locks of that call
     * @param place its method
     * @param options its options, of which only {@link Option#refresh} counts
     */
    public void afterNewTransaction(List<String> names, String place, Option... options) {
        if (!SpringThread.canWrite() || !JoinedLocks.current().guardsAny(names)) return;
        try {
            Sessions.refreshAfterOwnCommit(Refresh.of(Option.collect(options)));
            if (OldSnapshot.isPossible()) OldSnapshot.forbidFurtherWrites(place);
        } catch (RuntimeException e) {
            String text = "rolled back, because this transaction could overwrite what " + place
                    + " has committed; remove its REQUIRES_NEW, or change entities only after that call";
            SpringThread.forbidCommit(HoldfastException.of("HF_ETRANSACTION", text, e));
        }
    }

    /**
     * Locks and guards further names until the thread's transaction has ended. If a retry can wait for them before its
     * transaction begins, this call gives up as soon as its own wait seems to be in vain.
     *
     * @param names the mutexes to take, in this order
     * @param options those of {@link Store#lock}. By default, the call waits at most 10 s for all names
     * @return the grants, which the caller must not close
     * @throws HoldfastException.Retry if a name stays busy, or if the transaction has conflicted with another
     */
    public List<Grant> join(List<String> names, Option... options) {
        Map<String, Object> request = Option.collect(options);
        long wait = (Long) request.computeIfAbsent("wait", name -> Database.WAIT);
        boolean mayRetry = wait > 0 && JoinedLocks.current().noteJoin(names, request);
        try {
            return joinAll(names, request, mayRetry);
        } catch (HoldfastException.Busy e) {
            String advice = "; that holder may be waiting for this transaction, so give the outer call retries";
            HoldfastException retry = HoldfastException.of("HF_RETRY", e.getMessage() + advice, e);
            if (wait > 0) JoinedLocks.current().noteFailure(retry);
            throw retry;
        }
    }

    /**
     * Like {@link #join}, for a transaction that has no lock yet, or can go on without these names.
     *
     * @param names the mutexes to take, in this order
     * @param options those of {@link #join}
     * @return the grants, which the caller must not close
     * @throws HoldfastException.Busy if the wait ends first
     */
    public List<Grant> joinUnlessBusy(List<String> names, Option... options) {
        return joinAll(names, Option.collect(options), false);
    }

    /**
     * Forbids the commit after a joined method has seen the loss of its lock, by the rule of {@link Transaction#lost}.
     *
     * @param place the method
     * @param grants its locks
     * @param options those with which it has joined
     * @param worked how long it has run
     */
    public void afterLoss(String place, List<Grant> grants, List<Option> options, Duration worked) {
        long limit = Terms.timeLimit(Option.collect(options.toArray(Option[]::new)));
        long held = grants.stream()
                .mapToLong(grant -> grant.granted.elapsed())
                .max()
                .orElse(0);
        HoldfastException refusal = LossRule.refusal(place, limit, held, worked.toMillis());
        SpringThread.forbidCommit(Refusals.countAs(Tally.of(store), Figure.TX_STALE, refusal));
    }

    /**
     * Lets the metrics count several locks as one acquire, or as one re-entry if the thread has them all.
     *
     * @param names the names of the locks
     * @param steps takes them one by one
     * @throws Exception if the steps throw it
     */
    public void acquireAsOne(List<String> names, Callable<?> steps) throws Exception {
        if (!names.isEmpty()) CountedAcquire.around(store, names, steps::call);
    }

    /** Notes a call whose locks an outer call has. */
    public void reenter() {
        CountedAcquire.countReentry(store);
    }

    /** A call that gives way to its retry is not busy. */
    private List<Grant> joinAll(List<String> names, Map<String, Object> request, boolean mayRetry) {
        Jdbc.LockedWork<List<Grant>, RuntimeException> join =
                () -> CountedAcquire.around(store, names, () -> joinEach(names, request, mayRetry));
        return mayRetry ? join.run() : Refusals.during(Tally.of(store), join);
    }

    private List<Grant> joinEach(List<String> names, Map<String, Object> request, boolean mayRetry) {
        Deadline deadline = Deadline.in((Long) request.getOrDefault("wait", Database.WAIT));
        boolean isFair = request.containsKey("fair");
        List<Grant> grants = new ArrayList<>();
        for (String name : names) {
            long left = Math.max(deadline.left(), 0);
            InnerWaits.Step step = wait -> joinOne(name, request, wait, deadline);
            try {
                grants.add(mayRetry ? waits.takeOrGiveWay(name, left, isFair, step) : waits.take(left, step));
            } catch (HoldfastException.Busy e) {
                if (!mayRetry) checkPool(name);
                throw e;
            } catch (InterruptedException e) {
                throw HoldfastException.interrupted("the wait for " + name, e);
            }
        }
        return grants;
    }

    private void checkPool(String busyName) {
        if (!waits.lacksConnection(busyName)) return;
        warnings.warn(caller() + " has waited on a connection for a lock whose holder waits for a connection; lock "
                + "before the transaction begins, or give the pool more connections than there are such callers");
    }

    private Grant joinOne(String name, Map<String, Object> request, long wait, Deadline deadline)
            throws InterruptedException {
        Grant owned = JoinedLocks.current().ownersGrant(name);
        if (owned != null) return owned;
        Grant kept = keptGrant(name);
        if (kept != null && holds().latest(name, Mode.MUTEX) == null) {
            guard(List.of(kept), deadline);
            return kept;
        }
        ThreadLock lock = store.asLock(name);
        request.put("wait", wait);
        lockAndGuard(lock, request, deadline);
        Grant grant = lock.grant();
        lock.unlock();
        return grant;
    }

    /** Two transactions that keep their locks can wait for each other, so a second lock's wait needs a limit. */
    void lock(ThreadLock lock, Map<String, Object> options) throws InterruptedException {
        Map<String, Object> request = new HashMap<>(options);
        if (!store.holds().hasTaken(lock.getName())) checkForeign();
        Deadline limit = Database.limitOf(request);
        if (store.holds().hasKept()) request.putIfAbsent("wait", Database.WAIT);
        try {
            if (SpringThread.canWrite()) lockAndGuard(lock, request, limit);
            else lockWithoutGuard(lock, request);
            if (isAfterEnd.getAsBoolean() && lock.grant().lateWrites == null)
                lock.grant().lateWrites = LateWrites.watch();
        } catch (RuntimeException e) {
            if (e instanceof HoldfastException.Busy && SpringThread.hasTransaction()) checkPool(lock.getName());
            if (SpringThread.canObserveEnd()) JoinedLocks.current().lockFailure = e;
            throw e;
        }
    }

    /** Tells whether {@link #lock} has thrown this failure, which may be null, in the thread's transaction. */
    boolean hasRefused(RuntimeException failure) {
        return failure != null && SpringThread.canObserveEnd() && JoinedLocks.current().lockFailure == failure;
    }

    private void lockWithoutGuard(ThreadLock lock, Map<String, Object> request) throws InterruptedException {
        lock.take(request);
        try {
            if (lock.isLastLevel()) forgetEarlierReads(lock.grant());
        } catch (RuntimeException e) {
            lock.unlock();
            throw e;
        }
    }

    /** Spring also keeps a session for a web request, a read-only transaction, SUPPORTS and NOT_SUPPORTED. */
    private static void forgetEarlierReads(Grant grant) {
        OldSnapshot.watch(grant);
        Sessions.refresh(grant.refresh);
    }

    /** Runs before the application gets an exclusive grant. */
    void afterGrant(Grant grant) {
        checkForeign();
        if (!SpringThread.canWrite()) forgetEarlierReads(grant);
        else if (JoinedLocks.current().isRunning() && !isCalledByShedLock()) watchClose(grant);
    }

    private static void watchClose(Grant grant) {
        JoinedLocks transaction = JoinedLocks.current();
        EarlyClose close = new EarlyClose();
        grant.beforeUnguardedClose = () -> {
            if (transaction.isRunning()) close.forbidCommitIfWritten(caller());
        };
    }

    /** ShedLock's advice may lie inside that of a job's transaction, and its lock only decides who runs the job. */
    private static boolean isCalledByShedLock() {
        return StackWalker.getInstance()
                .walk(frames -> frames.anyMatch(frame -> frame.getClassName().startsWith("holdfast.shedlock.")));
    }

    /** The deadline is null if the caller has given no limit. */
    private void lockAndGuard(ThreadLock lock, Map<String, Object> request, Deadline deadline)
            throws InterruptedException {
        Map<String, Object> noted = new HashMap<>(request);
        Runnable check = isHeld(lock) ? () -> {} : SpringRivals.watch(store, List.of(lock.getName()), noted);
        lock.take(noted);
        boolean isNew = lock.isLastLevel();
        JoinedLocks.current().keep(lock);
        try {
            requireNoRival(check);
            guard(List.of(lock.grant()), deadline == null ? Deadline.in(Database.WAIT) : deadline);
        } catch (RuntimeException e) {
            lock.unlock();
            throw e;
        }
    }

    private boolean isHeld(ThreadLock lock) {
        return holds().grants().anyMatch(grant -> grant.isHeld() && grant.names.contains(lock.getName()));
    }

    private static void requireNoRival(Runnable check) {
        try {
            check.run();
        } catch (RuntimeException e) {
            throw JoinedLocks.current().refuse(e);
        }
    }

    /** Returns the error with which the unlock must end, or null. */
    RuntimeException beforeUnlock(ThreadLock lock) {
        RuntimeException refusal = LateWrites.undo(lock.grant());
        if (lock.isLastLevel() && SpringThread.canWrite()) keepEarlierLock(lock);
        return refusal;
    }

    /** If a lock from before the transaction has no guard there, it must still be held at the commit. */
    private static void keepEarlierLock(ThreadLock lock) {
        Grant grant = lock.grant();
        if (!grant.isHeld()) return;
        JoinedLocks.current().keep(lock);
        if (!grant.hasOpenGuard) SpringThread.beforeCommit(grant::requireHeld);
    }
}
