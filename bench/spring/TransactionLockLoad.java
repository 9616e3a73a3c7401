// SPDX-License-Identifier: MIT
package cabinets;

import holdfast.spring.TransactionLock;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** {@link Load} for the code of mybatis/ with a transaction lock in the place of the store's. */
@Service
class TransactionLockLoad {
    private final Settlement withoutAdvice;

    TransactionLockLoad(Settlement settlement) {
        withoutAdvice = (Settlement) AopProxyUtils.getSingletonTarget(settlement);
    }

    public static void main(String[] arguments) throws Exception {
        Load.serve(arguments, context -> context.getBean(TransactionLockLoad.class)::settle);
    }

    @TransactionLock(key = "'account:' + #account", waitAtMost = "3s")
    @Transactional
    public String settle(long account, long order) {
        return withoutAdvice.settle(account, order);
    }
}
