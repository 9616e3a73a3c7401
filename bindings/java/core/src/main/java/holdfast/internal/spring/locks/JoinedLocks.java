// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.guards.ReloadAhead;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.jdbc.SqlErrors;
import holdfast.internal.jdbc.Wrappers;
import holdfast.internal.locks.GrantState;
import holdfast.internal.locks.NamedLock;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.sessions.SessionsReload;
import holdfast.internal.spring.thread.SpringConnections;
import holdfast.internal.spring.thread.SpringThread;
import holdfast.internal.transactions.Locks;
import java.sql.Connection;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The store's locks that one transaction of Spring has guarded, and those that it keeps until it ends. */
public final class JoinedLocks implements TransactionSynchronization {
    private final Set<GrantState> heldAtBegin = new HashSet<>();
    private final Set<GrantState> guarded = new HashSet<>();
    private final Set<LateGuard> late = new LinkedHashSet<>();
    /** They have no guard, so they must still be held at the commit. */
    private final Set<GrantState> unguarded = new HashSet<>();

    private final Deque<Runnable> releases = new ArrayDeque<>();
    /** Null unless a call of {@code Transactions} has begun the transaction. */
    private Locks owner;

    private Connection ownersConnection;

    private boolean isEnding;

    /** What the latest failed attempt to lock has thrown, or null. */
    RuntimeException lockFailure;

    /** Returns those of the thread's transaction, whose end must be observable. */
    public static JoinedLocks current() {
        for (TransactionSynchronization each : TransactionSynchronizationManager.getSynchronizations()) {
            if (each instanceof JoinedLocks found) return found;
        }
        JoinedLocks locks = new JoinedLocks();
        TransactionSynchronizationManager.registerSynchronization(locks);
        return locks;
    }

    public void ownBy(Locks locks, Connection connection) {
        owner = locks;
        ownersConnection = connection;
        locks.acquired().forEach(grant -> grant.endsWithTransaction = true);
        for (GrantState grant : locks.grants) {
            grant.guards.incrementAndGet();
            if (grant.hasOpenGuard) continue;
            if (locks.terms.isGuarded()) InnerTransaction.afterGuard(connection, grant.stamps());
            noteGuard(grant, locks.terms.isGuarded() ? List.of(connection) : List.of());
        }
    }

    /** Returns whether any of these grants is new to the transaction. */
    boolean beginUnder(List<GrantState> grants) {
        return heldAtBegin.addAll(grants);
    }

    /** Returns the grant of this name that the transaction's call has taken before it began, or null. */
    GrantState ownersGrant(String name) {
        if (owner == null) return null;
        return owner.grants.stream()
                .filter(grant -> grant.names.contains(name))
                .findFirst()
                .orElse(null);
    }

    /** Returns whether a retry of the transaction will take these names before it begins. */
    boolean noteJoin(Collection<String> names, Map<String, Object> request) {
        return owner != null && owner.terms.noteJoin(names, request);
    }

    /** Tells whether the transaction's call has taken this name in this store before it began. */
    public boolean ownerHas(StoreClient store, String name) {
        GrantState grant = ownersGrant(name);
        return grant != null && store.holds().grants().anyMatch(grant::equals);
    }

    /**
     * Lets a retry take these mutexes together with its own. A call without a lock in this store must not take them
     * first: it would wait for its transaction locks while their holder waits for the mutexes.
     */
    public void noteRefusedMutexes(StoreClient store, Collection<String> names, Map<String, Object> request) {
        if (owner != null && store.holds().grants().anyMatch(owner.grants::contains)) noteJoin(names, request);
    }

    public void noteRefusedLocks(Connection connection, Collection<String> names) {
        if (owner != null && Wrappers.isSame(ownersConnection, connection)) owner.terms.noteRefusedLocks(names);
    }

    void noteFailure(RuntimeException error) {
        if (owner != null) owner.noteFailure(error);
    }

    /** Tells whether this is the calling thread's transaction, and has not begun to end. */
    boolean isRunning() {
        return SpringThread.canObserveEnd() && current() == this && !isEnding;
    }

    boolean hasGuard() {
        return !guarded.isEmpty() || !late.isEmpty() || (!isEnding && owner != null && !owner.grants.isEmpty());
    }

    boolean guardsAny(List<String> names) {
        return Stream.concat(guarded.stream(), late.stream().map(guard -> guard.grant))
                .flatMap(grant -> grant.names.stream())
                .anyMatch(names::contains);
    }

    /** Sends this guard before the commit, unless it is dropped. */
    void guardLater(LateGuard guard) {
        late.add(guard);
        guard.grant.pendingGuard = guard;
    }

    void drop(LateGuard guard) {
        late.remove(guard);
        guard.grant.pendingGuard = null;
    }

    /** Returns whether that is new. */
    boolean requireHeldAtCommit(GrantState grant) {
        return unguarded.add(grant);
    }

    void keep(NamedLock lock) {
        Runnable release = lock.keep();
        if (release == null) return;
        GrantState grant = lock.grant();
        grant.endsWithTransaction = true;
        releases.push(() -> {
            try {
                release.run();
            } finally {
                grant.endsWithTransaction = false;
            }
        });
    }

    /** Guards the grant, even a second time, because a rollback to a savepoint may have undone the first guard. */
    void guard(GrantState grant, List<Connection> connections, Deadline deadline) {
        boolean isFirst = !guarded.contains(grant);
        if (isFirst && grant.hasOpenGuard) return; // a suspended transaction keeps the next holder waiting
        boolean reloads = isFirst && !connections.isEmpty() && grant.pendingGuard == null;
        Reload reload = reloads ? new SessionsReload(grant.refresh) : Reload.NONE;
        for (Connection each : connections) {
            new ReloadAhead(each, reload).aroundGuard(grant.stamps(), deadline, () -> grant.sendGuard(each, deadline));
        }
        reload.afterLock();
        if (owner == null) connections.forEach(each -> SpringConnections.checkBeforeCommit(each));
        noteGuard(grant, connections);
    }

    /** Does all that {@link #guard} does in the client, but sends no guard. */
    void joinUnguarded(GrantState grant, List<Connection> connections) {
        requireHeldAtCommit(grant);
        if (grant.hasOpenGuard) return;
        if (!connections.isEmpty() && grant.pendingGuard == null) {
            if (!heldAtBegin.contains(grant)) SpringUnguarded.requireNoSnapshot(grant);
            Sessions.refresh(grant.refresh);
        }
        connections.forEach(each -> SpringConnections.checkBeforeCommit(each));
        noteGuard(grant, List.of());
    }

    /** Forbids the commit after a failed guard, whose deadlock may have undone earlier writes. Returns the refusal. */
    public RuntimeException refuse(RuntimeException failure) {
        RuntimeException refusal = failure instanceof HoldfastException.Busy
                ? HoldfastException.of("HF_RETRY", failure.getMessage() + SqlErrors.REPEAT, failure)
                : failure;
        SpringThread.forbidCommit(refusal);
        noteFailure(refusal);
        return refusal;
    }

    private void noteGuard(GrantState grant, List<Connection> connections) {
        guarded.add(grant);
        grant.hasOpenGuard = true;
        grant.guardedConnections = connections;
    }

    @Override
    public void beforeCommit(boolean readOnly) {
        unguarded.forEach(SpringUnguarded::requireHeld);
        try {
            if (!late.isEmpty()) SpringThread.keepingRoutes(() -> late.forEach(LateGuard::send));
        } catch (RuntimeException e) {
            throw refuse(e);
        }
    }

    @Override
    public void beforeCompletion() {
        forgetGuards();
    }

    @Override
    public void afterCompletion(int status) {
        forgetGuards();
        while (!releases.isEmpty()) {
            try {
                releases.pop().run();
            } catch (HoldfastException.Lost e) {
                // The guard has kept the holders apart.
            }
        }
    }

    private void forgetGuards() {
        isEnding = true;
        for (GrantState grant : guarded) {
            grant.hasOpenGuard = false;
            grant.guardedConnections = List.of();
        }
        guarded.clear();
        List.copyOf(late).forEach(this::drop);
    }
}
