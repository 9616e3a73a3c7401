// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import static holdfast.internal.spring.thread.SpringWarnings.caller;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Work;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.Refusals;
import holdfast.internal.jdbc.Database;
import holdfast.internal.locks.CountedAcquire;
import holdfast.internal.locks.GrantState;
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
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Ties a thread's locks to the transactions that Spring begins and commits. All threads may share it. */
public final class SpringLocks implements LockHooks {
    private final SpringWarnings warnings = new SpringWarnings();

    private final StoreClient store;
    private final InnerWaits waits;
    private volatile boolean hasGuards = true;
    private volatile BooleanSupplier isAfterEnd = () -> false;
    private volatile BooleanSupplier isInForeign = () -> false;

    private SpringLocks(StoreClient store) {
        this.store = store;
        waits = new InnerWaits(store);
    }

    /** Makes each exclusive {@link NamedLock} of a store guard the transaction around it, and last until that ends. */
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
            if (SpringThread.canWrite()) guard(grants);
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
        if (SpringThread.canWrite()) SpringRivals.afterBegin();
        if (!hasGuards && SpringThread.canWrite()) {
            holds.grants().filter(grant -> grant.hasOpenGuard).forEach(SpringUnguarded::checkAtCommit);
        }
        if (SpringThread.canWrite())
            holds.grants().filter(grant -> grant.hasOldSnapshot).forEach(OldSnapshot::forbidCommit);
        List<GrantState> grants = holds.grants()
                .filter(grant -> grant.endsWithTransaction && !grant.hasOpenGuard)
                .toList();
        if (!grants.isEmpty()) afterBegin(grants);
        if (SpringThread.canWrite() && !holds.inUse().isEmpty()) new OuterLocks(this, holds).guard();
    }

    /**
     * Guards the thread's open transaction, until whose end the caller holds the grants. After a refusal, that
     * transaction cannot commit.
     */
    public void guard(List<GrantState> grants) {
        guard(grants, Deadline.in(Database.WAIT));
    }

    private void guard(List<GrantState> grants, Deadline deadline) {
        try {
            sendGuards(grants, deadline);
        } catch (RuntimeException e) {
            throw JoinedLocks.current().refuse(e);
        }
    }

    void sendGuards(List<GrantState> grants, Deadline deadline) {
        SpringThread.keepingRoutes(() -> guardConnections(grants, deadline));
    }

    private void guardConnections(List<GrantState> grants, Deadline deadline) {
        List<Connection> connections = connectionsToGuard();
        for (GrantState grant : grants) {
            if (hasGuards) JoinedLocks.current().guard(grant, connections, deadline);
            else JoinedLocks.current().joinUnguarded(grant, connections);
        }
    }

    List<Connection> connectionsToGuard() {
        return SpringThread.connections().stream().filter(this::needsGuard).toList();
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

    /** Tells whether a transaction of this thread keeps a lock. */
    public boolean keepsAny() {
        return store.holds().grants().anyMatch(grant -> grant.endsWithTransaction);
    }

    /** Returns the grant that a transaction of this thread keeps, even a suspended or a completed one, or null. */
    public GrantState keptGrant(String name) {
        return store.holds().ofTransaction(name);
    }

    /** Runs work that may begin guarded transactions, after the caller has suspended their manager's transaction. */
    public static Object whileSuspended(Callable<?> work) throws Exception {
        boolean hasOtherManager = SpringThread.hasTransaction();
        TransactionSynchronizationManager.setActualTransactionActive(false);
        Runnable resumeCall = Calls.suspend();
        try {
            return work.call();
        } finally {
            resumeCall.run();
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
            guard(List.of(kept), deadline);
            return kept;
        }
        NamedLock lock = new NamedLock(store, name, Mode.MUTEX);
        request.put("wait", wait);
        lockAndGuard(lock, request, deadline);
        GrantState grant = lock.grant();
        lock.unlock();
        return grant;
    }

    /** Two transactions that keep their locks can wait for each other, so a second lock's wait needs a limit. */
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
        if (store.holds().hasKept()) request.putIfAbsent("wait", Database.WAIT);
        try {
            if (SpringThread.canWrite()) lockAndGuard(lock, request, limit);
            else lockWithoutGuard(lock, request);
            if (isAfterEnd.getAsBoolean() && lock.grant().lateWrites == null)
                lock.grant().lateWrites = LateWrites.watch();
        } catch (RuntimeException e) {
            if (e instanceof HoldfastException.Busy && SpringThread.hasTransaction()) checkPool(lock.name());
            if (SpringThread.canObserveEnd()) noteFailure(lock, options, e);
            throw e;
        }
    }

    /** A retry would wait for the lock, so it does not take one that the work has only tried. */
    private void noteFailure(NamedLock lock, Map<String, Object> options, RuntimeException failure) {
        JoinedLocks transaction = JoinedLocks.current();
        transaction.lockFailure = failure;
        boolean mayWait = !Long.valueOf(0).equals(options.get("wait"));
        if (failure instanceof HoldfastException.Retry && lock.mode() == Mode.MUTEX && mayWait) {
            transaction.noteRefusedMutexes(store, List.of(lock.name()), options);
        }
    }

    @Override
    public boolean hasRefused(RuntimeException failure) {
        return failure != null && SpringThread.canObserveEnd() && JoinedLocks.current().lockFailure == failure;
    }

    private void lockWithoutGuard(NamedLock lock, Map<String, Object> request) throws InterruptedException {
        lock.take(request);
        try {
            if (lock.isLastLevel()) forgetEarlierReads(lock.grant());
        } catch (RuntimeException e) {
            lock.unlock();
            throw e;
        }
    }

    /** Spring also keeps a session for a web request, a read-only transaction, SUPPORTS and NOT_SUPPORTED. */
    private static void forgetEarlierReads(GrantState grant) {
        OldSnapshot.watch(grant);
        Sessions.refresh(grant.refresh);
    }

    @Override
    public void afterGrant(GrantState grant) {
        if (!grant.isLockOnly()) checkForeign();
        if (grant.isLockOnly()) Sessions.refresh(grant.refresh);
        else if (!SpringThread.canWrite()) forgetEarlierReads(grant);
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
    private void lockAndGuard(NamedLock lock, Map<String, Object> request, Deadline deadline)
            throws InterruptedException {
        Map<String, Object> noted = new HashMap<>(request);
        Runnable check = isHeld(lock) ? () -> {} : SpringRivals.watch(store, List.of(lock.name()), noted);
        lock.take(noted);

        JoinedLocks.current().keep(lock);
        try {
            requireNoRival(check);
            guard(List.of(lock.grant()), deadline == null ? Deadline.in(Database.WAIT) : deadline);
        } catch (RuntimeException e) {
            lock.unlock();
            throw e;
        }
    }

    private boolean isHeld(NamedLock lock) {
        return store.holds().grants().anyMatch(grant -> grant.isHeld() && grant.names.contains(lock.name()));
    }

    private static void requireNoRival(Runnable check) {
        try {
            check.run();
        } catch (RuntimeException e) {
            throw JoinedLocks.current().refuse(e);
        }
    }

    @Override
    public RuntimeException beforeUnlock(NamedLock lock) {
        RuntimeException refusal = LateWrites.undo(lock.grant());
        if (lock.isLastLevel() && SpringThread.canWrite()) keepEarlierLock(lock);
        return refusal;
    }

    /** If a lock from before the transaction has no guard there, it must still be held at the commit. */
    private static void keepEarlierLock(NamedLock lock) {
        GrantState grant = lock.grant();
        if (!grant.isHeld()) return;
        JoinedLocks.current().keep(lock);
        if (!grant.hasOpenGuard) SpringThread.beforeCommit(grant::requireHeld);
    }
}
