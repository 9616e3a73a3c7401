// SPDX-License-Identifier: MIT
package holdfast.spring;

import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.cache.Cache;
import org.springframework.cache.interceptor.CacheInterceptor;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Finds the entries that Spring's advice changes, and evicts them if the thread's transaction rolls back. That includes
 * evicted entries, because the transaction may have filled them again.
 */
@SuppressWarnings("serial")
class CacheUndo extends CacheInterceptor {
    CacheUndo(CacheInterceptor original, BeanFactory beans) {
        configure(original::getErrorHandler, original::getKeyGenerator, original::getCacheResolver, () -> null);
        setCacheOperationSource(original.getCacheOperationSource());
        setBeanFactory(beans);
        afterSingletonsInstantiated();
    }

    @Override
    protected Cache.ValueWrapper doGet(Cache cache, Object key) {
        return null;
    }

    @Override
    protected void doPut(Cache cache, Object key, Object value) {
        doEvict(cache, key, true);
    }

    @Override
    protected void doEvict(Cache cache, Object key, boolean immediate) {
        schedule(() -> super.doEvict(cache, key, true));
    }

    @Override
    protected void doClear(Cache cache, boolean immediate) {
        schedule(() -> super.doClear(cache, true));
    }

    void schedule(Runnable eviction) {
        TransactionSynchronizationManager.registerSynchronization(new Rollback(eviction));
    }

    /** For a callback after whose exception the transaction would not be rolled back, or not be ended. */
    static void evictOrLog(Runnable eviction) {
        try {
            eviction.run();
        } catch (RuntimeException e) {
            LogFactory.getLog(CacheUndo.class).error("A cache may keep a value that was rolled back or replaced", e);
        }
    }

    /** Its order puts it before the release of the lock. */
    private record Rollback(Runnable eviction) implements TransactionSynchronization {
        @Override
        public int getOrder() {
            return HIGHEST_PRECEDENCE;
        }

        @Override
        public void savepointRollback(Object savepoint) {
            evictOrLog(eviction);
        }

        @Override
        public void afterCompletion(int status) {
            if (status != STATUS_COMMITTED) eviction.run();
        }
    }
}
