// SPDX-License-Identifier: MIT
package holdfast.internal.counts;

import java.util.Collection;

/** Counts one thread's wait, for a store's lock or a transaction lock, under the prefixes of its names. */
public final class PrefixWait {
    private static final long HOT_MICROS = 1_000_000;

    private final Tally tally;
    private final Collection<String> names;
    private final long indexes;
    private final long beganNanos = System.nanoTime();
    private boolean hasEnded;

    public PrefixWait(Tally tally, Collection<String> names) {
        this.tally = tally;
        this.names = names;
        indexes = PrefixTable.indexesOf(names, false);
        add(tally.prefixWaiting, indexes, 1);
    }

    public long micros() {
        return (System.nanoTime() - beganNanos) / 1000;
    }

    /** Only the first call counts. A long wait that has failed shows an outage, and no hot lock. */
    public void end(boolean isGrantedOrBusy) {
        if (hasEnded) return;
        hasEnded = true;
        long micros = micros();
        long atEnd = isGrantedOrBusy && micros >= HOT_MICROS ? PrefixTable.indexesOf(names, true) : indexes;
        add(tally.prefixMicros, atEnd, micros);
        add(tally.prefixWaits, atEnd, 1);
        add(tally.prefixWaiting, indexes, -1);
    }

    private static void add(Tally.Cells cells, long indexes, long amount) {
        for (long rest = indexes; rest != 0; rest &= rest - 1) cells.add(Long.numberOfTrailingZeros(rest), amount);
    }
}
