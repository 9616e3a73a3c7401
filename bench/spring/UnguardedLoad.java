// SPDX-License-Identifier: MIT
package cabinets;

import holdfast.Store;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.context.ApplicationContext;
import org.springframework.transaction.support.TransactionTemplate;

/** {@link Load} for the code of redisson/ with Holdfast's lock in the place of Redisson's. It has no guard. */
final class UnguardedLoad {
    private UnguardedLoad() {}

    public static void main(String[] arguments) throws Exception {
        Load.serve(arguments, UnguardedLoad::settlerOf);
    }

    private static Load.Settler settlerOf(ApplicationContext context) {
        Store store = context.getBean(Store.class);
        TransactionTemplate transaction = context.getBean(TransactionTemplate.class);
        Settlement withoutAdvice = (Settlement) AopProxyUtils.getSingletonTarget(context.getBean(Settlement.class));
        return (account, order) -> {
            Lock lock = store.asLock("account:" + account);
            if (!lock.tryLock(3, TimeUnit.SECONDS)) return "processing";
            try {
                return transaction.execute(status -> withoutAdvice.settle(account, order));
            } finally {
                lock.unlock();
            }
        };
    }
}
