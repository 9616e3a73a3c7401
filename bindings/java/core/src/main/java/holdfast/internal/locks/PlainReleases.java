// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;

/** The latest exclusive locks that this process has held outside a framework's transaction, perhaps without a guard. */
public final class PlainReleases {
    private static final int NAMES_MAX = 32_768;

    /** The number of each name's last release, from the oldest. */
    private static final SequencedMap<String, Long> LAST = new LinkedHashMap<>();

    private static volatile long count;
    private static volatile long lastForgotten;

    private PlainReleases() {}

    /** Call it before the release is sent, so that the next holder finds it. */
    static synchronized void add(List<String> names) {
        count++;
        names.forEach(name -> LAST.putLast(name, count));
        while (LAST.size() > NAMES_MAX) lastForgotten = LAST.pollFirstEntry().getValue();
    }

    public static long count() {
        return count;
    }

    /** Tells whether one of the names is known to have been released since {@link #count} has returned this number. */
    public static synchronized boolean hasAny(Collection<String> names, long since) {
        return names.stream().anyMatch(name -> LAST.getOrDefault(name, 0L) > since);
    }

    /** Tells whether so many names have been released since then that {@link #hasAny} may have missed one. */
    public static boolean hasForgotten(long since) {
        return lastForgotten > since;
    }
}
