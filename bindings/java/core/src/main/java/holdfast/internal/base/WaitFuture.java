// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The future of a wait for a lock. A plain future skips the function of a stage that was cancelled or has timed out, so
 * nobody would close its grant. This one is cancelled when any stage that depends on it ends first. And once it has its
 * value, it calls each function that takes the value, because the application gets only a copy of that function's stage.
 */
public final class WaitFuture<T> extends CompletableFuture<T> {
    private final Queue<CompletableFuture<?>> stages = new ConcurrentLinkedQueue<>();
    private volatile boolean hasWorkBegun;

    private final class Stage<U> extends CompletableFuture<U> {
        @Override
        public <V> CompletableFuture<V> newIncompleteFuture() {
            return WaitFuture.this.newIncompleteFuture();
        }
    }

    /** The last step of a call. */
    public interface Outcome<T> {
        T get() throws Throwable;
    }

    /** Returns the error that a dependent stage has wrapped. */
    public static Throwable unwrap(Throwable error) {
        return error instanceof CompletionException && error.getCause() != null ? error.getCause() : error;
    }

    /** Runs the action when the future has ended in any way. */
    public void onEnd(Runnable action) {
        onEnd(this, action);
    }

    /** allOf() gives a plain future, which is no stage of this one. */
    private static void onEnd(CompletableFuture<?> future, Runnable action) {
        allOf(future).whenComplete((_, _) -> action.run());
    }

    /** Tells whether nobody wants the value. A stage may have ended whose own dependents are still running. */
    public boolean isGivenUp() {
        if (stages.stream().anyMatch(CompletableFuture::isDone)) giveUp();
        return isDone();
    }

    /** Ends the wait of a future that gives the result of work. Returns false if that work must not begin. */
    public boolean beginWork() {
        hasWorkBegun = !isGivenUp();
        return hasWorkBegun;
    }

    private void giveUp() {
        if (!hasWorkBegun) cancel(false);
    }

    /** Completes the future, and returns false if nobody gets the value. */
    public boolean offer(T value) {
        return !isGivenUp() && complete(value);
    }

    /** Takes the step even if the future has ended, and passes on its result or its error. */
    public void completeWith(Outcome<T> step) {
        try {
            complete(step.get());
        } catch (Throwable error) {
            completeExceptionally(error);
        }
    }

    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        if (isDone()) return new CompletableFuture<>();
        CompletableFuture<U> stage = new Stage<>();
        stages.add(stage);
        onEnd(stage, this::giveUp);
        return stage;
    }

    @Override
    public <U> CompletableFuture<U> thenApply(Function<? super T, ? extends U> step) {
        return super.<U>thenApply(step).copy();
    }

    @Override
    public <U> CompletableFuture<U> thenApplyAsync(Function<? super T, ? extends U> step) {
        return super.<U>thenApplyAsync(step).copy();
    }

    @Override
    public <U> CompletableFuture<U> thenApplyAsync(Function<? super T, ? extends U> step, Executor executor) {
        return super.<U>thenApplyAsync(step, executor).copy();
    }

    @Override
    public CompletableFuture<Void> thenAccept(Consumer<? super T> step) {
        return super.thenAccept(step).copy();
    }

    @Override
    public CompletableFuture<Void> thenAcceptAsync(Consumer<? super T> step) {
        return super.thenAcceptAsync(step).copy();
    }

    @Override
    public CompletableFuture<Void> thenAcceptAsync(Consumer<? super T> step, Executor executor) {
        return super.thenAcceptAsync(step, executor).copy();
    }

    @Override
    public <U> CompletableFuture<U> thenCompose(Function<? super T, ? extends CompletionStage<U>> step) {
        return super.<U>thenCompose(step).copy();
    }

    @Override
    public <U> CompletableFuture<U> thenComposeAsync(Function<? super T, ? extends CompletionStage<U>> step) {
        return super.<U>thenComposeAsync(step).copy();
    }

    @Override
    public <U> CompletableFuture<U> thenComposeAsync(
            Function<? super T, ? extends CompletionStage<U>> step, Executor executor) {
        return super.<U>thenComposeAsync(step, executor).copy();
    }

    @Override
    public <U> CompletableFuture<U> handle(BiFunction<? super T, Throwable, ? extends U> step) {
        return super.<U>handle(step).copy();
    }

    @Override
    public <U> CompletableFuture<U> handleAsync(BiFunction<? super T, Throwable, ? extends U> step) {
        return super.<U>handleAsync(step).copy();
    }

    @Override
    public <U> CompletableFuture<U> handleAsync(BiFunction<? super T, Throwable, ? extends U> step, Executor executor) {
        return super.<U>handleAsync(step, executor).copy();
    }

    @Override
    public CompletableFuture<T> whenComplete(BiConsumer<? super T, ? super Throwable> step) {
        return super.whenComplete(step).copy();
    }

    @Override
    public CompletableFuture<T> whenCompleteAsync(BiConsumer<? super T, ? super Throwable> step) {
        return super.whenCompleteAsync(step).copy();
    }

    @Override
    public CompletableFuture<T> whenCompleteAsync(BiConsumer<? super T, ? super Throwable> step, Executor executor) {
        return super.whenCompleteAsync(step, executor).copy();
    }
}
