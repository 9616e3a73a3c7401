// SPDX-License-Identifier: MIT
package holdfast.internal.spring.locks;

import holdfast.HoldfastException;
import holdfast.internal.base.Deadline;
import holdfast.internal.guards.Guard;
import holdfast.internal.guards.InnerGuards;
import holdfast.internal.guards.ReloadAhead;
import holdfast.internal.guards.RowWatch;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.jdbc.Shards;
import holdfast.internal.jdbc.WriteWatch;
import holdfast.internal.locks.GrantState;
import holdfast.internal.locks.PendingGuard;
import holdfast.internal.spring.sessions.Sessions;
import holdfast.internal.spring.sessions.SessionsReload;
import holdfast.internal.spring.thread.SpringThread;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * The guard of a {@code ThreadLock} that was taken inside a transaction. It is needed only if the transaction writes
 * under the lock. It then comes before the commit, because at the unlock it could still open MySQL's snapshot.
 */
final class LateGuard implements PendingGuard {
    final JoinedLocks transaction;
    final GrantState grant;
    /** What the call has asked for, so that a retry can take the lock first. */
    final Map<String, Object> options;

    private final List<Connection> connections;
    private final InnerGuards innerGuards = TransactionPhase.innerGuards();
    /** It is empty if the guards are off. */
    private final Map<Connection, RowWatch> rows = new LinkedHashMap<>();

    private final List<ReloadAhead> reloads = new ArrayList<>();
    private List<Long> writesAtLock;
    private BooleanSupplier hasNewUnsentWrites;
    /** Why the transaction must not write under this lock, or null. */
    private HoldfastException refusal;

    LateGuard(GrantState grant, List<Connection> connections, Map<String, Object> options) {
        transaction = JoinedLocks.current();
        this.grant = grant;
        this.connections = connections;
        this.options = options;
    }

    /** Tells whether the writes on these connections can be counted, and belong to the thread's transaction. */
    static boolean isPossible(List<Connection> connections) {
        return TransactionPhase.isWorking()
                && !connections.isEmpty()
                && SpringThread.ask(() -> connections.stream().allMatch(Database::canHaveGuards))
                && connections.stream().noneMatch(each -> Shards.wraps(each) || TransactionPhase.isSuspended(each));
    }

    /** Call it right after the grant. A refusal of the given check takes effect only if the transaction writes. */
    void begin(boolean hasGuards, Runnable requireNoRival) {
        try {
            requireNoRival.run();
            if (hasGuards) watchRows();
            else SpringUnguarded.requireNoSnapshot(grant);
        } catch (HoldfastException e) {
            refusal = e;
        }
        Reload reload = new SessionsReload(grant.refresh);
        rows.keySet().forEach(each -> reloads.add(new ReloadAhead(each, reload)));
        reloads.forEach(each -> each.beforeLateGuard(grant.stamps()));
        reload.afterLock();
        writesAtLock = countWrites();
        hasNewUnsentWrites = Sessions.watchUnsentWrites();
    }

    private void watchRows() {
        grant.requireStamps();
        String stamp = grant.stamps().getFirst();
        connections.forEach(each -> rows.put(each, new RowWatch(each, stamp)));
    }

    private List<Long> countWrites() {
        return connections.stream().map(WriteWatch::count).toList();
    }

    @Override
    public boolean dropUnlessWritten() {
        if (mayHaveWritten()) return true;
        transaction.drop(this);
        grant.hasNoPlainWrites = !grant.isLockOnly();
        return false;
    }

    /** In doubt it has, as while the transaction is suspended. */
    private boolean mayHaveWritten() {
        if (!transaction.isRunning() || writesAtLock.contains(WriteWatch.UNKNOWN)) return true;
        try {
            return !SpringThread.ask(this::countWrites).equals(writesAtLock) || hasNewUnsentWrites.getAsBoolean();
        } catch (RuntimeException e) {
            return true; // the flush will report it
        }
    }

    @Override
    public void beforeOtherGuard(Connection connection) {
        rows.values().forEach(row -> row.beforeOtherGuard(connection));
        reloads.clear(); // they would take that guard for another holder
    }

    void send() {
        try {
            if (refusal != null) throw refusal;
            if (rows.isEmpty()) checkWithoutGuard();
            reloads.forEach(each -> each.requireNoHolder(grant.stamps()));
            rows.forEach(this::send);
        } catch (HoldfastException e) {
            if (e.getMessage().endsWith(SpringLocks.OR_LOCK_ONLY)) throw e;
            String text = "the transaction has written under the lock " + grant.names.getFirst();
            throw HoldfastException.of(e.code(), e.getMessage() + "; " + text + SpringLocks.OR_LOCK_ONLY, e);
        }
    }

    private void checkWithoutGuard() {
        SpringUnguarded.requireHeld(grant);
        connections.stream()
                .map(Database::new)
                .filter(each -> !each.isMysql)
                .forEach(each -> each.requireNoFailure(false));
    }

    private void send(Connection connection, RowWatch row) {
        Consumer<Guard.Check> guard = check -> grant.sendGuard(connection, Deadline.in(Database.WAIT), check);
        if (!row.guard(innerGuards, guard)) grant.guardAfterInnerGuard(connection);
    }
}
