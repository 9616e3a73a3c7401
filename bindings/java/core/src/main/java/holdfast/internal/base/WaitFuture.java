// SPDX-License-Identifier: MIT
package holdfast.internal.base;

import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The future of a wait for a lock, or a stage that was made from it. The wait is cancelled when each chain of its
 * stages has ended early, and nothing else depends on it.
 */
public class WaitFuture<T> extends CompletableFuture<T> {
    private final WaitFuture<?> root;
    private final Queue<WaitFuture<?>> stages = new ConcurrentLinkedQueue<>();
    /** The stages and the actions of {@link #onEnd}. Any further dependent is a blocked thread or a foreign future. */
    private final AtomicInteger knownDependents = new AtomicInteger();

    private volatile boolean isCancelling;
    private volatile boolean hasWorkBegun;

    /** The last step of a call. */
    public interface Outcome<T> {
        T get() throws Throwable;
    }

    public WaitFuture() {
        root = this;
    }

    protected WaitFuture(WaitFuture<?> source) {
        root = source.root;
    }

    /** Returns the error that a dependent stage has wrapped. */
    public static Throwable unwrap(Throwable error) {
        return error instanceof CompletionException && error.getCause() != null ? error.getCause() : error;
    }

    /** Runs the action when the future has ended in any way. It makes no stage, so it does not keep the wait alive. */
    public void onEnd(Runnable action) {
        knownDependents.incrementAndGet();
        completedFuture(this).thenCompose(self -> self).whenComplete((_, _) -> action.run());
    }

    /** Cancels the wait if nobody wants its value, and tells whether it has ended. */
    public boolean isGivenUp() {
        if (!hasWorkBegun && (!isWanted() || isCancelling)) cancel(false);
        return isDone();
    }

    private boolean isWanted() {
        Queue<WaitFuture<?>> open = new ArrayDeque<>(List.of(this));
        while (open.poll() instanceof WaitFuture<?> future) {
            if (future.stages.isEmpty() || future.hasUnknownDependents()) return true;
            for (WaitFuture<?> stage : future.stages) {
                if (!future.hasLost(stage)) open.add(stage);
            }
        }
        return false;
    }

    private boolean hasLost(WaitFuture<?> stage) {
        return stage.isCancelling || stage.isCompletedExceptionally() || (stage.isDone() && !isDone());
    }

    private boolean hasUnknownDependents() {
        return getNumberOfDependents() > knownDependents.get();
    }

    /** Tells whether a stage, a thread or another future would get the value. */
    protected boolean hasListeners() {
        return !stages.isEmpty() || hasUnknownDependents();
    }

    /** Ends the wait of a future that gives the result of work. Returns false if that work must not begin. */
    public boolean beginWork() {
        hasWorkBegun = !isGivenUp();
        return hasWorkBegun;
    }

    /** Takes the step even if the future has ended, and passes on its result or its error. */
    public void completeWith(Outcome<T> step) {
        try {
            complete(step.get());
        } catch (Throwable error) {
            completeExceptionally(error);
        }
    }

    /** A cancellation first makes its exception. That takes long enough for a grant to pass a caller who has left. */
    @Override
    public boolean cancel(boolean mayInterrupt) {
        if (!isDone()) isCancelling = true;
        return super.cancel(mayInterrupt);
    }

    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        return root.isDone() ? new CompletableFuture<>() : adopt(new WaitFuture<>(this));
    }

    protected <U> CompletableFuture<U> adopt(WaitFuture<U> stage) {
        stages.add(stage);
        knownDependents.incrementAndGet();
        stage.onEnd(() -> {
            if (hasLost(stage)) root.isGivenUp();
        });
        return stage;
    }

    @Override
    public CompletableFuture<T> orTimeout(long time, TimeUnit unit) {
        return endBy(new CompletableFuture<T>().orTimeout(time, unit));
    }

    @Override
    public CompletableFuture<T> completeOnTimeout(T value, long time, TimeUnit unit) {
        return endBy(new CompletableFuture<T>().completeOnTimeout(value, time, unit));
    }

    /** The inherited timers are stages, which would keep the wait alive. */
    private CompletableFuture<T> endBy(CompletableFuture<T> timer) {
        onEnd(() -> timer.complete(null));
        timer.handle((value, error) -> error == null ? complete(value) : completeExceptionally(error));
        return this;
    }
}
