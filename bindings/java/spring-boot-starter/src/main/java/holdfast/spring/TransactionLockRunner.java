// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.SpringLockIn;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/**
 * Runs a method with {@link TransactionLock} in its caller's transaction, or lets another runner begin one.
 *
 * @param form null without {@link Once}
 */
record TransactionLockRunner(
        LockingManager locking, Settings settings, ResultForm<?> form, boolean requiresNew, Runner alone)
        implements Runner {
    @Override
    public Object manager() {
        return locking.manager();
    }

    @Override
    public Object run(Call call) throws Exception {
        if (ForeignTransactions.isOpen() && (requiresNew || call.key != null)) {
            throw refusal(
                    "has @Once or REQUIRES_NEW, which @DSTransactional would undo; call it outside that transaction");
        }
        if (requiresNew || !locking.canJoin()) return locking.outside(() -> alone.run(call));
        if (settings.isPeriodic()) {
            throw refusal("is a periodic job, which cannot join a transaction; call it outside, or use REQUIRES_NEW");
        }
        Option[] options = call.withWait(settings.lockOptions);
        return locking.join(call.names, () -> form == null ? runMethod(call) : runOnce(call, form), options);
    }

    private <T> Object runOnce(Call call, ResultForm<T> form) throws Exception {
        Callable<T> work = () -> form.wrap().apply(runMethod(call));
        Option[] options = call.withWait(call.onceOptions);
        return form.unwrap().apply(SpringLockIn.onceIn(locking.dataSource(), call.key, form.codec(), work, options));
    }

    private Object runMethod(Call call) throws Exception {
        return call.runMethod(new LockContext(List.of(), manager(), null, CompletableFuture::new));
    }

    private HoldfastException refusal(String problem) {
        return HoldfastException.of("HF_ETRANSACTION", Methods.nameOf(settings.method) + " " + problem, null);
    }
}
