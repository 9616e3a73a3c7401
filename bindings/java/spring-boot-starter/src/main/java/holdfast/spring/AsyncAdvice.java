// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.internal.base.Futures;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.interceptor.ExposeInvocationInterceptor;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * The advice of a method with {@link Locked} whose work ends after its return.
 *
 * @param cache null unless the method changes a cache
 * @param hasTransaction whether Spring's advice begins a transaction for the method if its caller has none
 */
record AsyncAdvice(
        Settings settings,
        CacheAdvice cache,
        boolean hasTransaction,
        Translation translation,
        Supplier<AsyncCall.Terms> terms)
        implements MethodInterceptor {
    /** The key is evaluated at once, since a tenant may be bound to the caller's thread. */
    @Override
    public Object invoke(MethodInvocation invocation) {
        boolean canWrite = TransactionSynchronizationManager.isActualTransactionActive()
                && !TransactionSynchronizationManager.isCurrentTransactionReadOnly();
        if (canWrite && !settings.isLockOnly()) throw refuseTransaction();
        List<String> names = settings.names(settings.prefixes.get().current(), invocation.getArguments());
        Supplier<AsyncCall> calls = () -> new AsyncCall(terms.get(), translation, names);
        Futures.Outcome<Object> method = () -> proceed(((ProxyMethodInvocation) invocation).invocableClone());
        return settings.completion == Completion.STAGE
                ? lockStage(calls.get(), method)
                : new LockedPublisher(this, calls, method).toResult();
    }

    HoldfastException refuseTransaction() {
        String text = Methods.nameOf(settings.method) + " is asynchronous, so its lock cannot cover its caller's "
                + "transaction; lock around that transaction, or give lockOnly if the lock protects none of its rows";
        return HoldfastException.of("HF_EUNSUPPORTED", text);
    }

    /** Aspects look for their invocation on the thread. Spring's advice for caches follows the result by itself. */
    private Object proceed(MethodInvocation invocation) throws Throwable {
        if (cache == null) return ExposeInvocationInterceptor.INSTANCE.invoke(invocation);
        return cache.around(invocation, () -> ExposeInvocationInterceptor.INSTANCE.invoke(invocation));
    }

    /** Cancelling a stage does not stop its work. So it only withdraws a wait, and never ends the lock. */
    private static CompletableFuture<Object> lockStage(AsyncCall call, Futures.Outcome<Object> method) {
        CompletableFuture<Object> result = new CompletableFuture<>();
        result.whenComplete((_, _) -> call.withdraw());
        call.afterWait(() -> {
            if (!result.isDone()) begin(call, method).whenComplete((value, error) -> end(call, result, value, error));
            else call.end();
        });
        return result;
    }

    private static CompletionStage<?> begin(AsyncCall call, Futures.Outcome<Object> method) {
        try {
            return call.invoke(method) instanceof CompletionStage<?> work
                    ? work
                    : CompletableFuture.completedFuture(null);
        } catch (Throwable error) {
            return CompletableFuture.failedFuture(error);
        }
    }

    private static void end(AsyncCall call, CompletableFuture<Object> result, Object value, Throwable error) {
        call.end().thenRun(() -> {
            Throwable failure = error != null ? Futures.unwrap(error) : call.loss();
            if (failure != null) result.completeExceptionally(failure);
            else result.complete(value);
        });
    }
}
