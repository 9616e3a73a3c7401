// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.internal.base.Futures;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.function.Supplier;
import org.reactivestreams.Publisher;
import org.springframework.core.KotlinDetector;
import org.springframework.core.MethodParameter;
import org.springframework.core.ReactiveAdapter;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.transaction.NoTransactionException;
import org.springframework.transaction.reactive.TransactionContextManager;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Locks, calls a reactive method and releases, for each subscription. This class needs Reactor. */
record LockedPublisher(AsyncAdvice advice, Supplier<AsyncCall> calls, Futures.Outcome<Object> method) {
    private static final Duration POLL = Duration.ofMillis(5);
    /** A transaction whose beginning crosses the cancellation may never show its end. */
    private static final Duration COMMIT_PATIENCE = Duration.ofSeconds(30);

    /** A single value comes after the release, because its subscriber may cancel as soon as it has it. */
    Object toResult() {
        ReactiveAdapter adapter = adapterOf(advice.settings().method);
        Flux<Object> locked = refuseTransaction()
                .thenMany(advice.hasTransaction() ? lockAroundTransaction(adapter) : lock(adapter, Mono.empty()));
        return adapter.fromPublisher(adapter.isMultiValue() ? locked : locked.singleOrEmpty());
    }

    /** Spring's proxy turns a suspend function into a Mono or a Flux, and back. */
    private static ReactiveAdapter adapterOf(Method method) {
        ReactiveAdapterRegistry registry = ReactiveAdapterRegistry.getSharedInstance();
        Class<?> type = new MethodParameter(method, -1).getParameterType();
        if (!KotlinDetector.isSuspendingFunction(method)) return registry.getAdapter(type);
        return registry.getAdapter(Coroutines.isFlow(type) ? Flux.class : Mono.class);
    }

    private Mono<?> refuseTransaction() {
        if (advice.settings().isLockOnly()) return Mono.empty();
        return TransactionSynchronizationManager.forCurrentTransaction()
                .onErrorComplete(NoTransactionException.class)
                .filter(outer -> outer.isActualTransactionActive() && !outer.isCurrentTransactionReadOnly())
                .flatMap(_ -> Mono.error(advice.refuseTransaction()));
    }

    /** After a cancellation, the lock lasts until the given Mono completes. */
    private Flux<Object> lock(ReactiveAdapter adapter, Mono<?> rest) {
        return Flux.usingWhen(
                Mono.fromSupplier(calls),
                call -> run(call, adapter),
                LockedPublisher::end,
                (call, _) -> end(call),
                call -> rest.then(end(call)));
    }

    /** A cancellation does not stop a commit. Spring's advice adopts this context, which shows the commit's end. */
    private Flux<Object> lockAroundTransaction(ReactiveAdapter adapter) {
        return TransactionSynchronizationManager.forCurrentTransaction()
                .flatMapMany(state -> lock(adapter, state.isActualTransactionActive() ? Mono.empty() : endOf(state)))
                .contextWrite(TransactionContextManager.getOrCreateContext())
                .contextWrite(TransactionContextManager.getOrCreateContextHolder());
    }

    /** It polls, because only the transaction's own steps may register a synchronization. */
    private static Mono<?> endOf(TransactionSynchronizationManager state) {
        return Mono.fromSupplier(state::isSynchronizationActive)
                .repeatWhen(rounds -> rounds.delayElements(POLL))
                .any(isOpen -> !isOpen)
                .timeout(COMMIT_PATIENCE, Mono.empty());
    }

    /** After a success it releases by itself, since usingWhen() would wrap the error of a loss. */
    private Flux<Object> run(AsyncCall call, ReactiveAdapter adapter) {
        return Mono.create(sink -> call.afterWait(sink::success))
                .thenMany(Flux.defer(() -> invoke(call, adapter)))
                .concatWith(
                        end(call).then(Mono.defer(() -> call.loss() == null ? Mono.empty() : Mono.error(call.loss()))));
    }

    private Publisher<Object> invoke(AsyncCall call, ReactiveAdapter adapter) {
        try {
            Object work = call.invoke(method);
            return work == null ? Mono.empty() : adapter.toPublisher(work);
        } catch (Throwable error) {
            return Mono.error(error);
        }
    }

    private static Mono<Void> end(AsyncCall call) {
        return Mono.fromFuture(call::end, true);
    }
}
