// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.internal.base.Work;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.spring.transactions.SpringOnce;
import holdfast.internal.values.Encoding;
import java.util.List;
import java.util.Map;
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
        Option[] options = call.withWait(call.lockOptions);
        return locking.join(call.names, () -> form == null ? runMethod(call) : runOnce(call, form), options);
    }

    private <T> Object runOnce(Call call, ResultForm<T> form) throws Exception {
        Work<T, Exception> work = () -> form.wrap().apply(runMethod(call));
        Map<String, Object> options = Bridge.membersOf(call.withWait(call.onceOptions));
        Encoding<T> encoding = Bridge.encodingOf(form.codec());
        return form.unwrap().apply(SpringOnce.run(locking.dataSource(), call.key, encoding, work, options));
    }

    private Object runMethod(Call call) throws Exception {
        return call.runMethod(new LockContext(List.of(), manager(), null, CompletableFuture::new));
    }

    private HoldfastException refusal(String problem) {
        return HoldfastException.of("HF_ETRANSACTION", Methods.nameOf(settings.method) + " " + problem);
    }
}
