// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.spring.internal.selfcalls.SelfCalls;
import holdfast.spring.internal.selfcalls.ThreadLocks;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.Advisor;
import org.springframework.aop.Pointcut;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AopInfrastructureBean;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.ComposablePointcut;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.aop.support.StaticMethodMatcher;
import org.springframework.aop.support.StaticMethodMatcherPointcutAdvisor;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.config.SmartInstantiationAwareBeanPostProcessor;
import org.springframework.core.Ordered;
import org.springframework.util.ClassUtils;
import org.springframework.util.function.SingletonSupplier;

/**
 * Checks each annotated method, and puts its advice into the bean's proxy, directly outside the transaction's advice.
 * No order could do that: Spring Retry's advice has the number next to the transaction's, and both can be changed.
 */
final class LockPostProcessor implements SmartInstantiationAwareBeanPostProcessor, SmartInitializingSingleton, Ordered {
    private static final String SWITCH = "; if the code is right as it is, set holdfast.check-self-calls=false";

    private final ConfigurableListableBeanFactory beans;
    private final Switches switches;
    private final Translation translation;
    private final Map<Class<?>, List<String>> selfCalls = new ConcurrentHashMap<>();
    /** The beans of a circular reference. Their proxies are made early, and do not come by again. */
    private final Set<String> earlyBeans = ConcurrentHashMap.newKeySet();
    /** The parts to make at the end of the start, so that their errors show then. It is null afterwards. */
    private List<Supplier<?>> unchecked = new ArrayList<>();
    /** It is chosen at the end of the start, because asking for its registry any sooner could close a circle. */
    private volatile CallObserver observer = CallObserver.NONE;

    LockPostProcessor(ConfigurableListableBeanFactory beans, Switches switches, Translation translation) {
        this.beans = beans;
        this.switches = switches;
        this.translation = translation;
    }

    /** It follows the processor that makes the proxies. */
    @Override
    public int getOrder() {
        return HIGHEST_PRECEDENCE + 1;
    }

    @Override
    public Object getEarlyBeanReference(Object bean, String name) {
        earlyBeans.add(name);
        return process(bean, name);
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        return earlyBeans.remove(name) ? bean : process(bean, name);
    }

    @Override
    public void afterSingletonsInstantiated() {
        takeUnchecked().forEach(Supplier::get);
        beans.getBean(Databases.class).requireSchemas();
        observer = CallObserver.of(beans);
    }

    private Object process(Object bean, String name) {
        if (bean instanceof AopInfrastructureBean) return bean; // such as a scoped proxy, whose target comes by itself
        Class<?> type = ClassUtils.getUserClass(AopUtils.getTargetClass(bean));
        List<Method> methods = Methods.annotatedIn(type);
        if (methods.isEmpty() && !locksByHand(bean, type)) return bean;
        List<String> calls = selfCallsOf(bean, type);
        for (Method method : methods) explained(method, () -> advise(bean, method, type));
        Advised proxy = (Advised) bean;
        if (!calls.isEmpty()) throw new IllegalStateException(String.join("\n", calls) + SWITCH);
        if (methods.isEmpty()) return bean;
        proxy.removeAdvisor(placeholderOf(proxy));
        beans.registerDependentBean(HoldfastAutoConfiguration.RUNNERS, name); // the store outlives the bean
        return bean;
    }

    /** Such a bean may call its own transactional method under the lock. */
    private boolean locksByHand(Object bean, Class<?> type) {
        return switches.checksSelfCalls()
                && bean instanceof Advised
                && !Coroutines.areIn(type)
                && ThreadLocks.areIn(type);
    }

    /** It needs the proxy as Spring has made it. */
    private List<String> selfCallsOf(Object bean, Class<?> type) {
        if (!switches.checksSelfCalls() || !(bean instanceof Advised proxy)) return List.of();
        if (Coroutines.areIn(type)) return Coroutines.ownCallsIn(type);
        return selfCalls.computeIfAbsent(
                type, each -> SelfCalls.in(each, method -> TransactionAdvice.writableAttribute(proxy, method, each)));
    }

    private Advisor advise(Object bean, Method method, Class<?> type) {
        Methods.requireLockable(method, type);
        Advised proxy = requireProxy(bean, method, type);
        TransactionAdvice found = findOrImplyTransaction(proxy, method, type);
        if (found != null && Completion.of(method) != Completion.RETURN) found.requireNoGuardNeeded(method);
        TransactionAdvice transaction = found != null && runsTransaction(found, method) ? found : null;
        Settings settings = new Settings(method, beans, transaction != null);
        if (transaction != null) transaction.requireGuardable(settings.isOnce());
        else if (switches.hasGuards() && !settings.isLockOnly()) ForeignTransactions.requireNoneOn(method);

        Advisor next = found != null ? found.advisor() : placeholderOf(proxy);
        if (transaction == null) next = outermostTransaction(proxy, next, method, type);
        CacheAdvice cache = settings.hasTransactionLock()
                ? CacheAdvice.findEvicting(proxy, method, type, beans)
                : CacheAdvice.findBefore(next, proxy, method, type, beans);
        if (cache != null) exclude(proxy, cache.advisor(), method, type);
        MethodInterceptor advice = settings.completion.isAsync()
                ? newAsyncAdvice(settings, cache, found != null && found.needsTransaction())
                : newAdvice(settings, cache, type, transaction);
        Advisor advisor = new MethodAdvisor(method, type, advice);
        checkAtEndOfStart(settings.prefixes);
        proxy.addAdvisor(proxy.indexOf(next), advisor);
        if (transaction != null) adviseTransaction(proxy, transaction, method, type);
        return advisor;
    }

    private MethodInterceptor newAsyncAdvice(Settings settings, CacheAdvice cache, boolean hasTransaction) {
        Supplier<AsyncCall.Terms> terms = fromRunners(settings, all -> all.termsOf(settings));
        return new AsyncAdvice(settings, cache, hasTransaction, translation, terms);
    }

    private MethodInterceptor newAdvice(
            Settings settings, CacheAdvice cache, Class<?> type, TransactionAdvice transaction) {
        Supplier<Runner> runner = fromRunners(settings, all -> all.of(settings, type, transaction));
        Supplier<Standbys> standbys = SingletonSupplier.of(() -> beans.getBean(Standbys.class));
        return new LockAdvice(settings, cache, translation, runner, standbys, () -> observer);
    }

    private <T> Supplier<T> fromRunners(Settings settings, Function<Runners, T> choice) {
        Supplier<T> part = SingletonSupplier.of(
                () -> explained(settings.method, () -> choice.apply(beans.getBean(Runners.class))));
        checkAtEndOfStart(part);
        return part;
    }

    /** Otherwise the lock lies around Spring's own advice, as it does around a method without a transaction. */
    private static boolean runsTransaction(TransactionAdvice advice, Method method) {
        if (!Methods.isOnlyLocked(method)) return advice.needsTransaction();
        return advice.beginsTransaction() && !advice.attribute().isReadOnly() && !Methods.isLockOnly(method);
    }

    /** An implied transaction lies inside all other advice, which may choose the database or begin a transaction. */
    private TransactionAdvice findOrImplyTransaction(Advised proxy, Method method, Class<?> type) {
        TransactionAdvice found = TransactionAdvice.find(proxy, method, type);
        if (found != null || !Methods.hasTransactionLock(method)) return found;
        proxy.addAdvisor(new MethodAdvisor(method, type, new ImpliedTransaction(beans)));
        return TransactionAdvice.find(proxy, method, type);
    }

    private void adviseTransaction(Advised proxy, TransactionAdvice transaction, Method method, Class<?> type) {
        int inside = proxy.indexOf(transaction.advisor()) + 1;
        proxy.addAdvisor(inside, new MethodAdvisor(method, type, new RollbackWatch()));
        if (!transaction.requiresNew()) return;
        proxy.addAdvisor(inside, new MethodAdvisor(method, type, transaction.joining()));
        exclude(proxy, transaction.advisor(), method, type);
    }

    /** Takes one method of this proxy away from an advisor, which other beans share. */
    private static void exclude(Advised proxy, Advisor advisor, Method method, Class<?> type) {
        Pointcut all = advisor instanceof PointcutAdvisor limited ? limited.getPointcut() : Pointcut.TRUE;
        Pointcut others = new ComposablePointcut(all).intersection(new StaticMethodMatcher() {
            @Override
            public boolean matches(Method called, Class<?> targetClass) {
                return !isImplementedBy(called, method, type);
            }
        });
        proxy.replaceAdvisor(advisor, new DefaultPointcutAdvisor(others, advisor.getAdvice()));
    }

    /** Returns another library's advice for transactions if it precedes this advisor, and otherwise the advisor. */
    private static Advisor outermostTransaction(Advised proxy, Advisor advisor, Method method, Class<?> type) {
        return Arrays.stream(proxy.getAdvisors(), 0, proxy.indexOf(advisor))
                .filter(each -> ForeignTransactions.isAdvice(each) && TransactionAdvice.matches(each, method, type))
                .findFirst()
                .orElse(advisor);
    }

    private static Advised requireProxy(Object bean, Method method, Class<?> type) {
        if (!(bean instanceof Advised proxy) || placeholderOf(proxy) == null) {
            throw new IllegalArgumentException("Spring has given its bean no proxy; do not turn spring.aop.auto off");
        }
        boolean isReachable = !AopUtils.isJdkDynamicProxy(bean)
                || Arrays.stream(proxy.getProxiedInterfaces())
                        .flatMap(each -> Arrays.stream(each.getMethods()))
                        .anyMatch(each -> isImplementedBy(each, method, type));
        if (isReachable) return proxy;
        throw new IllegalArgumentException("its bean's proxy has only the methods of its interfaces; declare it there");
    }

    private static boolean isImplementedBy(Method called, Method implementation, Class<?> type) {
        return AopUtils.getMostSpecificMethod(called, type).equals(implementation);
    }

    private static Advisor placeholderOf(Advised proxy) {
        return Arrays.stream(proxy.getAdvisors())
                .filter(Placeholder.class::isInstance)
                .findFirst()
                .orElse(null);
    }

    private synchronized void checkAtEndOfStart(Supplier<?> part) {
        if (unchecked != null) unchecked.add(part);
    }

    private synchronized List<Supplier<?>> takeUnchecked() {
        List<Supplier<?>> parts = unchecked;
        unchecked = null;
        return parts;
    }

    /** Adds the method's name to a refusal. */
    private static <T> T explained(Method method, Supplier<T> step) {
        try {
            return step.get();
        } catch (IllegalArgumentException e) {
            String annotation = Methods.hasTransactionLock(method) ? "@TransactionLock" : "@Locked or @Once";
            String place = annotation + " cannot take effect on " + Methods.nameOf(method);
            throw new IllegalStateException(place + ": " + e.getMessage(), e.getCause());
        }
    }

    @SuppressWarnings("serial")
    private static final class MethodAdvisor extends StaticMethodMatcherPointcutAdvisor {
        private final Method method;
        private final Class<?> type;

        MethodAdvisor(Method method, Class<?> type, MethodInterceptor advice) {
            super(advice);
            this.method = method;
            this.type = type;
        }

        @Override
        public boolean matches(Method called, Class<?> targetClass) {
            return isImplementedBy(called, method, type);
        }
    }
}
