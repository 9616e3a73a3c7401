// SPDX-License-Identifier: MIT
package holdfast;

import java.lang.StackWalker.StackFrame;
import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Ties a thread's locks to the transactions that Spring begins and commits. It is meant for the Spring Boot starter. An
 * application uses the starter's annotations, {@link SpringTransactions} or {@link SpringGuards}.
 */
public final class SpringLocks {
    private static final String REMEDY = "; set holdfast.strict=true, or put @Locked on the @Transactional method";

    private final Store store;
    private final boolean isStrict;
    private final Set<String> warnings = ConcurrentHashMap.newKeySet();

    private SpringLocks(Store store, boolean isStrict) {
        this.store = store;
        this.isStrict = isStrict;
    }

    /**
     * Makes each exclusive {@link ThreadLock} of a store notice the transaction around it.
     *
     * @param store the store of the locks
     * @param isStrict whether such a lock guards the transaction and lasts until it ends. Otherwise each place that
     *     unlocks before the commit gets one warning
     * @return an object that all threads may share
     */
    public static SpringLocks install(Store store, boolean isStrict) {
        SpringLocks locks = new SpringLocks(store, isStrict);
        store.springLocks = locks;
        return locks;
    }

    /**
     * Guards a transaction that has just begun under these grants, or without strict mode warns if it commits without a
     * guard. Spring cannot take an exception at this point, so a refusal comes with the commit.
     *
     * @param grants the locks of the caller
     * @param place the method that holds them, for the warning
     */
    public void afterBegin(List<Grant> grants, String place) {
        if (!SpringThread.canObserveEnd() || grants.stream().allMatch(grant -> grant.hasOpenGuard)) return;
        if (!TransactionLocks.current().beginUnder(grants)) return;
        try {
            if (isStrict && SpringThread.canWrite()) guard(grants);
            else if (isStrict) Sessions.refresh();
            else if (SpringThread.canWrite()) SpringThread.beforeCommit(() -> warnUnlessGuarded(place));
        } catch (RuntimeException e) {
            SpringThread.forbidCommit(e);
        }
    }

    /** Like {@link #afterBegin(List, String)}, for the locks of an earlier transaction, as in its afterCommit(). */
    public void afterBegin() {
        Holds holds = store.holds();
        if (SpringThread.canWrite())
            holds.grants().filter(grant -> grant.hasOldSnapshot).forEach(OldSnapshot::forbidCommit);
        List<Grant> grants = holds.grants()
                .filter(grant -> grant.endsWithTransaction && !grant.hasOpenGuard)
                .toList();
        if (!grants.isEmpty()) afterBegin(grants, "the caller of " + caller());
    }

    private void warnUnlessGuarded(String place) {
        if (SpringThread.isGuarded()
                || canJoin()
                || SpringThread.current().connections().isEmpty()) return;
        warn(place + " holds its lock around a transaction without a guard, which can lose updates" + REMEDY);
    }

    /**
     * Guards the thread's open transaction. After a refusal, that transaction cannot commit.
     *
     * @param grants exclusive grants that the caller holds until the transaction has ended
     */
    public void guard(List<Grant> grants) {
        SpringThread.keepingRoutes(() -> guardConnections(grants));
    }

    private void guardConnections(List<Grant> grants) {
        List<Connection> connections = SpringThread.current().connections().stream()
                .filter(this::needsGuard)
                .toList();
        for (Grant grant : grants) TransactionLocks.current().guard(grant, connections);
    }

    /** A test in memory has no guards. In afterCommit(), a connection may be back in autocommit. */
    private boolean needsGuard(Connection connection) {
        if (Database.call(connection::getAutoCommit)) return false;
        return !store.url().startsWith("memory:")
                || !Database.call(() -> connection.getMetaData().getURL()).startsWith("jdbc:h2:mem:");
    }

    /** {@return whether the thread's transaction is guarded by a lock, and has not begun to end} */
    public boolean canJoin() {
        return SpringThread.canObserveEnd() && TransactionLocks.current().hasGuard();
    }

    /**
     * Locks and guards further names until the transaction has ended. Call it only if {@link #canJoin} is true. If a
     * retry can wait for them before its transaction begins, this call tries only once: waiters that occupy all
     * connections would block a holder that needs one.
     *
     * @param names the mutexes to take, in this order
     * @param options those of {@link Store#lock}. By default, the call waits at most 10 s for all names
     * @return the grants, which the caller must not close
     * @throws HoldfastException.Retry if a name stays busy, or if the transaction has conflicted with another
     */
    public List<Grant> join(List<String> names, Option... options) {
        Map<String, Object> request = Option.collect(options);
        long wait = (Long) request.computeIfAbsent("wait", name -> Database.WAIT);
        if (wait > 0 && TransactionLocks.current().noteJoin(names, request)) request.put("wait", 0L);
        try {
            return joinAll(names, request);
        } catch (HoldfastException.Busy e) {
            String advice = "; that holder may be waiting for this transaction, so give the outer call retries";
            HoldfastException retry = HoldfastException.of("HF_RETRY", e.getMessage() + advice, e);
            if (wait > 0) TransactionLocks.current().noteFailure(retry);
            throw retry;
        }
    }

    /**
     * Like {@link #join}, for a transaction that can go on without these names.
     *
     * @param names the mutexes to take, in this order
     * @param options those of {@link #join}
     * @return the grants, which the caller must not close
     * @throws HoldfastException.Busy if the wait ends first
     */
    public List<Grant> joinUnlessBusy(List<String> names, Option... options) {
        return joinAll(names, Option.collect(options));
    }

    private List<Grant> joinAll(List<String> names, Map<String, Object> request) {
        Deadline deadline = Deadline.in((Long) request.getOrDefault("wait", Database.WAIT));
        List<Grant> grants = new ArrayList<>();
        for (String name : names) {
            request.put("wait", Math.max(deadline.left(), 0));
            Grant owned = TransactionLocks.current().ownersGrant(name);
            grants.add(owned != null ? owned : joinOne(store.asLock(name), request));
        }
        return grants;
    }

    private Grant joinOne(ThreadLock lock, Map<String, Object> request) {
        try {
            lockAndGuard(lock, request);
        } catch (InterruptedException e) {
            throw HoldfastException.interrupted("the wait for " + lock.getName(), e);
        }
        Grant grant = lock.grant();
        lock.unlock();
        return grant;
    }

    /** Two transactions that keep their locks can wait for each other, so a second lock's wait needs a limit. */
    void lock(ThreadLock lock, Map<String, Object> options) throws InterruptedException {
        Map<String, Object> request = new HashMap<>(options);
        if (store.holds().hasKept()) request.putIfAbsent("wait", Database.WAIT);
        if (isStrict && SpringThread.canWrite()) lockAndGuard(lock, request);
        else lockWithoutGuard(lock, request);
    }

    private void lockWithoutGuard(ThreadLock lock, Map<String, Object> request) throws InterruptedException {
        lock.take(request);
        try {
            if (!SpringThread.canWrite() && lock.isLastLevel()) forgetEarlierReads(lock.grant());
        } catch (RuntimeException e) {
            lock.unlock();
            throw e;
        }
    }

    /** Spring also keeps a session for a web request, a read-only transaction, SUPPORTS and NOT_SUPPORTED. */
    private void forgetEarlierReads(Grant grant) {
        if (isStrict) {
            OldSnapshot.watch(grant);
            Sessions.refresh();
        } else if (TransactionSynchronizationManager.isSynchronizationActive() && Sessions.mayHaveRead()) {
            warn(caller() + " locks in a session that can answer with values from before the lock" + REMEDY);
        }
    }

    /** Runs before the application gets an exclusive grant. */
    void afterGrant(Grant grant) {
        if (!SpringThread.canWrite()) forgetEarlierReads(grant);
        else if (TransactionLocks.current().isRunning() && !isCalledByShedLock()) watchClose(grant);
    }

    private void watchClose(Grant grant) {
        TransactionLocks transaction = TransactionLocks.current();
        EarlyClose close = isStrict ? new EarlyClose() : null;
        grant.beforeUnguardedClose = () -> {
            if (!transaction.isRunning()) return;
            if (isStrict) close.forbidCommitIfWritten(caller());
            else warnAtCommit(caller() + EarlyClose.PROBLEM);
        };
    }

    /** ShedLock's advice may lie inside that of a job's transaction, and its lock only decides who runs the job. */
    private static boolean isCalledByShedLock() {
        return StackWalker.getInstance()
                .walk(frames -> frames.anyMatch(frame -> frame.getClassName().startsWith("holdfast.shedlock.")));
    }

    private void lockAndGuard(ThreadLock lock, Map<String, Object> request) throws InterruptedException {
        lock.take(request);
        TransactionLocks.current().keep(lock);
        try {
            guard(List.of(lock.grant()));
        } catch (RuntimeException e) {
            lock.unlock();
            throw e;
        }
    }

    /** The warning waits for the commit, because nothing else tells this unlock from a correct one in afterCommit(). */
    void beforeRelease(ThreadLock lock) {
        if (!SpringThread.canWrite()) return;
        if (isStrict) {
            keepEarlierLock(lock);
        } else {
            warnAtCommit(caller() + " unlocks before its transaction commits, which can lose updates" + REMEDY);
        }
    }

    /** The transaction's name tells apart the places that share a helper. */
    private void warnAtCommit(String problem) {
        String name = TransactionSynchronizationManager.getCurrentTransactionName();
        String text = name == null ? problem : "In " + name + ", " + problem;
        TransactionSynchronizationManager.registerSynchronization(new Warning(this, text));
    }

    /** Spring keeps its callbacks in a set, so a loop of unlocks adds only one. */
    private record Warning(SpringLocks locks, String text) implements TransactionSynchronization {
        @Override
        public void beforeCommit(boolean readOnly) {
            locks.warn(text);
        }
    }

    /** A lock from before the transaction has no guard, so only a lock that is still held lets it commit. */
    private static void keepEarlierLock(ThreadLock lock) {
        Grant grant = lock.grant();
        if (!grant.isHeld()) return;
        TransactionLocks.current().keep(lock);
        SpringThread.beforeCommit(grant::requireHeld);
    }

    private static String caller() {
        return StackWalker.getInstance()
                .walk(frames -> frames.filter(SpringLocks::isOfApplication).findFirst())
                .map(StackFrame::toString)
                .orElse("a thread");
    }

    private static boolean isOfApplication(StackFrame frame) {
        return Stream.of("holdfast.", "org.springframework.", "java.").noneMatch(frame.getClassName()::startsWith);
    }

    private void warn(String text) {
        if (warnings.add(text)) System.getLogger("holdfast").log(Level.WARNING, text);
    }
}
