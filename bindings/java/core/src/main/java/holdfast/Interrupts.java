// SPDX-License-Identifier: MIT
package holdfast;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** What an interrupt does and does not end. */
final class Interrupts {
    /** A wait that an interrupt ends. */
    interface Wait<T> {
        T get() throws InterruptedException;
    }

    private Interrupts() {}

    /**
     * Refuses to mark work as done if its thread is interrupted. Such work usually stops early, keeps the flag and
     * returns. The exception is unchecked, so that a transaction around the work rolls back.
     */
    static void requireNone(String name) {
        if (!Thread.currentThread().isInterrupted()) return;
        String text = "the work of " + name + " was interrupted, so it is not marked done; the next call runs it again";
        throw HoldfastException.of("HF_CANCELLED", text);
    }

    /** Repeats the wait after each interrupt, and sets the thread's flag again at the end. */
    static <T> T outlast(Wait<T> wait) {
        boolean wasInterrupted = false;
        try {
            while (true) {
                try {
                    return wait.get();
                } catch (InterruptedException e) {
                    wasInterrupted = true;
                }
            }
        } finally {
            if (wasInterrupted) Thread.currentThread().interrupt();
        }
    }

    /**
     * Waits until the event or the deadline, whichever comes first. An interrupt does not end the wait. With
     * completeOnTimeout(), the thread that completes the event would take the lock of a timer that the JVM shares.
     */
    static void awaitUntil(CompletableFuture<?> event, Deadline deadline) {
        outlast(() -> {
            try {
                return event.get(deadline.left(), TimeUnit.MILLISECONDS);
            } catch (ExecutionException | TimeoutException e) {
                return null;
            }
        });
    }
}
