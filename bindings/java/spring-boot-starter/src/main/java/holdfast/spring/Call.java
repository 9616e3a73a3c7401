// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.internal.base.Interrupts;
import java.lang.reflect.UndeclaredThrowableException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.springframework.aop.ProxyMethodInvocation;

/** One call of an annotated method, with its keys evaluated. */
final class Call {
    final List<String> names;
    /** Null without {@link Once}. */
    final String key;

    final List<Option> lockOptions;
    final List<Option> onceOptions;
    /** The loss of a lock that the caller learns of only after the work is marked as done, or null. */
    HoldfastException loss;
    /** Whether the runner begins and commits the method's transaction. */
    boolean ownsTransaction;
    /** It runs each time that the method begins. */
    Runnable onBegin = () -> {};

    private final ProxyMethodInvocation invocation;
    private final CacheChange cache;
    private final boolean awaitsFuture;
    private final Duration wait;
    private final Runnable beforeMethod;
    private final long beganNanos = System.nanoTime();
    private boolean hasBegun;

    Call(Settings settings, CacheAdvice cache, ProxyMethodInvocation invocation, Duration wait, Runnable beforeMethod) {
        this.invocation = invocation;
        this.cache = new CacheChange(cache, settings.hasTransactionLock());
        awaitsFuture = settings.completion == Completion.AWAITED_FUTURE;
        this.wait = wait;
        this.beforeMethod = beforeMethod;
        String prefix = settings.prefixes.get().current();
        names = settings.names(prefix, invocation.getArguments());
        key = settings.key(prefix, invocation.getArguments());
        lockOptions = settings.lockOptions(prefix, invocation.getArguments());
        onceOptions = settings.onceOptions(invocation.getArguments());
    }

    /** Returns these options with the part of the wait that is left. */
    Option[] withWait(List<Option> options) {
        List<Option> all = new ArrayList<>(options);
        all.add(Option.waitAtMost(wait.minusNanos(System.nanoTime() - beganNanos)));
        return all.toArray(Option[]::new);
    }

    /** Tells an exception of the method, which may be any, from a failure to get the lock. */
    boolean hasBegun() {
        return hasBegun;
    }

    /** Runs the method, with the advice that lies inside the lock. It may be repeated. */
    Object runMethod(LockContext context) throws Exception {
        beforeMethod.run();
        Object result = context.around(this::proceed);
        if (RollbackWatch.isRequestedIn(invocation)) throw new RollbackWatch.Requested(result);
        return result;
    }

    /** Runs the method in the current context, whose call has all its locks. */
    Object proceed() throws Exception {
        onBegin.run();
        hasBegun = true;
        return Translation.undoneIn(this::invoke);
    }

    private Object invoke() throws Exception {
        try {
            Object result = cache.around(invocation.invocableClone(), ownsTransaction);
            if (awaitsFuture && result instanceof Future<?> work) awaitEnd(work);
            return result;
        } catch (Exception | Error e) {
            throw e;
        } catch (Throwable e) {
            throw new UndeclaredThrowableException(e);
        }
    }

    /** An interrupt does not stop that work, so it must not end the lock. Spring passes on the future's outcome. */
    private static void awaitEnd(Future<?> work) {
        Interrupts.outlast(() -> {
            try {
                return work.get();
            } catch (ExecutionException | CancellationException e) {
                return null;
            }
        });
    }

    /** Ends a call that has this result for its caller, and returns it. */
    Object finish(Object result) {
        cache.finish(invocation, result);
        return result;
    }
}
