// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.Lease.Moment;

/** The time that comes this many milliseconds after a moment. */
record Deadline(Moment from, long millis) {
    static Deadline in(long millis) {
        return new Deadline(Moment.now(), millis);
    }

    /** Returns the milliseconds that are left, which are negative after the deadline. */
    long left() {
        return millis - from.elapsed();
    }

    /** Like {@link #left}, but 0 after the deadline. */
    long rest() {
        return Math.max(left(), 0);
    }
}
