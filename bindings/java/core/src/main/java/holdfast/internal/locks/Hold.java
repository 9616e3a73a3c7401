// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.HoldfastException;
import holdfast.internal.agent.Reply;
import holdfast.internal.values.Options;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/** One thread's grant of one name, with a level for each lock() that it has not yet unlocked. */
public final class Hold {
    /** How long after the end of a fixed lease the thread's transactions still count as the work under it. */
    private static final long AFTERMATH = 30_000;

    /**
     * What one call has asked for.
     *
     * @param lease in milliseconds, or 0 for a lock that is renewed
     */
    record Level(Mode mode, long lease, boolean isFirm, boolean isLockOnly) {
        static Level of(Mode mode, Map<String, Object> options) {
            long lease = (Long) options.getOrDefault("lease", 0L);
            return new Level(mode, lease, options.containsKey(Options.FIRM), Options.isLockOnly(options));
        }

        boolean isRenewed() {
            return lease == 0;
        }
    }

    public final GrantState grant;
    final long takenNanos = System.nanoTime();
    private final Level first;
    /** Whether the grant belongs to a call of {@code Transactions}, which alone sets its lease and releases it. */
    private final boolean isBorrowed;

    private final List<Level> levels = new ArrayList<>();
    /** The level that an open transaction keeps, or null. The thread can neither count it nor unlock it. */
    private Level kept;

    private CompletableFuture<Reply> abandoned;

    /** Whether a re-entry may pass over a loss. A firm lease is often left to run out on purpose. */
    private boolean isLossKnown;

    /** Whether the thread has gone on to other work without an unlock. */
    private boolean isLeftBehind;

    Hold(GrantState grant, Level first, boolean isBorrowed) {
        this.grant = grant;
        this.first = first;
        this.isBorrowed = isBorrowed;
        isLossKnown = first.isFirm();
        if (!isBorrowed && !first.isLockOnly()) grant.lease.logExpiry();
        levels.add(first);
        applyLevels();
    }

    public int count(Mode mode) {
        int count = 0;
        for (Level level : levels) {
            if (level.mode() == mode) count++;
        }
        return count;
    }

    /** Counts the exclusive levels that concern transactions, which are those without lockOnly. */
    long countTied() {
        return levels.stream()
                .filter(level -> level.mode() != Mode.READ && !level.isLockOnly())
                .count();
    }

    /** Returns the level that the next unlock of this mode removes. */
    Level latest(Mode mode) {
        return levels.reversed().stream()
                .filter(level -> level.mode() == mode)
                .findFirst()
                .orElseThrow();
    }

    boolean isEmpty() {
        return levels.isEmpty() && kept == null;
    }

    boolean isKept() {
        return kept != null || (isBorrowed && grant.isHeld());
    }

    /** Tells whether the thread has neither unlocked this exclusive lock, nor asked about its loss, nor left it. */
    boolean isInUse() {
        return !isBorrowed && abandoned == null && !isLeftBehind && countTied() > 0;
    }

    /** Keeps the thread's later transactions from counting as the work under this lock, until it locks again. */
    public void leaveBehind() {
        isLeftBehind = true;
    }

    public boolean hasEndedLongAgo() {
        return !isRenewed() && grant.lease.endsWithin(-AFTERMATH);
    }

    public boolean isRenewed() {
        return allLevels().anyMatch(Level::isRenewed);
    }

    private Stream<Level> allLevels() {
        return Stream.concat(levels.stream(), Stream.ofNullable(kept));
    }

    private boolean isWriter() {
        return allLevels().anyMatch(level -> level.mode() == Mode.WRITE);
    }

    /** Adds a level if the grant is held and covers its mode. Returns false if the caller needs a new grant. */
    boolean reenter(Level level) {
        if (!grant.showHeld()) return passOverLoss();
        boolean isUpgrade = level.mode() == Mode.WRITE && !isWriter();
        if (isUpgrade) return false;
        try {
            coverLease(level);
        } catch (HoldfastException.Lost e) {
            return passOverLoss();
        }
        levels.add(level);
        isLeftBehind = false;
        applyLevels();
        return true;
    }

    /** Reports a loss once. After that it frees the name, for which the thread would otherwise wait. */
    private boolean passOverLoss() {
        if (!isLossKnown) {
            isLossKnown = true;
            throw HoldfastException.of("HF_LOST", grant.names.get(0) + " was lost");
        }
        abandon().join();
        return false;
    }

    /** A renewed grant covers any lease. A re-entry through the same Option.lease leaves the lease as it is. */
    private void coverLease(Level level) {
        if (isBorrowed || first.isRenewed()) return;
        if (level.isFirm() || level.lease() > first.lease()) grant.extend(Duration.ofMillis(level.lease()));
        if (level.isFirm() && !grant.lease.isFirm()) grant.makeFirm().requireOk("");
    }

    /** Removes the latest level of this mode. The last level releases, and a writer's last level downgrades. */
    void leave(Mode mode) {
        levels.remove(levels.lastIndexOf(latest(mode)));
        settle(mode);
    }

    /** Keeps an exclusive grant beyond the thread's last unlock, until {@link #stopKeeping}. */
    void keep() {
        kept = first;
    }

    /** A fixed lease limits the work under the lock, and not the wait for the commit. Call it after that work. */
    public void renewIfOnlyKept() {
        if (kept == null || !levels.isEmpty() || !grant.isHeld()) return;
        kept = new Level(first.mode(), 0, false, false);
        applyLevels();
    }

    void stopKeeping() {
        kept = null;
        settle(first.mode());
    }

    private void settle(Mode left) {
        if (isEmpty()) {
            if (!isBorrowed) grant.close();
            else if (!grant.hasOpenGuard) grant.requireHeld();
            return;
        }
        applyLevels();
        if (left == Mode.WRITE && !isWriter()) grant.downgrade();
    }

    /** A firm lease outlasts its thread. A fixed lease is renewed while a level needs a lock that is renewed. */
    private void applyLevels() {
        if (isBorrowed) return;
        boolean outlastsThread = grant.lease.isFirm() && allLevels().allMatch(Level::isFirm);
        grant.lease.owner = outlastsThread ? null : Thread.currentThread();
        if (!first.isRenewed()) grant.setRenewal(isRenewed());
    }

    /** Frees the name, because the thread knows of the loss and may never unlock. */
    public CompletableFuture<Reply> abandon() {
        isLossKnown = true;
        if (abandoned == null && grant.pendingGuard instanceof PendingGuard guard) guard.dropUnlessWritten();
        if (abandoned == null) abandoned = isBorrowed ? CompletableFuture.completedFuture(null) : grant.abandon();
        return abandoned;
    }
}
