// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.LongStream;

/** One kind of line in the log, with a limit so that an outage does not flood it. */
public final class EventLog {
    private static final int LINES_PER_WINDOW = 10;
    private static final Duration MINUTE = Duration.ofMinutes(1);

    public static final EventLog LOSSES = new EventLog(Level.WARNING, MINUTE);
    public static final EventLog FAILED_TAKE_OVERS = new EventLog(Level.WARNING, MINUTE);
    public static final EventLog DEATHS = new EventLog(Level.WARNING, MINUTE);
    public static final EventLog RETURNS = new EventLog(Level.INFO, MINUTE);
    public static final EventLog FAILED_METERS = new EventLog(Level.WARNING, MINUTE);

    private final Level level;
    private final long windowNanos;
    /** The times of the latest lines, the newest first. */
    private final AtomicReference<long[]> latest = new AtomicReference<>(new long[0]);

    private final AtomicLong leftOut = new AtomicLong();

    public EventLog(Level level, Duration window) {
        this.level = level;
        windowNanos = window.toNanos();
    }

    public void write(String text) {
        if (admit()) log(text, leftOut.getAndSet(0));
    }

    /** For the threads that ping, which must not wait for a logger. */
    public void writeLater(Supplier<String> text) {
        if (!admit()) return;
        long missing = leftOut.getAndSet(0);
        Daemons.report(() -> log(text.get(), missing));
    }

    private boolean admit() {
        while (true) {
            long[] times = latest.get();
            long now = System.nanoTime();
            if (times.length == LINES_PER_WINDOW && now - times[LINES_PER_WINDOW - 1] < windowNanos) {
                leftOut.incrementAndGet();
                return false;
            }
            LongStream withNew = LongStream.concat(LongStream.of(now), LongStream.of(times));
            long[] next = withNew.limit(LINES_PER_WINDOW).toArray();
            if (latest.compareAndSet(times, next)) return true;
        }
    }

    private void log(String text, long missing) {
        String note = missing == 0 ? "" : " (lines of this kind that were left out: " + missing + ")";
        System.getLogger("holdfast").log(level, text + note);
    }
}
