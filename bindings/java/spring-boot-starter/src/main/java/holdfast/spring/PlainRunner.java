// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import holdfast.ThreadLock;
import holdfast.internal.locks.GrantState;
import holdfast.internal.spring.locks.SpringLocks;
import holdfast.internal.values.Cancellation;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.springframework.util.Assert;

/** Runs a method that has no transaction of its own. The store keeps the mark. */
class PlainRunner implements Runner {
    static final String MOCKED_STORE = "the Store is a mock, which cannot lock; test with holdfast.url=memory: instead";

    private final Store store;
    private final Settings settings;
    final SpringLocks locks;
    /** Null without {@link Once}. */
    final ResultForm<?> form;

    PlainRunner(Store store, SpringLocks locks, Settings settings, ResultForm<?> form) {
        this.store = store;
        this.locks = locks;
        this.settings = settings;
        this.form = form;
    }

    @Override
    public Object manager() {
        return null;
    }

    @Override
    public Object run(Call call) throws Exception {
        try {
            return call.key == null ? lockAndRun(call, null) : runOnce(call, form);
        } catch (InterruptedException e) {
            if (call.hasBegun()) throw e;
            throw Cancellation.of("the wait for the lock", e);
        }
    }

    /** Runs under all locks of the call. */
    Object runMethod(Call call, LockContext context, List<GrantState> grants) throws Exception {
        if (!call.names.isEmpty() && !settings.isLockOnly()) context.onBegin(() -> locks.afterBegin(grants));
        Object result = call.runMethod(context);
        if (call.key == null || !context.hasRequestedRollback()) return result;
        if (!context.hasCommitted()) throw new RollbackWatch.Requested(result);
        String text = Methods.nameOf(settings.method) + " is not done, because one transaction inside it has called "
                + "setRollbackOnly(), although another has committed; if that counts as a success, let the first "
                + "throw an exception instead, and catch it";
        throw HoldfastException.of("HF_ETRANSACTION", text);
    }

    private <T> Object runOnce(Call call, ResultForm<T> form) throws Exception {
        List<Option> ofStore = new ArrayList<>(call.onceOptions);
        // In a test on H2, the store stands in for the database, and can keep no mark longer than this.
        if (settings.keepsForever()) ofStore.add(Option.keep(Duration.ofDays(366)));
        Option[] options = call.withWait(ofStore);
        T result = store.once(call.key, form.codec(), job -> form.wrap().apply(lockAndRun(call, job)), options);
        if (call.loss != null) throw call.loss;
        return form.unwrap().apply(result);
    }

    /** The grant of a job is the lock of its key already. Without a job, it is null. */
    private Object lockAndRun(Call call, Grant job) throws Exception {
        try (HeldLocks held = new HeldLocks(job)) {
            acquireAll(call, held);
            String period = job == null ? null : job.period();
            List<String> guarded = settings.isLockOnly() ? List.of() : call.names;
            LockContext context = new LockContext(guarded, manager(), period, held::lost);
            Object result = runMethod(call, context, held.grants);
            if (context.hasCommitted() && !context.hasShownLoss()) releaseAfterCommit(held, call);
            return result;
        }
    }

    /** An error, or a missing mark, would make the caller repeat work that the guards have accepted. */
    private void releaseAfterCommit(HeldLocks held, Call call) {
        try {
            held.close();
        } catch (HoldfastException.Lost e) {
            if (locks.haveGuardsAccepted(held.grants)) return;
            if (call.key == null) throw e;
            call.loss = e;
        }
    }

    private void acquireAll(Call call, HeldLocks held) throws Exception {
        List<String> names = new ArrayList<>(call.names);
        names.removeIf(name -> name.equals(call.key));
        locks.acquireAsOne(names, () -> {
            for (String name : names) acquire(name, call, held);
            return null;
        });
    }

    /** The thread owns the lock, so the method can enter it again through {@link Store#asLock}. */
    private void acquire(String name, Call call, HeldLocks held) throws InterruptedException {
        ThreadLock lock = store.asLock(name, call.withWait(settings.lockOptions));
        Assert.state(lock != null, MOCKED_STORE);
        GrantState kept = locks.keptGrant(name);
        if (kept != null) {
            held.grants.add(kept);
            return;
        }
        lock.lockInterruptibly();
        held.add(lock);
    }
}
