// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import holdfast.internal.base.Futures;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.locks.GrantState;
import holdfast.internal.locks.StoreClient;
import holdfast.internal.spring.locks.SpringLocks;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.util.Assert;

/** One run of an asynchronous method under its locks. It asks for them when it is made, and any thread may end it. */
final class AsyncCall {
    private static final Log LOG = LogFactory.getLog(AsyncCall.class);

    /** What all calls of one method share. */
    record Terms(Store store, SpringLocks locks, Settings settings) {}

    private final Terms terms;
    private final Settings settings;
    private final StoreClient client;
    private final Translation translation;
    private final CompletableFuture<Grant> grant;
    /** The method's start and the call's end race for it. A method that has started keeps the lock until its return. */
    private final AtomicBoolean isDecided = new AtomicBoolean();

    private final CompletableFuture<Void> hasReturned = new CompletableFuture<>();
    private final CompletableFuture<Void> isEnding = new CompletableFuture<>();
    private final CompletableFuture<Void> ended =
            CompletableFuture.allOf(hasReturned, isEnding).thenCompose(_ -> release());
    /** Whether the guards have accepted what the method has committed, so that a loss is no error. */
    private volatile boolean isAccepted;

    private volatile Throwable loss;

    AsyncCall(Terms terms, Translation translation, List<String> names) {
        this.terms = terms;
        this.translation = translation;
        settings = terms.settings;
        client = Bridge.clientOf(terms.store);
        List<Option> options = new ArrayList<>(settings.lockOptions);
        options.add(Option.waitAtMost(settings.wait));
        grant = terms.store.lockAllAsync(names, options.toArray(Option[]::new));
        Assert.state(grant != null, PlainRunner.MOCKED_STORE);
    }

    /** Runs the step on a new virtual thread when the wait has ended in any way. */
    void afterWait(Runnable step) {
        grant.whenCompleteAsync((_, _) -> step.run(), client.agents.callbacks);
    }

    void withdraw() {
        grant.cancel(false);
    }

    /** Calls the method after the wait. Returns null if the call is skipped, or has been ended. */
    Object invoke(Futures.Outcome<Object> method) throws Throwable {
        if (isDecided.getAndSet(true)) return null;
        try {
            if (grant.isCancelled()) return null;
            if (grant.isCompletedExceptionally()) return skipOrThrow(grant.exceptionNow());
            return invokeUnder(grant.join(), method);
        } finally {
            hasReturned.complete(null);
        }
    }

    private Object skipOrThrow(Throwable failure) throws Throwable {
        if (!(failure instanceof HoldfastException.Busy busy)) throw failure;
        if (settings.whenBusy != Settings.WhenBusy.SKIP) throw translation.of(busy);
        LOG.debug(Methods.nameOf(settings.method) + " is skipped: " + busy.getMessage());
        return null;
    }

    /** Until the method returns, its thread's transactions are guarded, and a blocking wait for its lock is refused. */
    private Object invokeUnder(Grant held, Futures.Outcome<Object> method) throws Throwable {
        List<GrantState> grants = List.of(Bridge.stateOf(held));
        grants.forEach(client.holds()::bind);
        LockContext context = new LockContext(List.of(), null, null, () -> GrantState.lossOf(grants));
        if (!settings.isLockOnly()) context.onBegin(() -> terms.locks.afterBegin(grants));
        try {
            return context.around(method::get);
        } finally {
            isAccepted = context.hasCommitted() && !context.hasShownLoss() && terms.locks.haveGuardsAccepted(grants);
        }
    }

    /** Withdraws the wait, or releases the locks. It may be repeated, and its future never fails. */
    CompletableFuture<Void> end() {
        withdraw();
        if (!isDecided.getAndSet(true)) hasReturned.complete(null);
        isEnding.complete(null);
        return ended;
    }

    private CompletableFuture<Void> release() {
        if (grant.isCompletedExceptionally()) return CompletableFuture.completedFuture(null);
        return grant.join().closeAsync().exceptionally(error -> {
            if (!isAccepted) loss = Futures.unwrap(error);
            return null;
        });
    }

    /** After the end: returns the error for a lock that was lost during the work, or null. */
    Throwable loss() {
        return loss;
    }
}
