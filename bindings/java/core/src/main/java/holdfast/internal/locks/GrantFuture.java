// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.internal.base.Interrupts;
import holdfast.internal.base.Moment;
import holdfast.internal.base.WaitFuture;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The future of a grant, or a stage that was made before that grant's close. A plain future skips the function of a
 * stage that was cancelled or has timed out, which may be the one that closes the grant. Here the application gets only
 * a copy of each such stage, so the function still runs.
 */
final class GrantFuture<T> extends WaitFuture<T> {
    private static final long RETURN_PATIENCE = 30_000;
    private static final long PAUSE_MAX = 250;

    private final GrantFuture<?> root;
    private final AtomicInteger failedGets = new AtomicInteger();
    private volatile OfferedGrant offered;

    GrantFuture() {
        root = this;
    }

    private GrantFuture(GrantFuture<?> source) {
        super(source);
        root = source.root;
    }

    /** Completes the future with the application's form of the grant, or releases the grant if nobody wants it. */
    void offer(GrantState grant, T face) {
        offered = new OfferedGrant(grant, face);
        if (isGivenUp() || !complete(face)) grant.discard();
    }

    /** Tells whether the caller has stopped waiting in get(). It may have left, or may be about to ask again. */
    boolean isDeserted() {
        return failedGets.get() > 0 && !hasListeners();
    }

    /**
     * Releases the grant of a deserted future, since keeping it would make the next caller time out too. Then it waits
     * until somebody asks again, which only a poll can see of allOf(). Returns false if the future has ended instead.
     */
    boolean giveBack(GrantState grant) {
        Moment began = Moment.now();
        int failures = failedGets.get();
        grant.discard().join();
        while (!isDone() && !hasListeners() && failedGets.get() == failures) {
            if (began.elapsed() > RETURN_PATIENCE) completeExceptionally(deserted());
            else pause(Math.clamp(began.elapsed() / 4, 1, PAUSE_MAX));
        }
        return !isDone();
    }

    private static CancellationException deserted() {
        return new CancellationException("get() has given up on this lock, and nobody has asked for 30 seconds after "
                + "its grant; attach a stage to keep waiting, or limit the wait with Option.waitAtMost");
    }

    private static void pause(long millis) {
        Interrupts.outlast(() -> {
            Thread.sleep(millis);
            return null;
        });
    }

    @Override
    public T get() throws InterruptedException, ExecutionException {
        try {
            return super.get();
        } catch (InterruptedException e) {
            noteFailedGet();
            throw e;
        }
    }

    @Override
    public T get(long time, TimeUnit unit) throws InterruptedException, ExecutionException, TimeoutException {
        try {
            return super.get(time, unit);
        } catch (InterruptedException | TimeoutException e) {
            noteFailedGet();
            throw e;
        }
    }

    private void noteFailedGet() {
        if (failedGets.getAndIncrement() == 0) onEnd(this::watchUnwantedGrant);
    }

    /** A cancellation that comes too late cannot release, because a stage may be working under the grant. */
    @Override
    public boolean cancel(boolean mayInterrupt) {
        boolean isCancelled = super.cancel(mayInterrupt);
        watchUnwantedGrant();
        return isCancelled;
    }

    private void watchUnwantedGrant() {
        if (state() == State.SUCCESS && root.offered != null) root.offered.releaseIfDropped(resultNow());
    }

    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        boolean isOver = root.isDone() && (root.offered == null || root.offered.isClosed());
        return isOver ? new CompletableFuture<>() : adopt(new GrantFuture<>(this));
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
