// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/** Passes results and errors to futures, and takes errors out of them. */
public final class Futures {
    /** The last step of a call. */
    public interface Outcome<T> {
        T get() throws Throwable;
    }

    private Futures() {}

    /** Returns the error that a dependent stage has wrapped. */
    public static Throwable unwrap(Throwable error) {
        return error instanceof CompletionException && error.getCause() != null ? error.getCause() : error;
    }

    /** Takes the step even if the future has ended, and passes on its result or its error. */
    public static <T> void completeWith(CompletableFuture<T> future, Outcome<T> step) {
        try {
            future.complete(step.get());
        } catch (Throwable error) {
            future.completeExceptionally(error);
        }
    }
}
