// SPDX-License-Identifier: MIT
package holdfast.internal.base;

/** The time that comes this many milliseconds after a moment. */
public record Deadline(Moment from, long millis) {
    public static Deadline in(long millis) {
        return new Deadline(Moment.now(), millis);
    }

    /** Returns the milliseconds that are left, which are negative after the deadline. */
    public long left() {
        return millis - from.elapsed();
    }

    /** Like {@link #left}, but 0 after the deadline. */
    public long rest() {
        return Math.max(left(), 0);
    }
}
