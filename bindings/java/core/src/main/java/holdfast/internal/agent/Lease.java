// SPDX-License-Identifier: MIT
package holdfast.internal.agent;

import holdfast.internal.base.Daemons;
import holdfast.internal.base.Deadline;
import holdfast.internal.base.Interrupts;
import holdfast.internal.base.Moment;
import holdfast.internal.counts.GrantWatch;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;

/**
 * The agent's promise to hold one grant until a deadline. Pings and extensions move that deadline. The application's
 * threads share a lease with the client's own, so it has no lock.
 */
public final class Lease {
    /** The least time that the agent gets to confirm a firm lease after a pause of this JVM. */
    private static final long LEAST_CONFIRMATION_TIME = 1000;

    /** The promise has run out during a pause, but the agent may have kept the lock. The next ping tells. */
    private record Doubt(Deadline deadline, CompletableFuture<Void> settled) {}

    private enum Phase {
        OPEN,
        RELEASED,
        LOST
    }

    /** What must change in one step. The doubt may be null. */
    private record State(Phase phase, Deadline promise, Doubt doubt) {
        State endedAs(Phase end) {
            return phase == Phase.OPEN ? new State(end, promise, null) : this;
        }
    }

    public final CompletableFuture<Void> lost = new CompletableFuture<>();
    public final CompletableFuture<Reply> reply = new CompletableFuture<>();
    public volatile long id;

    /** The thread whose end releases the grant, or null. */
    public volatile Thread owner;

    /** Whether the client must extend this fixed lease, because a re-entry has asked for a lock that is renewed. */
    public volatile boolean needsRenewal;

    private final AtomicReference<State> state = new AtomicReference<>(new State(Phase.OPEN, Deadline.in(0), null));

    /** The end of a fixed lease or of maxHold, or null. Only the promise is a guarantee. */
    private volatile Deadline limit;

    /** How long before the deadline a loss is signalled, because timers are late. */
    private volatile long margin;

    private volatile Moment lastCheck = Moment.now();
    private volatile boolean isFirm;

    /** Null until the application gets the grant. */
    private volatile GrantWatch watch;

    private volatile boolean isMuted;
    private volatile boolean logsExpiry;

    /** Until this is set, a loss that was signalled a margin ahead of the promise's end counts for nothing. */
    private volatile boolean isLossFinal;

    public void watchBy(GrantWatch added) {
        watch = added;
        if (state.get().phase() == Phase.LOST) reportLoss();
    }

    /** Call it when the application has seen the loss, or has got its signal, since its work may stop at that. */
    public void makeLossFinal() {
        isLossFinal = true;
        if (state.get().phase() == Phase.LOST) reportLoss();
    }

    /** Ends the lease as released if it has only its margin left, and the application does not know that. */
    public boolean releaseInMargin() {
        UnaryOperator<State> release = old -> isInMargin(old) ? new State(Phase.RELEASED, old.promise(), null) : old;
        return state.get().phase() == Phase.LOST && state.updateAndGet(release).phase() == Phase.RELEASED;
    }

    private boolean isInMargin(State checked) {
        return checked.phase() == Phase.LOST
                && !isLossFinal
                && checked.promise().left() > 0;
    }

    /** Makes the end of a fixed lease a loss for the log too, since the program is expected to unlock before. */
    public void logExpiry() {
        logsExpiry = true;
    }

    /** Keeps a later loss out of the log. */
    public void muteLoss() {
        isMuted = true;
    }

    void reportLoss() {
        isLossFinal = true;
        if (watch == null) return;
        if (!needsRenewal && endsWithin(2 * margin)) watch.expire(isMuted || !logsExpiry);
        else watch.lose(isMuted);
    }

    /** A grant that ends because the program closes its store is neither logged nor counted as lost. */
    void reportClose() {
        muteLoss();
        if (watch != null) watch.tenure.giveUp();
    }

    void reportRelease() {
        if (watch != null) watch.tenure.release();
    }

    /** Takes the times of a grant or an extension. They count from the request, since a reply may be delayed. */
    void update(Moment asked, Reply reply) {
        margin = reply.number("margin");
        if (reply.has("until")) limit = new Deadline(asked, reply.number("until"));
        extend(asked, reply.number("valid"));
    }

    /** Replies may overtake each other, and each is a promise, so the latest deadline counts. */
    void extend(Moment asked, long valid) {
        Deadline offered = new Deadline(asked, valid);
        change(old -> {
            Deadline promise = offered.left() > old.promise().left() ? offered : old.promise();
            return new State(old.phase(), promise, promise.left() > margin ? null : old.doubt());
        });
    }

    /** Notes that the agent keeps the grant until its lease ends, even without pings. */
    void makeFirm() {
        isFirm = true;
    }

    public boolean isFirm() {
        return isFirm;
    }

    long promiseLeft() {
        return state.get().promise().left();
    }

    boolean isHalfOver() {
        return promiseLeft() <= 5 * margin;
    }

    /** Tells whether a fixed lease or maxHold ends the grant within this time. */
    public boolean endsWithin(long millis) {
        return limit != null && limit.left() < millis;
    }

    /** Returns the milliseconds that are guaranteed, and ends a lease that has only its margin left. */
    public long check() {
        while (true) {
            State checked = checkedState();
            if (checked.phase() != Phase.OPEN || checked.doubt() != null) return 0;
            long left = checked.promise().left();
            if (left > margin) return left;
        }
    }

    private State checkedState() {
        Moment began = isFirm ? Moment.now() : null;
        State checked = change(this::aged);
        if (began != null) lastCheck = began;
        return checked;
    }

    /** The timer checks a lease once in each margin, so a gap of two margins shows a pause. */
    private State aged(State old) {
        if (old.phase() != Phase.OPEN || old.promise().left() > margin) return old;
        if (!isFirm || endsWithin(margin)) return old.endedAs(Phase.LOST);
        if (old.doubt() != null) return old.doubt().deadline().left() > 0 ? old : old.endedAs(Phase.LOST);
        if (lastCheck.elapsed() <= 2 * margin) return old.endedAs(Phase.LOST);
        Deadline deadline = Deadline.in(Math.max(margin, LEAST_CONFIRMATION_TIME));
        return new State(Phase.OPEN, old.promise(), new Doubt(deadline, new CompletableFuture<>()));
    }

    /** Each thread that sees a loss signals it, because the thread that found it may have been held up since. */
    private State change(UnaryOperator<State> step) {
        while (true) {
            State old = state.get();
            State next = step.apply(old);
            if (!state.compareAndSet(old, next)) continue;
            if (next.phase() == Phase.LOST) signalLoss(old, next);
            Doubt doubt = old.doubt();
            if (doubt != null && next.doubt() == null) doubt.settled().complete(null);
            return next;
        }
    }

    private void signalLoss(State old, State next) {
        if (!isInMargin(next)) reportLoss();
        else if (old.phase() == Phase.OPEN) Daemons.after(next.promise().left(), this::makeLossFinal);
        lost.complete(null);
    }

    /** Tells whether the grant is held. After a pause, it waits for the ping that tells. */
    public boolean isHeld() {
        State checked = checkedState();
        Doubt pending = checked.doubt();
        if (pending == null) return checked.phase() == Phase.OPEN;
        Interrupts.awaitUntil(pending.settled(), pending.deadline());
        return check() > 0;
    }

    public boolean hasEnded() {
        return checkedState().phase() != Phase.OPEN;
    }

    /** Returns the time until the next check, which leaves room for a last ping before the loss. */
    long untilTick() {
        long halfOfRest = (check() - margin) / 2;
        return Math.min(margin, Math.max(halfOfRest, margin / 8 + 1));
    }

    public void end(boolean isLost) {
        if (isLost) isLossFinal = true;
        change(old -> old.endedAs(isLost ? Phase.LOST : Phase.RELEASED));
    }
}
