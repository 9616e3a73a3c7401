// SPDX-License-Identifier: MIT
package holdfast.internal.base;

/** An addition to the message of a {@code HoldfastException}, which has it among its suppressed exceptions. */
@SuppressWarnings("serial")
public final class Note extends RuntimeException {
    public Note(String text) {
        super(text, null, false, false);
    }
}
