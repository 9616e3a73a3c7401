// SPDX-License-Identifier: MIT
package holdfast.internal.counts;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.LongConsumer;

/** Times in microseconds, in the buckets of the C client, whose bounds double from 128. */
public final class Histogram {
    public static final int BOUNDS = 24;
    private static final int FIRST_POWER = 7;
    /** The cell of the sum follows that of the bucket without a bound. */
    private static final int SUM = BOUNDS + 1;

    /** They get each time. That is the application's code, so the threads that ping must not add a time. */
    public final List<LongConsumer> recorders;

    private final Tally.Cells cells;

    /** Each time also goes to the histogram of the sums and to its recorders, unless that is null. */
    Histogram(Histogram sums) {
        cells = new Tally.Cells(SUM + 1, sums == null ? null : sums.cells);
        recorders = sums == null ? new CopyOnWriteArrayList<>() : sums.recorders;
    }

    public static long bound(int bucket) {
        return 1L << (FIRST_POWER + bucket);
    }

    public void add(long micros) {
        int bucket = Long.SIZE - Long.numberOfLeadingZeros(micros >> FIRST_POWER);
        cells.add(Math.min(bucket, BOUNDS), 1);
        cells.add(SUM, micros);
        for (LongConsumer recorder : recorders) recorder.accept(micros);
    }

    public long count(int bucket) {
        return cells.get(bucket);
    }

    public double seconds() {
        return cells.get(SUM) / 1e6;
    }
}
