// SPDX-License-Identifier: MIT
package holdfast;

import java.util.concurrent.atomic.AtomicLongArray;

/**
 * The counts of one store, or of the process. A store adds each event to both, so the process needs no list of closed
 * stores. The client's own threads count too, so there is no lock.
 */
final class Tally {
    /** It also takes the work that has no store. */
    static final Tally PROCESS = new Tally(null);

    private final Cells figures;
    final Histogram waits;
    final Histogram holds;

    // These have a cell for each index of PrefixTable.
    final Cells prefixWaiting;
    final Cells prefixWaits;
    final Cells prefixMicros;

    /** An array of numbers that passes each change on to the array of their sums, which may be null. */
    record Cells(AtomicLongArray values, Cells sums) {
        Cells(int size, Cells sums) {
            this(new AtomicLongArray(size), sums);
        }

        void add(int index, long amount) {
            if (sums != null) sums.add(index, amount);
            values.addAndGet(index, amount);
        }

        long get(int index) {
            return values.get(index);
        }
    }

    Tally() {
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

    /** The store may be null, or a test's mock, which has no tally. */
    static Tally of(Store store) {
        return store == null || store.tally == null ? PROCESS : store.tally;
    }

    void count(Figure figure) {
        add(figure, 1);
    }

    void add(Figure figure, long amount) {
        figures.add(figure.ordinal(), amount);
    }

    long get(Figure figure) {
        return figures.get(figure.ordinal());
    }
}
