// SPDX-License-Identifier: MIT
package holdfast.spring;

import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.AbstractTransactionStatus;

/**
 * Lies directly inside the transaction's advice, and notices that a method has itself called setRollbackOnly(). Further
 * out, that looks like the failure of an inner method which was caught, and which must not pass for a success.
 */
final class RollbackWatch implements MethodInterceptor {
    private static final String IS_REQUESTED = RollbackWatch.class.getName();

    /** Carries a method's result through the runner, which rolls back and marks nothing done. */
    @SuppressWarnings("serial")
    static final class Requested extends RuntimeException {
        final transient Object result;

        Requested(Object result) {
            super("the method has called setRollbackOnly()");
            this.result = result;
        }
    }

    @Override
    public Object invoke(MethodInvocation invocation) throws Throwable {
        Object result = invocation.proceed();
        if (ForeignTransactions.isOpenAlone()) return result;
        boolean isRequested =
                TransactionAspectSupport.currentTransactionStatus() instanceof AbstractTransactionStatus own
                        && own.isLocalRollbackOnly();
        ((ProxyMethodInvocation) invocation).setUserAttribute(IS_REQUESTED, isRequested);
        return result;
    }

    static boolean isRequestedIn(ProxyMethodInvocation invocation) {
        return Boolean.TRUE.equals(invocation.getUserAttribute(IS_REQUESTED));
    }
}
