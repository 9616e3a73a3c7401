// SPDX-License-Identifier: MIT
package holdfast.internal.base;

/** A time on two clocks, because the monotonic one stops while the machine is suspended. */
public record Moment(long nanos, long wall) {
    public static Moment now() {
        return new Moment(System.nanoTime(), System.currentTimeMillis());
    }

    public long elapsed() {
        return Math.max((System.nanoTime() - nanos) / 1_000_000, System.currentTimeMillis() - wall);
    }
}
