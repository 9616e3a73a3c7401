// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.internal.agent.Agent;
import holdfast.internal.base.Work;
import holdfast.internal.locks.Acquisition.Attempt;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/** Takes the steps of an {@link Acquisition}, and has no thread while it waits for the agent's reply. */
final class AsyncAcquire {
    private final StoreClient store;
    private final Acquisition acquisition;
    private final CompletableFuture<?> future;
    private final Consumer<GrantState> onGrant;
    private final CountedAcquire counted;

    /** The action gets the grant on a callback's thread. It must release the grant if the future has ended by then. */
    AsyncAcquire(
            StoreClient store, Acquisition acquisition, CompletableFuture<?> future, Consumer<GrantState> onGrant) {
        this.store = store;
        this.acquisition = acquisition;
        this.future = future;
        this.onGrant = onGrant;
        counted = CountedAcquire.begun(store.tally, acquisition.names);
    }

    /** The caller sends its own request if that cannot block, so that its calls reach the store in their order. */
    void start() {
        Agent agent = store.agents.connected();
        if (agent != null) advance(() -> send(agent));
        else store.agents.callbacks.execute(() -> advance(this::connectAndSend));
    }

    /** The step returns a grant, or null if it has begun another attempt. */
    private void advance(Work<GrantState, InterruptedException> step) {
        GrantState grant;
        try {
            grant = step.run();
        } catch (Throwable error) {
            fail(error);
            return;
        }
        if (grant == null) return;
        counted.note(grant);
        store.watch(grant, counted);
        counted.end();
        onGrant.accept(grant);
    }

    private GrantState connectAndSend() throws InterruptedException {
        requireWanted();
        Agent agent = acquisition.connect(future::isDone);
        requireWanted();
        return send(agent);
    }

    private void requireWanted() {
        if (future.isDone()) throw new CancellationException();
    }

    /** The attempt belongs to whichever comes first, its reply or the end of the future. */
    private GrantState send(Agent agent) {
        Attempt attempt = acquisition.send(agent);
        AtomicBoolean isTaken = new AtomicBoolean();
        future.whenComplete((_, _) -> {
            if (isTaken.getAndSet(true)) return;
            attempt.withdraw();
            fail(new CancellationException());
        });
        attempt.lease().reply.thenRun(() -> {
            if (!isTaken.getAndSet(true)) store.agents.callbacks.execute(() -> advance(() -> settle(attempt)));
        });
        return null;
    }

    private GrantState settle(Attempt attempt) throws InterruptedException {
        GrantState grant = acquisition.settle(attempt);
        return grant != null ? grant : connectAndSend();
    }

    private void fail(Throwable error) {
        counted.note(error);
        counted.end();
        future.completeExceptionally(error);
    }
}
