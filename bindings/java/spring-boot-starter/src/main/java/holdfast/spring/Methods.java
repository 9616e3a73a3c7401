// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.core.KotlinDetector;
import org.springframework.core.MethodParameter;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.util.ClassUtils;
import org.springframework.util.ConcurrentReferenceHashMap;
import org.springframework.util.ReflectionUtils;

/** Finds the annotated methods of a class, and refuses those that a proxy cannot put under a lock. */
final class Methods {
    /** A result of these types does its work after the method has returned. Some need libraries that may be absent. */
    private static final Set<String> DEFERRED = Set.of(
            "java.util.concurrent.Callable",
            "java.util.concurrent.CompletionStage",
            "java.util.concurrent.Flow$Publisher",
            "java.util.concurrent.Future",
            "java.util.stream.BaseStream",
            "kotlin.sequences.Sequence",
            "kotlinx.coroutines.Job",
            "kotlinx.coroutines.channels.ReceiveChannel",
            "kotlinx.coroutines.flow.Flow",
            "org.reactivestreams.Publisher",
            "org.springframework.web.context.request.async.DeferredResult",
            "org.springframework.web.context.request.async.WebAsyncTask",
            "org.springframework.web.servlet.mvc.method.annotation.ResponseBodyEmitter",
            "org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody");

    /** Spring calls a method with one of these annotations on the bean itself, and not on its proxy. */
    private static final List<String> UNPROXIED = List.of(
            "jakarta.annotation.PostConstruct",
            "jakarta.annotation.PreDestroy",
            "org.springframework.context.annotation.Bean");

    private static final Map<Class<?>, List<Method>> ANNOTATED = new ConcurrentReferenceHashMap<>();

    private Methods() {}

    static List<Method> annotatedIn(Class<?> type) {
        return ANNOTATED.computeIfAbsent(ClassUtils.getUserClass(type), Methods::search);
    }

    private static List<Method> search(Class<?> type) {
        if (!AnnotationUtils.isCandidateClass(type, Locked.class)) return List.of();
        Method[] methods = ReflectionUtils.getUniqueDeclaredMethods(type, ReflectionUtils.USER_DECLARED_METHODS);
        return Arrays.stream(methods).filter(Methods::isAnnotated).toList();
    }

    static boolean isAnnotated(Method method) {
        return AnnotatedElementUtils.hasAnnotation(method, Locked.class)
                || AnnotatedElementUtils.hasAnnotation(method, Once.class)
                || hasTransactionLock(method);
    }

    static boolean hasTransactionLock(Method method) {
        return AnnotatedElementUtils.hasAnnotation(method, TransactionLock.class);
    }

    static boolean isLockOnly(Method method) {
        MergedAnnotations all = MergedAnnotations.from(method, SearchStrategy.TYPE_HIERARCHY);
        return Stream.of(all.get(Locked.class), all.get(TransactionLock.class), all.get(Once.class))
                .anyMatch(annotation -> annotation.isPresent() && annotation.getBoolean("lockOnly"));
    }

    /** Tells whether the method has {@link Locked} alone, and so can do without a transaction that Holdfast begins. */
    static boolean isOnlyLocked(Method method) {
        return !hasTransactionLock(method) && !AnnotatedElementUtils.hasAnnotation(method, Once.class);
    }

    /** Tells whether the method or its class has the annotation of this name. */
    static boolean has(Method method, String annotation) {
        return Stream.of(method, method.getDeclaringClass())
                .map(element -> MergedAnnotations.from(element, SearchStrategy.TYPE_HIERARCHY))
                .anyMatch(annotations -> annotations.isPresent(annotation));
    }

    static String nameOf(Method method) {
        return method.getDeclaringClass().getName() + "." + method.getName() + "()";
    }

    /** Throws IllegalArgumentException unless a lock around a call of the proxy would cover the method's work. */
    static void requireLockable(Method method, Class<?> type) {
        int modifiers = method.getModifiers() & (Modifier.PRIVATE | Modifier.STATIC | Modifier.FINAL);
        if (modifiers != 0 && !Proxy.isProxyClass(method.getDeclaringClass())) {
            throw new IllegalArgumentException("it is " + Modifier.toString(modifiers)
                    + ", so Spring's proxy cannot intercept it; remove that modifier, and call it from another bean");
        }
        boolean isOfPackage = (method.getModifiers() & (Modifier.PUBLIC | Modifier.PROTECTED)) == 0;
        if (isOfPackage && !method.getDeclaringClass().getPackageName().equals(type.getPackageName())) {
            throw new IllegalArgumentException("the proxy of " + type.getName() + " cannot see it; make it public");
        }
        requireKnownEnd(method);
        if (UNPROXIED.stream().anyMatch(annotation -> has(method, annotation))) {
            throw new IllegalArgumentException("Spring calls it without the proxy, as a part of the bean's life "
                    + "cycle; move the work to a listener of ApplicationReadyEvent, or to another bean");
        }
    }

    private static void requireKnownEnd(Method method) {
        boolean isFollowed = isOnlyLocked(method) && Completion.of(method) != Completion.RETURN;
        boolean isSuspending = KotlinDetector.isSuspendingFunction(method);
        if (isSuspending && !isFollowed) {
            throw new IllegalArgumentException("it is a suspend function, which can have only @Locked, and needs "
                    + "kotlinx-coroutines-reactor for that; otherwise " + Coroutines.REMEDY);
        }
        Class<?> result = new MethodParameter(method, -1).getParameterType();
        boolean isLazy =
                isSuspending ? !Coroutines.isFlow(result) && isDeferred(result) : !isFollowed && isDeferred(result);
        if (!isLazy) return;
        throw new IllegalArgumentException("it is reactive, asynchronous or lazy, so its work would go on after the "
                + "release; annotate a method that returns when its work has ended, or give only @Locked to one that "
                + "returns a CompletionStage, a Mono or a Flux");
    }

    private static boolean isDeferred(Class<?> type) {
        return ReactiveAdapterRegistry.getSharedInstance().getAdapter(type) != null || extendsAny(type, DEFERRED);
    }

    private static boolean extendsAny(Class<?> type, Set<String> names) {
        if (type == null) return false;
        return names.contains(type.getName())
                || extendsAny(type.getSuperclass(), names)
                || Arrays.stream(type.getInterfaces()).anyMatch(each -> extendsAny(each, names));
    }
}
