// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.internal.agent.Lease;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/** What one thread holds in one store. */
public final class Holds {
    /** How many names a thread may collect before those that it has lost without an unlock are forgotten. */
    private static final int LEAST_SWEEP_SIZE = 1024;

    /** The read lock and the write lock of a name share a grant, but its mutex does not. */
    private record Key(String name, boolean isMutex) {
        Key(String name, Mode mode) {
            this(name, mode == Mode.MUTEX);
        }
    }

    /** A bound grant is released only by this thread. Any other may have been passed on. */
    private record Taken(GrantState grant, boolean isBound) {}

    /** The latest hold of each name, and perhaps the lost one before it, whose unlock must report the loss. */
    private final Map<Key, Deque<Hold>> holds = new HashMap<>();

    /** The grants that this thread has taken, by their names. Another thread that closes one removes it. */
    private final Map<String, Taken> taken = new ConcurrentHashMap<>();

    /** What the thread's latest attempt to lock, or a guard since then, has thrown. It may be null. */
    public RuntimeException failure;

    /** The acquire that the thread is in, or null. */
    CountedAcquire acquire;

    /** Null unless the thread's latest lock call was a refused try. */
    RefusedTries tries;

    private int sweepSize = LEAST_SWEEP_SIZE;
    private int takenSweepSize = LEAST_SWEEP_SIZE;

    /** Notes that the thread has done something else than to repeat a refused try. */
    public void forgetTries() {
        tries = null;
    }

    /** Notes that this thread will release the grant, so that it is told instead of waiting for itself. */
    public void bind(GrantState grant) {
        track(new Taken(grant, true));
    }

    /** Notes an exclusive grant that any thread may release, and returns it. */
    GrantState note(GrantState grant) {
        track(new Taken(grant, false));
        return grant;
    }

    private void track(Taken entry) {
        GrantState grant = entry.grant();
        if (taken.size() >= takenSweepSize) sweepTaken();
        grant.names.forEach(name -> taken.put(name, entry));
        grant.onEnd(() -> grant.names.forEach(name -> taken.remove(name, entry)));
    }

    /** Returns the grants that this thread has taken, and that nobody has closed. */
    public Stream<GrantState> grants() {
        return taken.values().stream().map(Taken::grant).distinct();
    }

    /** Tells whether this thread has taken the name. Any thread may ask. */
    public boolean hasTaken(String name) {
        return taken.containsKey(name);
    }

    public boolean isHeld(String name) {
        Taken entry = taken.get(name);
        return entry != null && entry.grant().isHeld();
    }

    /** Returns the grant of this name that a transaction of this thread keeps, even a suspended one, or null. */
    public GrantState ofTransaction(String name) {
        Taken entry = taken.get(name);
        return entry != null
                        && entry.grant().endsWithTransaction
                        && entry.grant().isHeld()
                ? entry.grant()
                : null;
    }

    /** Returns the holds that are {@linkplain Hold#isInUse in use}, the latest first. */
    public List<Hold> inUse() {
        return holds.values().stream()
                .map(Deque::getFirst)
                .filter(Hold::isInUse)
                .sorted(Comparator.comparingLong(hold -> -hold.takenNanos))
                .toList();
    }

    /** A grant whose lease runs out may never be closed. */
    private void sweepTaken() {
        taken.values().removeIf(entry -> entry.grant().lease.hasEnded());
        takenSweepSize = Math.max(2 * taken.size(), LEAST_SWEEP_SIZE);
    }

    /** Returns one of the names whose grant this thread has taken and may have passed on, or null. */
    String findUnbound(Collection<String> names) {
        for (String name : names) {
            Taken entry = taken.get(name);
            if (entry != null && !entry.isBound() && entry.grant().isHeld()) return name;
        }
        return null;
    }

    /**
     * Returns one of the names that this thread holds, or null. A grant that ends by itself during the wait is no
     * obstacle, unless its lease is firm: such a lease is meant as an upper bound for the work.
     */
    String findObstacle(Collection<String> names, long wait) {
        for (String name : names) {
            Taken entry = taken.get(name);
            if (entry == null || !entry.isBound() || !entry.grant().isHeld()) continue;
            Lease lease = entry.grant().lease;
            if (lease.isFirm() || !lease.endsWithin(wait)) return name;
        }
        return null;
    }

    /** Returns the latest hold of the name, which may be lost, or null. */
    public Hold latest(String name, Mode mode) {
        Deque<Hold> ofName = holds.get(new Key(name, mode));
        return ofName == null ? null : ofName.getFirst();
    }

    /** Returns the hold to which the next unlock belongs. */
    Hold require(String name, Mode mode) {
        Deque<Hold> ofName = holds.get(new Key(name, mode));
        if (ofName != null) {
            for (Hold hold : ofName) {
                if (hold.count(mode) > 0) return hold;
            }
        }
        throw new IllegalMonitorStateException("this thread does not hold " + name);
    }

    void add(String name, Hold.Level level, GrantState grant) {
        push(new Key(name, level.mode()), new Hold(grant, level, false));
        bind(grant);
    }

    /** Enters a mutex that the call around a transaction has taken. Returns false if there is none. */
    boolean borrow(String name, Hold.Level level) {
        GrantState grant = ofTransaction(name);
        if (grant == null || level.mode() != Mode.MUTEX || latest(name, Mode.WRITE) != null) return false;
        push(new Key(name, Mode.MUTEX), new Hold(grant, level, true));
        return true;
    }

    private void push(Key key, Hold hold) {
        if (holds.size() >= sweepSize) sweep();
        Deque<Hold> ofName = holds.computeIfAbsent(key, absent -> new ArrayDeque<>(2));
        ofName.forEach(Hold::abandon);
        if (ofName.size() > 1) ofName.removeLast();
        ofName.addFirst(hold);
    }

    void leave(String name, Mode mode) {
        Hold hold = require(name, mode);
        try {
            hold.leave(mode);
        } finally {
            if (hold.isEmpty()) remove(new Key(name, mode), hold);
        }
    }

    /** Ends what {@link Hold#keep} has begun. */
    void stopKeeping(String name, Mode mode, Hold hold) {
        try {
            hold.stopKeeping();
        } finally {
            if (hold.isEmpty()) remove(new Key(name, mode), hold);
        }
    }

    private void remove(Key key, Hold hold) {
        Deque<Hold> ofName = holds.get(key);
        if (ofName == null) return; // a sweep has forgotten a kept hold that was lost
        ofName.remove(hold);
        if (ofName.isEmpty()) holds.remove(key);
    }

    /**
     * A pool's thread that lets its leases run out would otherwise collect their names without end. The earliest lost
     * hold stays, so that the transactions under it are still refused.
     */
    private void sweep() {
        Hold earliest = inUse().stream().filter(hold -> !hold.grant.isHeld()).reduce(null, (later, earlier) -> earlier);
        holds.values().removeIf(ofName -> ofName.getFirst() != earliest && abandonIfLost(ofName.getFirst()));
        sweepSize = Math.max(2 * holds.size(), LEAST_SWEEP_SIZE);
    }

    private static boolean abandonIfLost(Hold hold) {
        if (hold.grant.isHeld()) return false;
        hold.abandon();
        return true;
    }
}
