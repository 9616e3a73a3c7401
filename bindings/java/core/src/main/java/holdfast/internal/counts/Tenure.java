// SPDX-License-Identifier: MIT
package holdfast.internal.counts;

import java.util.concurrent.atomic.AtomicInteger;

/**
 * Counts what becomes of the grants of one acquire. Any thread may report an event, and each event counts once. Nothing
 * counts before the whole acquire has succeeded.
 */
public final class Tenure {
    private static final int BEGUN = 1;
    private static final int ENDED = 2;
    private static final int LOST = 4;
    private static final int RELEASED = 8;
    private static final int GIVEN_UP = 16;

    private final Tally tally;
    private final AtomicInteger events = new AtomicInteger();
    private volatile long beganNanos;

    public Tenure(Tally tally) {
        this.tally = tally;
    }

    public void begin() {
        beganNanos = System.nanoTime();
        tally.add(Figure.HELD, 1);
        note(BEGUN);
    }

    void lose() {
        if ((events.get() & GIVEN_UP) == 0) note(ENDED | LOST);
    }

    public void giveUp() {
        note(ENDED | GIVEN_UP);
    }

    /** It adds to a histogram, so it is not for the threads that ping. */
    public void release() {
        note(ENDED | RELEASED);
    }

    private void note(int added) {
        int before = events.getAndAccumulate(added, (known, more) -> known | more);
        int due = countable(before | added) & ~countable(before);
        if ((due & LOST) != 0) tally.count(Figure.LOST);
        if ((due & RELEASED) != 0) {
            tally.count(Figure.RELEASED);
            tally.holds.add((System.nanoTime() - beganNanos) / 1000);
        }
        if ((due & ENDED) != 0) tally.add(Figure.HELD, -1);
    }

    private static int countable(int events) {
        return (events & BEGUN) == 0 ? 0 : events;
    }
}
