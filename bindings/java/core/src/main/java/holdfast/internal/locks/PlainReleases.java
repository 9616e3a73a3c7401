// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.stream.LongStream;

/** The latest exclusive locks that this process has held outside a framework's transaction, perhaps without a guard. */
public final class PlainReleases {
    private static final int SIZE = 4096;
    private static final AtomicReferenceArray<List<String>> NAMES = new AtomicReferenceArray<>(SIZE);
    private static final AtomicLong COUNT = new AtomicLong();

    private PlainReleases() {}

    /** Call it before the release is sent, so that the next holder finds it. */
    static void add(List<String> names) {
        NAMES.set((int) (COUNT.getAndIncrement() % SIZE), names);
    }

    public static long count() {
        return COUNT.get();
    }

    /** Tells whether one of the names was released since {@link #count} has returned this number. */
    public static boolean hasAny(Collection<String> names, long since) {
        long end = count();
        return LongStream.range(Math.max(since, end - SIZE), end)
                .mapToObj(place -> NAMES.get((int) (place % SIZE)))
                .anyMatch(released -> released != null && !Collections.disjoint(released, names));
    }
}
