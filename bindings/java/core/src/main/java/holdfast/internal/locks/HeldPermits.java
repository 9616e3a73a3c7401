// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.HoldfastException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The grants that the {@code Permits} of one store hold, until some thread releases them. */
public final class HeldPermits {
    /** How many grants may collect before those that were lost without a release are merged. */
    private static final int LEAST_SWEEP_SIZE = 1024;

    private record Key(String name, int permits) {}

    /** Without a grant, an entry stands for {@code count} lost ones. Their taker is null if it has ended. */
    private record Entry(GrantState grant, Thread taker, long count) {}

    private final Map<Key, List<Entry>> entries = new HashMap<>();
    private int addsUntilSweep = LEAST_SWEEP_SIZE;

    public synchronized void add(String name, int permits, GrantState grant) {
        if (--addsUntilSweep == 0) sweep();
        List<Entry> alike = entries.computeIfAbsent(new Key(name, permits), key -> new ArrayList<>());
        alike.add(new Entry(grant, Thread.currentThread(), 1));
    }

    /** A program may leave each permit to expire. Among many names, those without a live grant are forgotten. */
    private void sweep() {
        entries.replaceAll((key, alike) -> mergeLost(alike));
        if (entries.size() > LEAST_SWEEP_SIZE) {
            entries.values().removeIf(alike -> alike.stream().allMatch(entry -> entry.grant() == null));
        }
        int size = entries.values().stream().mapToInt(List::size).sum();
        addsUntilSweep = Math.max(size, LEAST_SWEEP_SIZE);
    }

    /** Lost grants are counted, so that a late release does not end a live grant in their place. */
    private static List<Entry> mergeLost(List<Entry> alike) {
        List<Entry> merged = new ArrayList<>();
        Map<Thread, Long> lost = new HashMap<>();
        for (Entry entry : alike) {
            Thread taker = entry.taker() != null && entry.taker().isAlive() ? entry.taker() : null;
            if (entry.grant() != null && !entry.grant().lease.hasEnded()) merged.add(entry);
            else lost.merge(taker, entry.count(), Long::sum);
        }
        lost.forEach((taker, count) -> merged.add(0, new Entry(null, taker, count)));
        return merged;
    }

    /** Removes a grant of this size. It prefers the caller's own, so that a loss is reported to the right thread. */
    public synchronized GrantState remove(String name, int permits) {
        Key key = new Key(name, permits);
        List<Entry> alike = entries.get(key);
        if (alike == null) {
            String text = "this store holds no grant of %d permits of %s; release as many as one call has acquired";
            throw new IllegalStateException(text.formatted(permits, name));
        }
        Entry entry = alike.stream()
                .filter(each -> each.taker() == Thread.currentThread())
                .findFirst()
                .orElse(alike.get(0));
        alike.remove(entry);
        if (entry.count() > 1) alike.add(0, new Entry(null, entry.taker(), entry.count() - 1));
        if (alike.isEmpty()) entries.remove(key);
        if (entry.grant() == null) {
            throw HoldfastException.of("HF_LOST", "the permits of " + name + " were lost before their release");
        }
        return entry.grant();
    }
}
