// SPDX-License-Identifier: MIT
package holdfast.spring;

import java.util.List;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.annotation.TransactionManagementConfigurer;
import org.springframework.transaction.interceptor.RollbackRuleAttribute;
import org.springframework.transaction.interceptor.RuleBasedTransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.util.function.SingletonSupplier;

/** The transaction of a method that has {@link TransactionLock} without {@code @Transactional}. */
@SuppressWarnings("serial")
final class ImpliedTransaction extends TransactionInterceptor {
    static final TransactionAttribute ATTRIBUTE = new RuleBasedTransactionAttribute(
            TransactionDefinition.PROPAGATION_REQUIRED, List.of(new RollbackRuleAttribute(Throwable.class)));

    private final Supplier<TransactionManager> manager;

    ImpliedTransaction(BeanFactory beans) {
        setTransactionAttributeSource((method, type) -> ATTRIBUTE);
        manager = SingletonSupplier.of(() -> defaultManager(beans));
    }

    private static TransactionManager defaultManager(BeanFactory beans) {
        var configurer =
                beans.getBeanProvider(TransactionManagementConfigurer.class).getIfAvailable();
        if (configurer != null) return configurer.annotationDrivenTransactionManager();
        TransactionManager only =
                beans.getBeanProvider(TransactionManager.class).getIfUnique();
        if (only != null) return only;
        throw new IllegalArgumentException(
                "it needs a transaction manager; declare one, or choose one with @Transactional");
    }

    @Override
    public TransactionManager getTransactionManager() {
        return manager.get();
    }

    /** Inside {@code @DSTransactional}, a transaction of Spring would send all statements to the first database. */
    @Override
    public Object invoke(MethodInvocation invocation) throws Throwable {
        return ForeignTransactions.isOpenAlone() ? invocation.proceed() : super.invoke(invocation);
    }
}
