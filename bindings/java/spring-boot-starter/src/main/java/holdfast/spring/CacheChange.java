// SPDX-License-Identifier: MIT
package holdfast.spring;

import org.aopalliance.intercept.MethodInvocation;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The change that one call makes to Spring's caches, while it still has its lock. */
final class CacheChange {
    /** Null if the method changes no cache. */
    private final CacheAdvice advice;

    private final boolean hasTransactionLock;
    private boolean isMade;
    private RuntimeException failure;

    CacheChange(CacheAdvice advice, boolean hasTransactionLock) {
        this.advice = advice;
        this.hasTransactionLock = hasTransactionLock;
    }

    /** Runs the method. In its caller's transaction the cache changes at once, because that caller may read it next. */
    Object around(MethodInvocation invocation, boolean ownsTransaction) throws Throwable {
        if (advice == null) return invocation.proceed();
        if (advice.mayAnswer()) {
            Object answer = advice.interceptor().invoke(invocation);
            advice.evictOnRollback(invocation, answer);
            return answer;
        }
        advice.before(invocation);
        Object result = invocation.proceed();
        if (ownsTransaction && !hasTransactionLock) afterCommit(() -> make(invocation, result));
        else make(invocation, result);
        return result;
    }

    /** A repeat of done work evicts too, since the first call may have died after its commit. Its result may be old. */
    void finish(MethodInvocation invocation, Object result) {
        if (advice != null && !isMade && advice.onlyEvicts()) make(invocation, result);
        if (failure != null) throw failure;
    }

    /** A failure waits for {@link #finish}, so that work which is done gets its mark. */
    private void make(MethodInvocation invocation, Object result) {
        isMade = true;
        try {
            if (hasTransactionLock) {
                advice.evictAroundCommit(invocation, result);
            } else {
                advice.evictOnRollback(invocation, result);
                advice.after(invocation, result);
            }
        } catch (RuntimeException e) {
            failure = e;
        }
    }

    /** In Spring's afterCommit(), a transaction-aware cache would wait for a further commit, and so never change. */
    private static void afterCommit(Runnable action) {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public int getOrder() {
                return HIGHEST_PRECEDENCE;
            }

            @Override
            public void afterCompletion(int status) {
                if (status == STATUS_COMMITTED) action.run();
            }
        });
    }
}
