// SPDX-License-Identifier: MIT
package holdfast.internal.counts;

import holdfast.internal.values.Names;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;

/** The prefixes that have their own series. The process has one table, so that the sum of its stores is bounded. */
public final class PrefixTable {
    private static final int FIRST_COMERS = 20;
    private static final int LATE_COMERS = 20;
    private static final String OTHER_LABEL = "(other)";

    public static final int OTHER = 0;
    static final int SIZE = 1 + FIRST_COMERS + LATE_COMERS;

    /** They run after each new prefix. */
    public static final List<Runnable> LISTENERS = new CopyOnWriteArrayList<>();

    private static final Map<String, Integer> INDEXES = new ConcurrentHashMap<>();
    private static final List<String> LABELS = new CopyOnWriteArrayList<>(List.of(OTHER_LABEL));
    /** It rises only when both collections have the new prefix. */
    private static volatile int used = 1;

    private PrefixTable() {}

    /** Returns the labels by their indexes. */
    public static List<String> labels() {
        return List.copyOf(LABELS);
    }

    public static String labelOf(String prefix) {
        return prefix.equals(OTHER_LABEL) ? "\\x28other)" : Names.escape(prefix);
    }

    /** Returns a bit for the index of each name. A hot name may take one of the places for late comers. */
    public static long indexesOf(Collection<String> names, boolean areHot) {
        long bits = 0;
        for (String name : names) bits |= 1L << indexOf(Names.prefixOf(name), areHot ? SIZE : 1 + FIRST_COMERS);
        return bits;
    }

    private static int indexOf(String prefix, int limit) {
        if (used < limit && !INDEXES.containsKey(prefix) && admit(prefix, limit)) LISTENERS.forEach(Runnable::run);
        return INDEXES.getOrDefault(prefix, OTHER);
    }

    private static synchronized boolean admit(String prefix, int limit) {
        if (used >= limit || INDEXES.containsKey(prefix)) return false;
        LABELS.add(labelOf(prefix));
        INDEXES.put(prefix, used);
        used++;
        return true;
    }
}
