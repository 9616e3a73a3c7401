// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.reflect.Method;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import org.springframework.core.KotlinDetector;
import org.springframework.core.MethodParameter;
import org.springframework.core.ReactiveAdapter;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.ResolvableType;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.ClassUtils;

/** How a method tells that its work has ended. */
enum Completion {
    /** It returns. */
    RETURN,
    /** It has {@code @Async} and returns a future, for which Spring's thread would wait anyway. */
    AWAITED_FUTURE,
    /** It returns a {@link CompletionStage}. */
    STAGE,
    /** It returns a reactive type, or is a suspend function, which Spring's advice sees as one. */
    PUBLISHER;

    private static final Set<String> NO_VALUES = Set.of("void", "java.lang.Void", "kotlin.Unit");

    /** A type that Holdfast cannot make or cannot follow counts as {@link #RETURN}, and {@link Methods} refuses it. */
    static Completion of(Method method) {
        Class<?> type = method.getReturnType();
        boolean isFuture = type == Future.class || type == CompletableFuture.class;
        if (isFuture && Methods.has(method, Async.class.getName())) return AWAITED_FUTURE;
        if (type == CompletionStage.class || type == CompletableFuture.class) return STAGE;
        if (KotlinDetector.isSuspendingFunction(method)) {
            return isPresent("kotlinx.coroutines.reactor.MonoKt") ? PUBLISHER : RETURN;
        }
        ReactiveAdapter adapter = ReactiveAdapterRegistry.getSharedInstance().getAdapter(type);
        boolean isLazy = adapter != null && adapter.getReactiveType() == type && !Coroutines.isRunningJob(type);
        return isLazy && isPresent("reactor.core.publisher.Flux") ? PUBLISHER : RETURN;
    }

    private static boolean isPresent(String name) {
        return ClassUtils.isPresent(name, Completion.class.getClassLoader());
    }

    /** Tells whether the call waits for its lock without a thread. */
    boolean isAsync() {
        return this == STAGE || this == PUBLISHER;
    }

    /** Tells whether the method gives its caller no value, as with void and {@code Mono<Void>}. */
    boolean hasNoValue(Method method) {
        if (this == RETURN) return method.getReturnType() == void.class;
        ResolvableType type = ResolvableType.forMethodParameter(new MethodParameter(method, -1));
        ResolvableType value = KotlinDetector.isSuspendingFunction(method) ? type : type.getGeneric();
        return NO_VALUES.contains(value.toClass().getName());
    }
}
