// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.internal.base.Futures;
import java.lang.reflect.AccessibleObject;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Collection;
import java.util.function.Function;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.Advisor;
import org.springframework.aop.framework.Advised;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.cache.interceptor.CacheEvictOperation;
import org.springframework.cache.interceptor.CacheInterceptor;
import org.springframework.cache.interceptor.CacheOperation;
import org.springframework.cache.interceptor.CacheableOperation;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.function.SingletonSupplier;

/**
 * Spring's advice for a method's {@code @CacheEvict} and {@code @CachePut}. The cache must change after the commit and
 * before the release, and no place in the proxy lies between those two. So the call runs this advice itself.
 */
record CacheAdvice(
        Advisor advisor,
        CacheInterceptor interceptor,
        Supplier<CacheUndo> undo,
        Collection<CacheOperation> operations) {
    /** Returns null unless such advice precedes this advisor. A hit of a mere {@code @Cacheable} needs no lock. */
    static CacheAdvice findBefore(Advisor next, Advised proxy, Method method, Class<?> type, BeanFactory beans) {
        return find(
                Arrays.copyOf(proxy.getAdvisors(), proxy.indexOf(next)),
                method,
                type,
                each -> new CacheUndo(each, beans));
    }

    /** Like {@link #findBefore}, for a method with {@link TransactionLock}, and for advice in any place. */
    static CacheAdvice findEvicting(Advised proxy, Method method, Class<?> type, BeanFactory beans) {
        CacheAdvice advice = find(proxy.getAdvisors(), method, type, each -> new CacheEviction(each, beans));
        if (advice == null || !advice.mayAnswer()) return advice;
        throw new IllegalArgumentException("it both reads and changes caches; move @Cacheable to another method");
    }

    private static CacheAdvice find(
            Advisor[] advisors, Method method, Class<?> type, Function<CacheInterceptor, CacheUndo> newUndo) {
        for (Advisor advisor : advisors) {
            if (!(advisor.getAdvice() instanceof CacheInterceptor interceptor)) continue;
            if (!TransactionAdvice.matches(advisor, method, type)) continue;
            var operations = interceptor.getCacheOperationSource().getCacheOperations(method, type);
            if (operations == null || operations.stream().allMatch(CacheableOperation.class::isInstance)) continue;
            Supplier<CacheUndo> undo = SingletonSupplier.of(() -> newUndo.apply(interceptor));
            return new CacheAdvice(advisor, interceptor, undo, operations);
        }
        return null;
    }

    /** Tells whether the cache may answer in place of the method. */
    boolean mayAnswer() {
        return operations.stream().anyMatch(CacheableOperation.class::isInstance);
    }

    boolean onlyEvicts() {
        return operations.stream().allMatch(CacheEvictOperation.class::isInstance);
    }

    /** Runs the advice as Spring would, around the rest of the call. */
    Object around(MethodInvocation call, Futures.Outcome<Object> rest) throws Throwable {
        return interceptor.invoke(new Replay(call.getThis(), call.getMethod(), call.getArguments(), rest));
    }

    /** Runs the evictions that have beforeInvocation. Those are all that Spring runs for a method that throws. */
    void before(MethodInvocation invocation) {
        if (operations.stream().noneMatch(CacheAdvice::isEarly)) return;
        RuntimeException stop = new RuntimeException();
        try {
            replay(interceptor, invocation, () -> {
                throw stop;
            });
        } catch (RuntimeException e) {
            if (e != stop) throw e;
        }
    }

    void after(MethodInvocation invocation, Object result) {
        replay(interceptor, invocation, () -> result);
    }

    /** Call it for a change that precedes the commit of the thread's transaction, if there is one. */
    void evictOnRollback(MethodInvocation invocation, Object result) {
        if (OuterTransactions.isOpen()) replay(undo.get(), invocation, () -> result);
    }

    /** Replaces {@link #after} in the advice of {@link #findEvicting}. */
    void evictAroundCommit(MethodInvocation invocation, Object result) {
        replay(undo.get(), invocation, () -> result);
    }

    private static boolean isEarly(CacheOperation operation) {
        return operation instanceof CacheEvictOperation eviction && eviction.isBeforeInvocation();
    }

    private static void replay(CacheInterceptor interceptor, MethodInvocation call, Futures.Outcome<Object> outcome) {
        try {
            interceptor.invoke(new Replay(call.getThis(), call.getMethod(), call.getArguments(), outcome));
        } catch (Throwable e) {
            ReflectionUtils.rethrowRuntimeException(e);
        }
    }

    /** A call that has this outcome, instead of going on through the proxy. */
    private record Replay(Object getThis, Method getMethod, Object[] getArguments, Futures.Outcome<Object> outcome)
            implements MethodInvocation {
        @Override
        public Object proceed() throws Throwable {
            return outcome.get();
        }

        @Override
        public AccessibleObject getStaticPart() {
            return getMethod;
        }
    }
}
