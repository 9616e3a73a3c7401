// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import static holdfast.internal.spring.thread.SpringWarnings.caller;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Work;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.Refusals;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.locks.CountedAcquire;
import holdfast.internal.locks.GrantState;
import holdfast.internal.locks.Hold;
import holdfast.internal.locks.Holds;
import holdfast.internal.locks.LockHooks;
import holdfast.internal.locks.Mode;
import holdfast.internal.locks.NamedLock;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.thread.SpringThread;
import holdfast.internal.spring.thread.SpringWarnings;
import holdfast.internal.transactions.Calls;
import holdfast.internal.transactions.LossRule;
import holdfast.internal.transactions.Terms;
import holdfast.internal.values.Cancellation;
import holdfast.internal.values.Options;
import holdfast.internal.values.Refresh;
import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Ties a thread's locks to the transactions that Spring begins and commits. All threads may share it. */
public final class SpringLocks implements LockHooks {
    static final String OR_LOCK_ONLY = "; if that lock protects no rows, give it lockOnly";

    private final SpringWarnings warnings = new SpringWarnings();

    private final StoreClient store;
    private final InnerWaits waits;
    private volatile boolean hasGuards = true;
    private volatile BooleanSupplier isAfterEnd = () -> false;
    private volatile BooleanSupplier isInForeign = () -> false;
    private volatile Consumer<Runnable> atEndOfRequest = action -> {};

    private SpringLocks(StoreClient store) {
        this.store = store;
        waits = new InnerWaits(store);
    }

    /** Makes each exclusive {@link NamedLock} of a store guard and outlast the transactions that write under it. */
    public static SpringLocks install(StoreClient store) {
        if (store.hooks == null) store.hooks = new SpringLocks(store);
        return (SpringLocks) store.hooks;
    }

    /** From now on, a transaction only keeps this store's locks until its end, and sends no guard. */
    public void turnGuardsOff() {
        hasGuards = false;
    }

    boolean hasGuards() {
        return hasGuards;
    }

    /** Tells whether the database has kept other holders apart from the transactions under these locks. */
    public boolean haveGuardsAccepted(List<GrantState> grants) {
        return hasGuards && grants.stream().allMatch(grant -> grant.guards.get() > 0 && !grant.wasRefused);
    }

    /** Tells whether the store has a mark of this key. The metrics do not count the question. */
    public boolean isDoneInStore(String key) throws InterruptedException {
        try {
            GrantState grant = store.tryUncounted("once", List.of(key));
            if (grant.reply.is("HF_DONE")) return true;
            grant.end(null);
            return false;
        } catch (HoldfastException e) {
            if (e instanceof HoldfastException.Busy) return false;
            if (e.code().equals("HF_MISMATCH")) return true; // its mark has a request
            throw e;
        }
    }

    /** Turns on the refusal of writes under a lock in a transaction that has completed, but is still on its thread. */
    public void watchCompleted(BooleanSupplier isAfterEnd) {
        this.isAfterEnd = isAfterEnd;
    }

    /** Turns on the refusal of a lock that is taken inside {@code @DSTransactional}. */
    public void watchForeign(BooleanSupplier isInForeign) {
        this.isInForeign = isInForeign;
    }

    /** Keeps a fixed lease that is never unlocked from guarding the transactions of the thread's later requests. */
    public void watchRequests(Consumer<Runnable> atEndOfRequest) {
        this.atEndOfRequest = atEndOfRequest;
    }

    private void checkForeign() {
        if (!isInForeign.getAsBoolean()) return;
        String text = caller() + " locks inside @DSTransactional, so the lock would be free before the commit; "
                + "use @TransactionLock, lock before that transaction begins, or give the lock lockOnly";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }

    /**
     * Guards a transaction that has just begun under these grants. Spring cannot take an exception at this point, so a
     * refusal comes with the commit.
     */
    public void afterBegin(List<GrantState> grants) {
        if (!SpringThread.canObserveEnd() || grants.stream().allMatch(grant -> grant.hasOpenGuard)) return;
        if (!JoinedLocks.current().beginUnder(grants)) return;
        try {
            if (SpringThread.canWrite()) guard(grants, ownConnections(), Deadline.in(Database.WAIT));
            else Sessions.refresh(GrantState.refreshOf(grants));
        } catch (RuntimeException e) {
            SpringThread.forbidCommit(e);
        }
    }

    /** Notes that the thread may wait for a connection, until {@link #afterConnect}. */
    public void beforeConnect() {
        waits.beforeConnect(store.holds());
    }

    /** Notes that the thread has begun its transaction, or has failed to. */
    public void afterConnect() {
        waits.afterConnect(store.holds());
    }

    /** Like {@link #afterBegin(List)}, for the locks of an earlier transaction and of {@code Store.asLock}. */
    public void afterBegin() {
        Holds holds = store.holds();
        holds.forgetTries();
        if (SpringThread.canWrite()) {
            TransactionPhase.afterBegin();
            SpringRivals.afterBegin();
        }
        if (!hasGuards && SpringThread.canWrite()) {
            holds.grants()
                    .filter(grant -> grant.hasOpenGuard)
                    .forEach(grant -> JoinedLocks.current().requireHeldAtCommit(grant));
        }
        List<GrantState> grants = holds.grants()
                .filter(grant -> grant.endsWithTransaction && !grant.hasOpenGuard && grant.pendingGuard == null)
                .toList();
        if (!grants.isEmpty()) afterBegin(grants);
        if (SpringThread.canWrite() && !holds.inUse().isEmpty()) new OuterLocks(this, holds).guard();
    }

    /**
     * Guards the thread's open transaction, until whose end the caller holds the grants. After a refusal, that
     * transaction cannot commit.
     */
    public void guard(List<GrantState> grants) {
        guard(grants, connectionsToGuard(), Deadline.in(Database.WAIT));
    }

    private void guard(List<GrantState> grants, List<Connection> connections, Deadline deadline) {
        try {
            sendGuards(grants, connections, deadline);
        } catch (RuntimeException e) {
            throw JoinedLocks.current().refuse(e);
        }
    }

    /** In a database that can have no guards, a transaction only checks before its commit that it has the lock. */
    void sendGuards(List<GrantState> grants, List<Connection> connections, Deadline deadline) {
        JoinedLocks transaction = JoinedLocks.current();
        SpringThread.keepingRoutes(() -> {
            List<Connection> able =
                    connections.stream().filter(Database::canHaveGuards).toList();
            for (GrantState grant : grants) {
                if (!hasGuards) transaction.joinUnguarded(grant, connections);
                else if (!able.isEmpty() || connections.isEmpty()) transaction.guard(grant, able, deadline);
                else if (transaction.requireHeldAtCommit(grant)) Sessions.refresh(grant.refresh);
            }
        });
    }

    private List<Connection> connectionsToGuard() {
        return SpringThread.ask(() ->
                SpringThread.connections().stream().filter(this::needsGuard).toList());
    }

    /** Leaves out the connections of other managers, whose transactions this one has suspended. */
    List<Connection> ownConnections() {
        return connectionsToGuard().stream()
                .filter(each -> !TransactionPhase.isSuspended(each))
                .toList();
    }

    /** A test in memory has no guards. In afterCommit(), a connection may be back in autocommit. */
    private boolean needsGuard(Connection connection) {
        if (Database.call(connection::getAutoCommit)) return false;
        return !store.agents.isInMemory()
                || !Database.call(() -> connection.getMetaData().getURL()).startsWith("jdbc:h2:mem:");
    }

    /** Tells whether the thread's transaction is guarded by a lock, and has not begun to end. */
    public boolean canJoin() {
        return SpringThread.canObserveEnd() && JoinedLocks.current().hasGuard();
    }

    /** A transaction that keeps one of the names may also be waiting for this thread, which runs its task. */
    @Override
    public boolean mayDeadlock(Collection<String> names) {
        return names.stream().anyMatch(store.keptNames::containsKey) || mayHoldUpOthers();
    }

    @Override
    public BooleanSupplier watchTries() {
        if (!mayHoldUpOthers()) return () -> false;
        Standstill standstill = new Standstill();
        return () -> standstill.continues() && mayHoldUpOthers();
    }

    private boolean mayHoldUpOthers() {
        return store.holds().grants().anyMatch(grant -> grant.endsWithTransaction) || TransactionPhase.mayHoldRows();
    }

    /** Returns the grant that a transaction of this thread keeps, even a suspended or a completed one, or null. */
    public GrantState keptGrant(String name) {
        return store.holds().ofTransaction(name);
    }

    /** Runs work that may begin guarded transactions, after the caller has suspended their manager's transaction. */
    public static Object whileSuspended(Callable<?> work) throws Exception {
        boolean hasOtherManager = SpringThread.hasTransaction();
        TransactionSynchronizationManager.setActualTransactionActive(false);
        try {
            return Calls.whileSuspended(work);
        } finally {
            TransactionSynchronizationManager.setActualTransactionActive(hasOtherManager);
        }
    }

    /**
     * Lets the thread's transaction see what the method at this place has committed with REQUIRES_NEW, under a lock
     * that both have.
     */
    public void afterNewTransaction(List<String> names, String place, Map<String, Object> options) {
        if (!SpringThread.canWrite() || !JoinedLocks.current().guardsAny(names)) return;
        try {
            Sessions.refreshAfterOwnCommit(Refresh.of(options));
            if (OldSnapshot.isPossible()) OldSnapshot.forbidFurtherWrites(place);
        } catch (RuntimeException e) {
            String text = "rolled back, because this transaction could overwrite what " + place
                    + " has committed; remove its REQUIRES_NEW, or change entities only after that call";
            SpringThread.forbidCommit(HoldfastException.of("HF_ETRANSACTION", text, e));
        }
    }

    /**
     * Locks and guards further names, in this order, until the thread's transaction has ended. If a retry can wait for
     * them before its transaction begins, this call gives up as soon as its own wait seems to be in vain. A name that
     * stays busy gives {@link HoldfastException.Retry}.
     */
    public List<GrantState> join(List<String> names, Map<String, Object> request) {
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

    /** Like {@link #join}, but it throws Busy, for a transaction that has no lock yet or can go on without these. */
    public List<GrantState> joinUnlessBusy(List<String> names, Map<String, Object> request) {
        return joinAll(names, request, false);
    }

    /** Forbids the commit after a joined method, which has worked for this long, has seen the loss of its lock. */
    public void afterLoss(String place, List<GrantState> grants, Map<String, Object> options, Duration worked) {
        long limit = Terms.timeLimit(options);
        long held = grants.stream()
                .mapToLong(grant -> grant.granted.elapsed())
                .max()
                .orElse(0);
        HoldfastException refusal = LossRule.refusal(place, limit, held, worked.toMillis());
        SpringThread.forbidCommit(Refusals.countAs(store.tally, Figure.TX_STALE, refusal));
    }

    /** Lets the metrics count several locks as one acquire, or as one re-entry if the thread has them all. */
    public void acquireAsOne(List<String> names, Callable<?> steps) throws Exception {
        if (!names.isEmpty()) CountedAcquire.around(store, names, steps::call);
    }

    /** Notes a call whose locks an outer call has. */
    public void reenter() {
        CountedAcquire.countReentry(store);
    }

    /** A call that gives way to its retry is not busy. */
    private List<GrantState> joinAll(List<String> names, Map<String, Object> request, boolean mayRetry) {
        Work<List<GrantState>, RuntimeException> join =
                () -> CountedAcquire.around(store, names, () -> joinEach(names, request, mayRetry));
        return mayRetry ? join.run() : Refusals.during(store.tally, join);
    }

    private List<GrantState> joinEach(List<String> names, Map<String, Object> request, boolean mayRetry) {
        Deadline deadline = Deadline.in((Long) request.getOrDefault("wait", Database.WAIT));
        boolean isFair = request.containsKey("fair");
        List<GrantState> grants = new ArrayList<>();
        for (String name : names) {
            long left = Math.max(deadline.left(), 0);
            InnerWaits.Step step = wait -> joinOne(name, request, wait, deadline);
            try {
                grants.add(mayRetry ? waits.takeOrGiveWay(name, left, isFair, step) : waits.take(left, step));
            } catch (HoldfastException.Busy e) {
                if (!mayRetry) checkPool(name);
                throw e;
            } catch (InterruptedException e) {
                throw Cancellation.of("the wait for " + name, e);
            }
        }
        return grants;
    }

    private void checkPool(String busyName) {
        if (!waits.lacksConnection(busyName)) return;
        warnings.warn(caller() + " has waited on a connection for a lock whose holder waits for a connection; lock "
                + "before the transaction begins, or give the pool more connections than there are such callers");
    }

    private GrantState joinOne(String name, Map<String, Object> request, long wait, Deadline deadline)
            throws InterruptedException {
        GrantState owned = JoinedLocks.current().ownersGrant(name);
        if (owned != null) return owned;
        GrantState kept = keptGrant(name);
        if (kept != null && store.holds().latest(name, Mode.MUTEX) == null) {
            guard(List.of(kept), connectionsToGuard(), deadline);
            return kept;
        }
        NamedLock lock = new NamedLock(store, name, Mode.MUTEX);
        request.put("wait", wait);
        keepAndGuard(lock, takeAndWatch(lock, request), deadline);
        GrantState grant = lock.grant();
        lock.leave();
        return grant;
    }

    /** Call it when a method that has joined with these names has ended, so that its leases last until the commit. */
    public void afterJoinedWork(List<String> names) {
        for (String name : names) {
            if (store.holds().latest(name, Mode.MUTEX) instanceof Hold hold) hold.renewIfOnlyKept();
        }
    }

    @Override
    public void lock(NamedLock lock, Map<String, Object> options) throws InterruptedException {
        if (Options.isLockOnly(options)) lockOnly(lock, options);
        else lockAndTie(lock, options);
    }

    private static void lockOnly(NamedLock lock, Map<String, Object> options) throws InterruptedException {
        lock.take(options);
        try {
            if (lock.holdCount() == 1) Sessions.refresh(Refresh.of(options));
        } catch (RuntimeException e) {
            lock.unlock();
            throw e;
        }
    }

    private void lockAndTie(NamedLock lock, Map<String, Object> options) throws InterruptedException {
        Map<String, Object> request = new HashMap<>(options);
        if (!store.holds().hasTaken(lock.name())) checkForeign();
        Deadline limit = Database.limitOf(request);
        try {
            if (SpringThread.canWrite()) lockInTransaction(lock, request, limit);
            else lockWithoutGuard(lock, request);
            if (isAfterEnd.getAsBoolean() && lock.grant().lateWrites == null)
                lock.grant().lateWrites = LateWrites.watch();
            if (!lock.hold().isRenewed()) atEndOfRequest.accept(lock.hold()::leaveBehind);
        } catch (RuntimeException e) {
            if (e instanceof HoldfastException.Busy && SpringThread.hasTransaction()) checkPool(lock.name());
            RuntimeException failure = explainStream(e);
            if (SpringThread.canObserveEnd()) noteFailure(lock, options, failure);
            throw failure;
        }
    }

    /** Without the reload, the work could copy the values of an outdated entity. */
    private static RuntimeException explainStream(RuntimeException error) {
        if (error instanceof HoldfastException || SqlErrors.openStreamOf(error) == null) return error;
        String text = "the lock cannot reload the session's entities while their connection streams a result; "
                + "read the rows in pages";
        return HoldfastException.of("HF_ETRANSACTION", text + OR_LOCK_ONLY, error);
    }

    private void noteFailure(NamedLock lock, Map<String, Object> options, RuntimeException failure) {
        JoinedLocks transaction = JoinedLocks.current();
        transaction.lockFailure = failure;
        if (failure instanceof HoldfastException.Retry) takeFirstInRetry(transaction, lock, options);
    }

    /** A retry would wait for the lock, so it does not take one that the work has only tried. */
    private void takeFirstInRetry(JoinedLocks transaction, NamedLock lock, Map<String, Object> options) {
        boolean mayWait = !Long.valueOf(0).equals(options.get("wait"));
        if (lock.mode() == Mode.MUTEX && mayWait) transaction.noteRefusedMutexes(store, List.of(lock.name()), options);
    }

    @Override
    public boolean hasRefused(RuntimeException failure) {
        return failure != null && SpringThread.canObserveEnd() && JoinedLocks.current().lockFailure == failure;
    }

    /** Spring also keeps a session for a web request, a read-only transaction, SUPPORTS and NOT_SUPPORTED. */
    private void lockWithoutGuard(NamedLock lock, Map<String, Object> request) throws InterruptedException {
        lock.take(request);
        try {
            if (lock.isLastLevel()) Sessions.refresh(lock.grant().refresh);
        } catch (RuntimeException e) {
            lock.unlock();
            throw e;
        }
    }

    @Override
    public void afterGrant(GrantState grant) {
        if (!grant.isLockOnly()) checkForeign();
        if (grant.isLockOnly() || !SpringThread.canWrite()) Sessions.refresh(grant.refresh);
        else if (JoinedLocks.current().isRunning()) watchClose(grant);
    }

    private static void watchClose(GrantState grant) {
        JoinedLocks transaction = JoinedLocks.current();
        EarlyClose close = new EarlyClose();
        grant.beforeUnguardedClose = () -> {
            if (transaction.isRunning()) close.forbidCommitIfWritten(caller());
        };
    }

    /** The deadline is null if the caller has given no limit. */
    private void lockInTransaction(NamedLock lock, Map<String, Object> request, Deadline deadline)
            throws InterruptedException {
        Runnable check = takeAndWatch(lock, request);
        GrantState grant = lock.grant();
        if (grant.pendingGuard instanceof LateGuard pending && pending.transaction.isRunning()) return;
        List<Connection> connections = connectionsToGuard();
        boolean isNew = lock.isLastLevel() && !grant.hasOpenGuard && grant.pendingGuard == null;
        boolean isLate = isNew && LateGuard.isPossible(connections);
        if (isLate) guardLater(lock, new LateGuard(grant, connections, request), check);
        else keepAndGuard(lock, check, deadline);
    }

    /** Returns the check for other holders that a snapshot would hide. */
    private Runnable takeAndWatch(NamedLock lock, Map<String, Object> request) throws InterruptedException {
        Map<String, Object> noted = new HashMap<>(request);
        boolean isHeld = store.holds().isHeld(lock.name());
        Runnable check = isHeld ? () -> {} : watchRivals(lock.name(), noted);
        lock.take(noted);
        return check;
    }

    /** A connection that streams a result cannot be asked for its snapshot, so the check refuses in doubt. */
    private Runnable watchRivals(String name, Map<String, Object> request) {
        try {
            return SpringRivals.watch(store, List.of(name), request);
        } catch (HoldfastException e) {
            if (SqlErrors.openStreamOf(e) == null) throw e;
            String text = "the lock was taken while its transaction streamed a result, so it can have no guard there; "
                    + "write with REQUIRES_NEW under a lock of asLock";
            return () -> {
                throw HoldfastException.of("HF_ETRANSACTION", text, e);
            };
        }
    }

    private void guardLater(NamedLock lock, LateGuard guard, Runnable requireNoRival) {
        try {
            SpringThread.keepingRoutes(() -> guard.begin(hasGuards, requireNoRival));
        } catch (RuntimeException e) {
            lock.leave();
            throw guard.transaction.refuse(e);
        }
        guard.transaction.guardLater(guard);
    }

    private void keepAndGuard(NamedLock lock, Runnable requireNoRival, Deadline deadline) {
        JoinedLocks transaction = JoinedLocks.current();
        transaction.keep(lock);
        try {
            requireNoRival.run();
            Deadline limit = deadline == null ? Deadline.in(Database.WAIT) : deadline;
            sendGuards(List.of(lock.grant()), connectionsToGuard(), limit);
        } catch (RuntimeException e) {
            lock.leave();
            throw transaction.refuse(withLockOnly(e));
        }
    }

    private static RuntimeException withLockOnly(RuntimeException error) {
        if (!(error instanceof HoldfastException refusal)) return error;
        return HoldfastException.of(refusal.code(), refusal.getMessage() + OR_LOCK_ONLY, refusal);
    }

    @Override
    public RuntimeException beforeUnlock(NamedLock lock) {
        RuntimeException refusal = LateWrites.undo(lock.grant());
        if (!lock.isLastLevel()) return refusal;
        if (lock.grant().pendingGuard instanceof LateGuard guard) keepIfWritten(lock, guard);
        else if (SpringThread.canWrite()) keepEarlierLock(lock);
        return refusal;
    }

    private void keepIfWritten(NamedLock lock, LateGuard guard) {
        if (!guard.dropUnlessWritten()) return;
        guard.transaction.keep(lock);
        takeFirstInRetry(guard.transaction, lock, guard.options);
    }

    /** If a lock from before the transaction has no guard there, it must still be held at the commit. */
    private static void keepEarlierLock(NamedLock lock) {
        GrantState grant = lock.grant();
        if (!grant.isHeld()) return;
        JoinedLocks.current().keep(lock);
        if (!grant.hasOpenGuard) SpringThread.beforeCommit(grant::requireHeld);
    }
}
