// SPDX-License-Identifier: MIT
package holdfast.internal.base;

/** Advice among the suppressed exceptions of an error. A {@code HoldfastException} adds it to its message. */
@SuppressWarnings("serial")
public final class Note extends RuntimeException {
    public Note(String text) {
        super(text, null, false, false);
    }
}
