// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Store;
import holdfast.internal.locks.GrantState;
import holdfast.internal.spring.locks.SpringLocks;
import holdfast.internal.values.Cancellation;
import java.util.List;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.interceptor.TransactionAttribute;

/**
 * Runs a transactional method in a test, where the store and an H2 database are both in memory. H2 has no guards and no
 * marks, so the store is marked after the commit. That is enough, because both end together with the process.
 */
final class InMemoryRunner extends PlainRunner {
    private final PlatformTransactionManager manager;
    private final TransactionAttribute attribute;

    InMemoryRunner(
            Store store,
            SpringLocks locks,
            Settings settings,
            ResultForm<?> form,
            PlatformTransactionManager manager,
            TransactionAttribute attribute) {
        super(store, locks, settings, form);
        this.manager = manager;
        this.attribute = attribute;
    }

    @Override
    public Object manager() {
        return manager;
    }

    /** It commits in the same cases as {@link GuardedRunner}, so that a test sees what production does. */
    @Override
    Object runMethod(Call call, LockContext context, List<GrantState> grants) throws Exception {
        TransactionStatus status = manager.getTransaction(attribute);
        Object result;
        try {
            locks.guard(grants);
            result = call.runMethod(context);
        } catch (Exception | Error e) {
            boolean isUnfinished = call.key != null || context.hasShownLoss();
            if (isUnfinished || attribute.rollbackOn(e) || status.isRollbackOnly()) manager.rollback(status);
            else manager.commit(status);
            throw e;
        }
        try {
            requireFinished(call, context, result, status);
        } catch (HoldfastException refusal) {
            manager.rollback(status);
            throw refusal;
        }
        manager.commit(status);
        return result;
    }

    /** Throws the reason why a method that has returned must not commit. */
    private void requireFinished(Call call, LockContext context, Object result, TransactionStatus status) {
        if (status.isRollbackOnly()) {
            throw HoldfastException.of("HF_ETRANSACTION", "rolled back, because it was marked rollback-only");
        }
        if (context.hasShownLoss()) {
            throw HoldfastException.of("HF_RETRY", "rolled back, because it has seen the loss of its lock");
        }
        if (call.key == null) return;
        Cancellation.requireNone(call.key);
        form.check(call.key, result);
    }
}
