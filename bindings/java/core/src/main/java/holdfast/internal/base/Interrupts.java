// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** What an interrupt does and does not end. */
public final class Interrupts {
    /** A wait that an interrupt ends. */
    public interface Wait<T> {
        T get() throws InterruptedException;
    }

    private Interrupts() {}

    /** Repeats the wait after each interrupt, and sets the thread's flag again at the end. */
    public static <T> T outlast(Wait<T> wait) {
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
    public static void awaitUntil(CompletableFuture<?> event, Deadline deadline) {
        outlast(() -> {
            try {
                return event.get(deadline.left(), TimeUnit.MILLISECONDS);
            } catch (ExecutionException | TimeoutException e) {
                return null;
            }
        });
    }
}
