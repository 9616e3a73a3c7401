// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.HoldfastMetrics.Sample;
import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.LongConsumer;

/** Times in microseconds, in the buckets of the C client, whose bounds double from 128. */
final class Histogram {
    static final int BOUNDS = 24;
    private static final int FIRST_POWER = 7;
    /** The cell of the sum follows that of the bucket without a bound. */
    private static final int SUM = BOUNDS + 1;

    /** They get each time. That is the application's code, so the threads that ping must not add a time. */
    final List<LongConsumer> recorders;

    private final Tally.Cells cells;

    /** Each time also goes to the histogram of the sums and to its recorders, unless that is null. */
    Histogram(Histogram sums) {
        cells = new Tally.Cells(SUM + 1, sums == null ? null : sums.cells);
        recorders = sums == null ? new CopyOnWriteArrayList<>() : sums.recorders;
    }

    static long bound(int bucket) {
        return 1L << (FIRST_POWER + bucket);
    }

    void add(long micros) {
        int bucket = Long.SIZE - Long.numberOfLeadingZeros(micros >> FIRST_POWER);
        cells.add(Math.min(bucket, BOUNDS), 1);
        cells.add(SUM, micros);
        for (LongConsumer recorder : recorders) recorder.accept(micros);
    }

    List<Sample> samples(String name) {
        List<Sample> samples = new ArrayList<>();
        long count = 0;
        for (int bucket = 0; bucket <= BOUNDS; bucket++) {
            count += cells.get(bucket);
            String seconds = BigDecimal.valueOf(bound(bucket), 6).toPlainString();
            samples.add(new Sample(name + "_bucket", Map.of("le", bucket < BOUNDS ? seconds : "+Inf"), count));
        }
        samples.add(new Sample(name + "_count", Map.of(), count));
        samples.add(new Sample(name + "_sum", Map.of(), cells.get(SUM) / 1e6));
        return List.copyOf(samples);
    }
}
