// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.SpringLocks;
import holdfast.Store;
import java.util.ArrayList;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.ConfigurableTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.util.ClassUtils;

/** Lets each store's locks notice transactions, and each transaction manager tell the running methods of a begin. */
final class TransactionWatch implements BeanPostProcessor, PriorityOrdered {
    private static final boolean HAS_LISTENERS = ClassUtils.isPresent(
            "org.springframework.transaction.TransactionExecutionListener", TransactionWatch.class.getClassLoader());

    private final boolean isStrict;

    TransactionWatch(boolean isStrict) {
        this.isStrict = isStrict;
    }

    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (bean instanceof Store store) SpringLocks.install(store, isStrict);
        if (HAS_LISTENERS && bean instanceof PlatformTransactionManager manager) Listener.addTo(manager);
        return bean;
    }

    private static final class Listener implements TransactionExecutionListener {
        /** The manager's own collection may be immutable. */
        static void addTo(PlatformTransactionManager manager) {
            if (!(manager instanceof ConfigurableTransactionManager configurable)) return;
            var listeners = new ArrayList<>(configurable.getTransactionExecutionListeners());
            listeners.add(new Listener());
            configurable.setTransactionExecutionListeners(listeners);
        }

        @Override
        public void afterBegin(TransactionExecution transaction, Throwable failure) {
            if (failure == null && transaction.isNewTransaction()) LockContext.afterBegin();
        }
    }
}
