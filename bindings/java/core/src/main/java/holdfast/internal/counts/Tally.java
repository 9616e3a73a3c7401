// SPDX-License-Identifier: MIT
package holdfast.internal.counts;

import java.util.concurrent.atomic.AtomicLongArray;

/**
 * The counts of one store, or of the process. A store adds each event to both, so the process needs no list of closed
 * stores. The client's own threads count too, so there is no lock.
 */
public final class Tally {
    /** It also takes the work that has no store. */
    public static final Tally PROCESS = new Tally(null);

    private final Cells figures;
    public final Histogram waits;
    public final Histogram holds;

    // These have a cell for each index of PrefixTable.
    public final Cells prefixWaiting;
    public final Cells prefixWaits;
    public final Cells prefixMicros;

    /** An array of numbers that passes each change on to the array of their sums, which may be null. */
    public record Cells(AtomicLongArray values, Cells sums) {
        Cells(int size, Cells sums) {
            this(new AtomicLongArray(size), sums);
        }

        void add(int index, long amount) {
            if (sums != null) sums.add(index, amount);
            values.addAndGet(index, amount);
        }

        public long get(int index) {
            return values.get(index);
        }
    }

    public Tally() {
        this(PROCESS);
    }

    private Tally(Tally sums) {
        figures = new Cells(Figure.values().length, sums == null ? null : sums.figures);
        waits = new Histogram(sums == null ? null : sums.waits);
        holds = new Histogram(sums == null ? null : sums.holds);
        prefixWaiting = new Cells(PrefixTable.SIZE, sums == null ? null : sums.prefixWaiting);
        prefixWaits = new Cells(PrefixTable.SIZE, sums == null ? null : sums.prefixWaits);
        prefixMicros = new Cells(PrefixTable.SIZE, sums == null ? null : sums.prefixMicros);
    }

    public void count(Figure figure) {
        add(figure, 1);
    }

    public void add(Figure figure, long amount) {
        figures.add(figure.ordinal(), amount);
    }

    public long get(Figure figure) {
        return figures.get(figure.ordinal());
    }
}
