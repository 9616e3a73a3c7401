// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Store;
import holdfast.internal.base.Libraries;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.spring.locks.SpringLocks;
import holdfast.internal.spring.sessions.Sessions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.PriorityOrdered;
import org.springframework.transaction.ConfigurableTransactionManager;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.AbstractTransactionStatus;

/** Lets each store's locks notice transactions, and each transaction manager report its begins and ends. */
final class TransactionWatch implements BeanPostProcessor, PriorityOrdered {
    private static final boolean HAS_WEB =
            Libraries.find("org.springframework.web.context.request.RequestAttributes") != null;

    final OuterTransactions outer = new OuterTransactions();

    private final boolean hasGuards;
    private final List<SpringLocks> stores = new CopyOnWriteArrayList<>();

    TransactionWatch(Switches switches) {
        hasGuards = switches.hasGuards();
        if (!hasGuards) LogFactory.getLog(TransactionWatch.class).warn(WithoutGuards.WARNING);
    }

    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (bean instanceof Store store) watch(store);
        if (bean instanceof AbstractPlatformTransactionManager manager) outer.add(manager);
        if (bean instanceof PlatformTransactionManager manager) Listener.addTo(manager, stores);
        return bean;
    }

    private void watch(Store store) {
        SpringLocks locks = SpringLocks.install(Bridge.clientOf(store));
        if (!hasGuards) locks.turnGuardsOff();
        locks.watchCompleted(() -> outer.findCompleted() != null);
        locks.watchForeign(ForeignTransactions::isOpen);
        if (HAS_WEB) locks.watchRequests(WebRequests::atEnd);
        stores.add(locks);
    }

    private record Listener(PlatformTransactionManager manager, List<SpringLocks> stores)
            implements TransactionExecutionListener {
        /** The manager's own collection may be immutable. */
        static void addTo(PlatformTransactionManager manager, List<SpringLocks> stores) {
            if (!(manager instanceof ConfigurableTransactionManager configurable)) return;
            var listeners = new ArrayList<>(configurable.getTransactionExecutionListeners());
            listeners.add(new Listener(manager, stores));
            configurable.setTransactionExecutionListeners(listeners);
        }

        @Override
        public void beforeBegin(TransactionExecution transaction) {
            stores.forEach(SpringLocks::beforeConnect);
        }

        @Override
        public void afterBegin(TransactionExecution transaction, Throwable failure) {
            stores.forEach(SpringLocks::afterConnect);
            if (failure != null || !transaction.isNewTransaction()) return;
            OuterTransactions.noteBegin(manager);
            Sessions.afterBegin();
            LockContext.afterBegin();
            stores.forEach(SpringLocks::afterBegin);
        }

        @Override
        public void afterCommit(TransactionExecution transaction, Throwable failure) {
            if (failure == null && canWrite(transaction)) LockContext.noteCommit();
        }

        @Override
        public void afterRollback(TransactionExecution transaction, Throwable failure) {
            boolean isRequested = transaction instanceof AbstractTransactionStatus own && own.isLocalRollbackOnly();
            if (isRequested && canWrite(transaction)) LockContext.noteRequestedRollback();
        }

        private static boolean canWrite(TransactionExecution transaction) {
            return transaction.isNewTransaction() && !transaction.isReadOnly();
        }
    }
}
