// SPDX-License-Identifier: MIT
package holdfast.internal.transactions;

import holdfast.HoldfastException;
import holdfast.internal.agent.Reply;
import holdfast.internal.guards.TakeOver;
import holdfast.internal.jdbc.Database;
import holdfast.internal.locks.CountedAcquire;
import holdfast.internal.locks.GrantState;
import holdfast.internal.locks.Mode;
import holdfast.internal.locks.NamedLock;
import holdfast.internal.locks.PoolWaits;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.values.Cancellation;
import holdfast.internal.values.Mark;
import holdfast.internal.values.Refresh;
import holdfast.internal.values.Results;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import javax.sql.DataSource;

/** The grants of one attempt of {@code Transactions}: that of a periodic job, that of its names, both, or none. */
public final class Locks implements AutoCloseable {
    public final Terms terms;
    /** These also include the grants of {@code Store.asLock} and of a suspended transaction, which stay held. */
    public final List<GrantState> grants = new ArrayList<>();

    /** The connections on which suspended transactions have guarded the thread's own grants. */
    private final Map<GrantState, List<Connection>> suspendedGuards = new HashMap<>();

    private RuntimeException pendingRetry;
    private GrantState job;
    private GrantState ofNames;
    private CompletableFuture<Reply> releaseOfNames;
    private Mark mark;
    private boolean needsConfirmation;
    private String hexResult;
    private volatile boolean hasShownLoss;

    Locks(Terms terms) {
        this.terms = terms;
        mark = terms.mark;
    }

    /** Acquires the grants. Returns the stored result if the store knows the period as done, or else null. */
    byte[] acquire(StoreClient store) {
        try {
            byte[] done = terms.isPeriodic() ? acquireJob(store) : null;
            if (done == null) acquireNames(store);
            return done;
        } catch (InterruptedException e) {
            throw Cancellation.of("the wait for the lock", e);
        }
    }

    private byte[] acquireJob(StoreClient store) throws InterruptedException {
        GrantState grant = store.acquire("once", List.of(terms.mark.key()), terms.ofJob());
        boolean hasMark = grant.reply.text("key") != null; // a period that is done and over has none
        if (hasMark) mark = terms.mark.inPeriod(grant.reply.text("key"), grant.reply.number("keep"));
        if (grant.reply.is("HF_DONE")) {
            needsConfirmation = hasMark;
            return HexFormat.of().parseHex(grant.reply.text("result"));
        }
        job = grant;
        store.holds().bind(grant);
        add(grant);
        terms.stayIn(grant.period());
        return null;
    }

    /** A job's grant is the lock of its name already. */
    private void acquireNames(StoreClient store) throws InterruptedException {
        List<String> names = terms.namesToTake();
        Map<String, Object> request = terms.ofMutex();
        if (job != null) names.removeIf(terms.mark.key()::equals);
        boolean hasBorrowed = names.removeIf(name -> borrow(store, name));
        if (!names.isEmpty()) take(store, names, request);
        else if (hasBorrowed) CountedAcquire.countReentry(store);
    }

    /** Runs a step that waits for a connection. Returns true if it had to release the names, and has them again. */
    boolean whileConnecting(StoreClient store, DataSource source, Runnable connect) {
        PoolWaits.Connecting wait = store.poolWaits.beforeConnect(ofNames, source);
        boolean isKept;
        try {
            connect.run();
        } finally {
            isKept = wait.end();
        }
        if (!isKept) takeAgain(store);
        return !isKept;
    }

    boolean mayGiveWay() {
        return ofNames != null && terms.mayGiveWay();
    }

    /** The call had its lock in time, so it gets a moment for that even if its limit has passed. */
    private void takeAgain(StoreClient store) {
        Map<String, Object> request = terms.ofMutex();
        request.computeIfPresent("wait", (name, wait) -> Math.max((Long) wait, TakeOver.PATIENCE));
        grants.remove(ofNames);
        try {
            take(store, ofNames.names, request);
        } catch (InterruptedException e) {
            throw Cancellation.of("the wait for the lock", e);
        }
    }

    private void take(StoreClient store, List<String> names, Map<String, Object> request) throws InterruptedException {
        ofNames = store.acquire("mutex", names, request);
        store.holds().bind(ofNames);
        add(ofNames);
    }

    private boolean borrow(StoreClient store, String name) {
        NamedLock lock = new NamedLock(store, name, Mode.MUTEX);
        GrantState grant = lock.holdCount() > 0 ? lock.grant() : store.holds().ofTransaction(name);
        if (grant == null) return false;
        if (!grants.contains(grant)) add(grant);
        suspendedGuards.put(grant, grant.guardedConnections);
        return true;
    }

    /** Returns the grants that are not borrowed from the thread. */
    public Stream<GrantState> acquired() {
        return Stream.of(job, ofNames).filter(Objects::nonNull);
    }

    private void add(GrantState grant) {
        grants.add(grant);
        if (terms.isGuarded()) grant.requireStamps();
    }

    /** Returns what the call, and the thread's own locks that it shares, have asked for. */
    public Refresh refresh() {
        return grants.stream().map(grant -> grant.refresh).reduce(terms.refresh(), Refresh::and);
    }

    /** Returns the stamps to guard. A second guard in one database would wait for this thread's own transaction. */
    List<String> stampsFor(Connection connection) {
        List<GrantState> unguarded = grants.stream()
                .filter(grant -> !hasSuspendedGuard(grant, connection))
                .toList();
        unguarded.forEach(grant -> grant.beforeGuard(connection));
        return unguarded.stream()
                .flatMap(grant -> grant.stamps().stream())
                .sorted()
                .toList();
    }

    private boolean hasSuspendedGuard(GrantState grant, Connection connection) {
        return suspendedGuards.getOrDefault(grant, List.of()).stream()
                .anyMatch(other -> databaseOf(other).equals(databaseOf(connection)));
    }

    private static String databaseOf(Connection connection) {
        return Database.call(() -> connection.getMetaData().getURL() + " " + connection.getCatalog());
    }

    /** Notes the failure of an inner lock. If a retry can mend it, that happens even if the work catches the error. */
    public void noteFailure(RuntimeException error) {
        boolean canMend = error instanceof HoldfastException.Retry || error instanceof HoldfastException.Stale;
        if (canMend && terms.mayRetry) pendingRetry = error;
    }

    public void requireNoPendingRetry() {
        if (pendingRetry != null) throw pendingRetry;
    }

    /** Returns the mark for the database, which for a periodic job is that of its period. It may be null. */
    Mark mark() {
        return mark;
    }

    /** Tells whether the store has the period as done, and it is not over, so the database must have its mark. */
    boolean needsConfirmation() {
        return needsConfirmation;
    }

    public String period() {
        return job == null ? null : job.period();
    }

    public CompletableFuture<Void> lost() {
        return GrantState.lossOf(grants).thenRun(() -> hasShownLoss = true);
    }

    /** Tells whether a future of {@link #lost} has completed, so that the work may have stopped at it. */
    boolean hasShownLoss() {
        return hasShownLoss;
    }

    /** Notes the committed result, with which a periodic job is released. */
    void complete(byte[] stored) {
        if (job != null) hexResult = HexFormat.of().formatHex(Results.forStore(stored));
    }

    /** Sends the release of the names, without waiting for it. */
    void beginRelease() {
        if (ofNames != null && releaseOfNames == null) releaseOfNames = ofNames.endAsync(null);
    }

    /** A failed release is no failure of the call: the lease frees the name, and the database has the mark. */
    @Override
    public void close() {
        beginRelease();
        if (releaseOfNames != null) releaseOfNames.join();
        if (job != null) job.end(hexResult);
    }
}
