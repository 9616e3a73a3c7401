// SPDX-License-Identifier: MIT
package holdfast.spring;

import org.springframework.beans.factory.BeanFactory;
import org.springframework.cache.interceptor.CacheInterceptor;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Evicts the entries that Spring's advice would change, for a method with {@link TransactionLock}. The commit frees
 * that lock, so the next holder could read an entry before a later eviction, and a later put could overwrite its value.
 */
@SuppressWarnings("serial")
final class CacheEviction extends CacheUndo {
    CacheEviction(CacheInterceptor original, BeanFactory beans) {
        super(original, beans);
    }

    /** Until the transaction has ended, any reader may fill the entry again. */
    @Override
    void schedule(Runnable eviction) {
        eviction.run();
        if (ForeignTransactions.isOpen()) ForeignTransactions.register(new AroundEnd(eviction));
        if (!TransactionSynchronizationManager.isSynchronizationActive()) return;
        TransactionSynchronizationManager.registerSynchronization(new AroundEnd(eviction));
        super.schedule(eviction);
    }

    private record AroundEnd(Runnable eviction) implements TransactionSynchronization {
        @Override
        public void beforeCompletion() {
            evictOrLog(eviction);
        }

        @Override
        public void afterCompletion(int status) {
            evictOrLog(eviction);
        }
    }
}
