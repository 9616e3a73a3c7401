// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.lang.reflect.Method;
import java.util.List;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.Advisor;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.aop.framework.Advised;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.interceptor.DelegatingTransactionAttribute;
import org.springframework.transaction.interceptor.NoRollbackRuleAttribute;
import org.springframework.transaction.interceptor.RuleBasedTransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAttributeSource;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.function.SingletonSupplier;

/**
 * The advice with which a bean's proxy makes a method transactional. It is read from the proxy, so it also covers an
 * annotation on the class, that of Jakarta, and rules by the name of the method.
 */
record TransactionAdvice(
        Advisor advisor, TransactionInterceptor interceptor, TransactionAttribute attribute, Class<?> targetClass) {
    private static final List<String> ANNOTATIONS =
            List.of("org.springframework.transaction.annotation.Transactional", "jakarta.transaction.Transactional");

    /** Returns null if the method has no such advice. Throws IllegalArgumentException if it should have one. */
    static TransactionAdvice find(Advised proxy, Method method, Class<?> targetClass) {
        TransactionAdvice advice = lookUp(proxy, method, targetClass);
        if (advice == null && ANNOTATIONS.stream().anyMatch(annotation -> Methods.has(method, annotation))) {
            throw new IllegalArgumentException("its @Transactional is not applied by a proxy, so it would get no "
                    + "guard; the application needs a transaction manager, and @EnableTransactionManagement in its "
                    + "default mode");
        }
        return advice;
    }

    /** Returns null unless the method runs in a transaction that can write. */
    static TransactionAttribute writableAttribute(Advised proxy, Method method, Class<?> targetClass) {
        TransactionAdvice advice = lookUp(proxy, method, targetClass);
        if (advice == null && Methods.hasTransactionLock(method)) return ImpliedTransaction.ATTRIBUTE;
        boolean canWrite = advice != null && advice.needsTransaction() && !advice.attribute.isReadOnly();
        return canWrite ? advice.attribute : null;
    }

    private static TransactionAdvice lookUp(Advised proxy, Method method, Class<?> targetClass) {
        for (Advisor advisor : proxy.getAdvisors()) {
            if (!(advisor.getAdvice() instanceof TransactionInterceptor interceptor)) continue;
            TransactionAttributeSource source = interceptor.getTransactionAttributeSource();
            if (source == null || !matches(advisor, method, targetClass)) continue;
            TransactionAttribute attribute = source.getTransactionAttribute(method, targetClass);
            if (attribute != null) return new TransactionAdvice(advisor, interceptor, attribute, targetClass);
        }
        return null;
    }

    static boolean matches(Advisor advisor, Method method, Class<?> targetClass) {
        return !(advisor instanceof PointcutAdvisor limited)
                || limited.getPointcut().getMethodMatcher().matches(method, targetClass);
    }

    /** Tells whether the method runs in a transaction when its caller has none, or demands one from its caller. */
    boolean needsTransaction() {
        return switch (attribute.getPropagationBehavior()) {
            case TransactionDefinition.PROPAGATION_SUPPORTS,
                    TransactionDefinition.PROPAGATION_NOT_SUPPORTED,
                    TransactionDefinition.PROPAGATION_NEVER -> false;
            default -> true;
        };
    }

    boolean beginsTransaction() {
        return attribute.getPropagationBehavior() == TransactionDefinition.PROPAGATION_REQUIRED || requiresNew();
    }

    boolean requiresNew() {
        return attribute.getPropagationBehavior() == TransactionDefinition.PROPAGATION_REQUIRES_NEW;
    }

    /** Returns advice with the same rules that joins the runner's new transaction, instead of beginning another. */
    @SuppressWarnings("serial")
    MethodInterceptor joining() {
        TransactionAttribute required = new DelegatingTransactionAttribute(attribute) {
            @Override
            public int getPropagationBehavior() {
                return PROPAGATION_REQUIRED;
            }
        };
        TransactionAttributeSource source = (method, type) -> required;
        Supplier<TransactionInterceptor> advice =
                SingletonSupplier.of(() -> new TransactionInterceptor((TransactionManager) manager(), source));
        return invocation -> advice.get().invoke(invocation);
    }

    /** Throws IllegalArgumentException unless the method would join a guarded transaction, and can write there. */
    void requireGuardable(boolean isOnce) {
        if (!beginsTransaction()) {
            throw new IllegalArgumentException("its propagation is not supported; use REQUIRED or REQUIRES_NEW");
        }
        if (attribute.isReadOnly()) {
            throw new IllegalArgumentException(
                    "its transaction is read-only, but a mark or a transaction lock is a write; remove readOnly");
        }
        if (isOnce && hasNoRollbackRule()) {
            throw new IllegalArgumentException("noRollbackFor would commit the work of a failed call, which the next "
                    + "call would repeat; return a result for that case instead of throwing");
        }
    }

    /** For a method whose work ends after its return. Throws IllegalArgumentException if its transaction can write. */
    void requireNoGuardNeeded(Method method) {
        if (!needsTransaction() || attribute.isReadOnly() || Methods.isLockOnly(method)) return;
        throw new IllegalArgumentException("it is reactive or asynchronous, so its transaction can have no guard; "
                + "give lockOnly, which holds the lock until after the commit, but refuses no late holder; with JDBC, "
                + "call a @Transactional method of another bean instead, which is guarded");
    }

    private boolean hasNoRollbackRule() {
        return attribute instanceof RuleBasedTransactionAttribute rules
                && rules.getRollbackRules().stream().anyMatch(NoRollbackRuleAttribute.class::isInstance);
    }

    /**
     * Asks the interceptor which manager it will use. Its rules differ among Spring's versions, and with a wrong guess
     * the method would run in a second transaction, beside the guarded one.
     */
    PlatformTransactionManager manager() {
        Method determine = ReflectionUtils.findMethod(
                TransactionAspectSupport.class, "determineTransactionManager", TransactionAttribute.class, Class.class);
        ReflectionUtils.makeAccessible(determine);
        Object manager = ReflectionUtils.invokeMethod(determine, interceptor, attribute, targetClass);
        if (manager instanceof PlatformTransactionManager blocking) return blocking;
        throw new IllegalArgumentException("its transaction manager is reactive, and a guard needs JDBC");
    }
}
