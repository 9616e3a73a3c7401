// SPDX-License-Identifier: MIT
package holdfast.internal.values;

import holdfast.HoldfastException;

/** The ways in which an interrupt becomes HF_CANCELLED. */
public final class Cancellation {
    private Cancellation() {}

    /** Reports an interrupt from a call that declares no InterruptedException. The thread stays interrupted. */
    public static HoldfastException of(String wait, InterruptedException cause) {
        Thread.currentThread().interrupt();
        return HoldfastException.of("HF_CANCELLED", wait + " was interrupted", cause);
    }

    /**
     * Refuses to mark work as done if its thread is interrupted. Such work usually stops early, keeps the flag and
     * returns. The exception is unchecked, so that a transaction around the work rolls back.
     */
    public static void requireNone(String name) {
        if (!Thread.currentThread().isInterrupted()) return;
        String text = "the work of " + name + " was interrupted, so it is not marked done; the next call runs it again";
        throw HoldfastException.of("HF_CANCELLED", text);
    }
}
