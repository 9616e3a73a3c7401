// SPDX-License-Identifier: MIT
package holdfast;

import java.time.Duration;
import java.time.Instant;

/**
 * One holder of a name, as the store saw it a moment ago. A text that the store does not know is empty, and such a
 * number is zero.
 *
 * @param mode whether it holds the name alone
 * @param host the name of its machine
 * @param program the name of its program, which for a Java program is that of its jar or main class
 * @param pid the process id of that program
 * @param note its {@link Option#note}. By default, that of a Java program names the JVM's process id
 * @param since when it asked for the name, or the start of 1970 if that is unknown
 * @param left the rest of its lease, unless that is renewed
 * @param weight the number of its permits of a semaphore
 * @param fence its {@link Grant#fence}
 * @param claim the id of its claim, as {@code holdfast show} prints it
 */
public record Holder(
        Mode mode,
        String host,
        String program,
        long pid,
        String note,
        Instant since,
        Duration left,
        long weight,
        long fence,
        String claim) {

    /** How a name is held. */
    public enum Mode {
        /** A mutex or a write lock. */
        EXCLUSIVE,
        /** A read lock. */
        SHARED,
        /** Permits of a semaphore. */
        COUNTED
    }
}
