// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import static java.util.concurrent.CompletableFuture.completedFuture;

import holdfast.HoldfastException;
import holdfast.internal.agent.Agent;
import holdfast.internal.agent.Lease;
import holdfast.internal.agent.Reply;
import holdfast.internal.base.Daemons;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Moment;
import holdfast.internal.counts.Tally;
import holdfast.internal.guards.Guard;
import holdfast.internal.guards.ReloadAhead;
import holdfast.internal.guards.TakeOver;
import holdfast.internal.jdbc.Database;
import holdfast.internal.jdbc.Framework;
import holdfast.internal.jdbc.Reload;
import holdfast.internal.jdbc.WriteWatch;
import holdfast.internal.values.Options;
import holdfast.internal.values.Refresh;
import java.sql.Connection;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/** The inside of a {@code Grant}, whose comments describe the methods of the same names. */
public final class GrantState implements AutoCloseable {
    /** How long the mark of finished work waits for a store that has failed to take it. */
    private static final long MARK_PATIENCE = 30_000;

    private static final Reply CLOSED_BEFORE = Reply.failure("HF_NOT_OWNER", "the grant was closed before");
    private static final Reply LOST_BEFORE = Reply.failure("HF_LOST", "the lock was lost before its release");

    public final Lease lease;
    public final List<String> names;
    public final Reply reply;
    public final Refresh refresh;
    public final Moment granted = Moment.now();
    /** Whether a framework's open transaction has guarded it. A second guard would wait for that transaction. */
    public volatile boolean hasOpenGuard;
    /** The connections of that transaction. */
    public volatile List<Connection> guardedConnections = List.of();
    /** Whether a framework's transaction keeps it, also during the callbacks after its commit. */
    public volatile boolean endsWithTransaction;
    /** Null unless a framework's open transaction has taken it, and has put off its guard. */
    public volatile PendingGuard pendingGuard;
    /** Whether it is known that nothing was written under it without a guard. */
    public volatile boolean hasNoPlainWrites;

    /** How often it was guarded. */
    public final AtomicInteger guards = new AtomicInteger();

    /** Whether a guard has found it stale. */
    public volatile boolean wasRefused;
    /** Null unless it was locked in a framework's transaction that has completed. */
    public volatile WriteWatch lateWrites;

    /** The {@code Grant} that the application has got, or null. */
    public Object face;

    public volatile Runnable beforeUnguardedClose = () -> {};

    private final Agent agent;
    private final AtomicBoolean isClosed = new AtomicBoolean();
    private volatile boolean isGuarded;
    private volatile boolean isDowngraded;
    private volatile Runnable onEnd = () -> {};

    GrantState(Agent agent, Lease lease, List<String> names, Reply reply, Refresh refresh) {
        this.agent = agent;
        this.lease = lease;
        this.names = names;
        this.reply = reply;
        this.refresh = refresh;
    }

    public static Refresh refreshOf(List<GrantState> grants) {
        return grants.stream().map(grant -> grant.refresh).reduce(Refresh::and).orElse(Refresh.DEFAULT);
    }

    public boolean isLockOnly() {
        return refresh.isLockOnly();
    }

    /** Returns a future that completes when one of the grants is lost. */
    public static CompletableFuture<Void> lossOf(List<GrantState> grants) {
        CompletableFuture<Void> lost = new CompletableFuture<>();
        for (GrantState grant : grants) grant.lost().thenAccept(lost::complete);
        return lost;
    }

    public boolean isHeld() {
        return lease.isHeld();
    }

    /** Like {@link #isHeld}, for an answer that the application gets. */
    public boolean showHeld() {
        if (isHeld()) return true;
        lease.makeLossFinal();
        return false;
    }

    public CompletableFuture<Void> lost() {
        lease.makeLossFinal();
        return lease.lost.thenRunAsync(() -> {}, task -> Daemons.start("holdfast-lost", task));
    }

    public List<String> stamps() {
        return isDowngraded ? List.of() : List.copyOf(reply.list("stamps"));
    }

    public String period() {
        return reply.text("period");
    }

    public void extend(Duration time) {
        long millis = Options.millis(time);
        if (millis <= 0) throw HoldfastException.of("HF_EINVALID", "a lease must last at least 100 ms, not " + time);
        requireHeld();
        agent.extend(lease, millis).join().requireOk("");
        requireHeld();
    }

    public void downgrade() {
        requireHeld();
        Reply outcome = agent.call(Map.of("op", "downgrade", "of", lease.id)).join();
        if (outcome.is("HF_EINVALID")) outcome.requireOk("");
        isDowngraded = true;
        if (outcome.is("HF_LOST")) lease.end(true);
        requireHeld();
    }

    public void requireHeld() {
        if (!showHeld()) throw HoldfastException.of("HF_LOST", String.join(", ", names) + " is no longer held");
    }

    public void guard(Connection connection) {
        Reload reload = Framework.CURRENT.reload(refresh);
        Deadline deadline = Deadline.in(Database.WAIT);
        new ReloadAhead(connection, reload).aroundGuard(stamps(), deadline, () -> guardDatabase(connection));
        reload.afterLock();
    }

    public void guardDatabase(Connection connection) {
        isGuarded = false;
        sendGuard(connection);
        isGuarded = true;
    }

    public void sendGuard(Connection connection) {
        sendGuard(connection, Deadline.in(Database.WAIT));
    }

    public void sendGuard(Connection connection, Deadline deadline) {
        beforeGuard(connection);
        sendGuard(connection, deadline, Guard.Check.NONE);
    }

    /** Call it before each guard other than the pending one. */
    public void beforeGuard(Connection connection) {
        PendingGuard pending = pendingGuard;
        if (pending != null) pending.beforeOtherGuard(connection);
    }

    public void sendGuard(Connection connection, Deadline deadline, Guard.Check check) {
        requireStamps();
        try {
            Guard.send(connection, stamps(), deadline, new TakeOver(tally(), names), check);
        } catch (HoldfastException.Stale e) {
            wasRefused = true;
            throw e;
        }
        guards.incrementAndGet();
    }

    /**
     * Guards a transaction whose snapshot hides an inner one's guard of this grant. Any holder since then has made the
     * stamp stale. PostgreSQL cannot write such a row, so the lock must still be held there.
     */
    public void guardAfterInnerGuard(Connection connection) {
        if (!new Database(connection).isMysql) requireHeld();
        else sendGuard(connection, Deadline.in(Database.WAIT), new Guard.Check(() -> {}, true));
    }

    public Tally tally() {
        return agent.tally;
    }

    public void requireStamps() {
        if (stamps().isEmpty()) {
            throw HoldfastException.of("HF_EUNSUPPORTED", "only an exclusive grant with a fence can be guarded");
        }
    }

    @Override
    public void close() {
        reportLoss(beginClose().join());
    }

    public CompletableFuture<Void> closeAsync() {
        return beginClose().thenAcceptAsync(this::reportLoss, agent.callbacks);
    }

    private CompletableFuture<Reply> beginClose() {
        if (!isGuarded && !isClosed.get()) beforeUnguardedClose.run();
        return endAsync(null);
    }

    private void reportLoss(Reply outcome) {
        if (outcome.is("HF_LOST") && !isGuarded) outcome.requireOk("");
    }

    /** Releases a grant that the application has never got. */
    void discard() {
        hasNoPlainWrites = true;
        endAsync(null);
    }

    Reply makeFirm() {
        return agent.keep(lease);
    }

    /** Makes the client renew a fixed lease, or stop doing so. */
    void setRenewal(boolean isNeeded) {
        lease.needsRenewal = isNeeded;
        if (isNeeded) agent.renewIfDue(lease);
    }

    void onEnd(Runnable action) {
        onEnd = action;
    }

    /** Frees the name of a lost grant that may never be closed. A later close still reports the loss. */
    CompletableFuture<Reply> abandon() {
        lease.makeLossFinal();
        onEnd.run();
        return agent.release(lease);
    }

    /** Releases the grant, and marks its work done if the result, in hexadecimal, is not null. */
    public Reply end(String result) {
        return endAsync(result).join();
    }

    /** Like {@link #end}, but does not wait for the store. */
    public CompletableFuture<Reply> endAsync(String result) {
        return release(result == null ? Map.of() : Map.of("result", result));
    }

    /** Marks the work done, and waits out a short outage of the store, after which the work would run again. */
    Reply complete(String result) {
        return release(Map.of("result", result, "wait", MARK_PATIENCE)).join();
    }

    /** Work that knows of a loss may have been cut short, so it is never marked done. */
    private CompletableFuture<Reply> release(Map<String, Object> members) {
        if (isClosed.getAndSet(true)) return completedFuture(CLOSED_BEFORE);
        onEnd.run();
        if (!endsWithTransaction && !hasNoPlainWrites && reply.has("stamps")) PlainReleases.add(names);
        if (isHeld() || lease.releaseInMargin()) return agent.release(lease, members);
        agent.release(lease);
        return completedFuture(LOST_BEFORE);
    }
}
