// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.locks.GrantState;
import holdfast.internal.spring.locks.SpringLocks;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Runs a method inside its caller's transaction. Another runner takes the call if that transaction is absent or has
 * completed, or if the method has REQUIRES_NEW.
 */
record JoiningRunner(SpringLocks locks, OuterTransactions outer, Settings settings, boolean requiresNew, Runner alone)
        implements Runner {
    @Override
    public Object manager() {
        return alone.manager();
    }

    @Override
    public Object run(Call call) throws Exception {
        PlatformTransactionManager completed = outer.findCompleted();
        if (completed != null) return OuterTransactions.suspend(completed, () -> runAlone(call));
        if (requiresNew) return runInNewTransaction(call);
        if (call.key == null && LockContext.holds(call.names, manager())) return reenter(call);
        if (!TransactionSynchronizationManager.isActualTransactionActive()) return runAlone(call);
        if (call.key != null) throw cannotJoin("which could undo work that is marked as done");
        if (!OuterTransactions.isOpen() && !locks.canJoin()) throw cannotJoin("which may have completed already");
        if (!TransactionSynchronizationManager.isCurrentTransactionReadOnly()) return joinAndRun(call);
        if (manager() != null) throw cannotJoin("which is read-only");
        return runAlone(call);
    }

    private Object reenter(Call call) throws Exception {
        locks.reenter();
        return call.proceed();
    }

    private Object runInNewTransaction(Call call) throws Exception {
        try {
            return OuterTransactions.suspend((PlatformTransactionManager) manager(), () -> runAlone(call));
        } finally {
            if (call.hasBegun()) locks.afterNewTransaction(call.names, name(), optionsOf(call));
        }
    }

    private Object runAlone(Call call) throws Exception {
        if (ForeignTransactions.isOpen()) {
            throw refusal(name() + " was called inside @DSTransactional, which can roll back after the release and "
                    + "the mark; use @TransactionLock, or call it outside that transaction");
        }
        call.ownsTransaction = manager() != null;
        return alone.run(call);
    }

    private Object joinAndRun(Call call) throws Exception {
        if (!sharesTransaction()) throw cannotJoin("which belongs to another manager");
        List<GrantState> grants = join(call);
        LockContext context = new LockContext(call.names, manager(), null, () -> GrantState.lossOf(grants));
        long beganNanos = System.nanoTime();
        try {
            return call.runMethod(context);
        } finally {
            Duration worked = Duration.ofNanos(System.nanoTime() - beganNanos);
            locks.afterJoinedWork(call.names);
            if (context.hasShownLoss()) locks.afterLoss(name(), grants, optionsOf(call), worked);
        }
    }

    /** Under another manager, the method would begin a second transaction, which has no guard. */
    private boolean sharesTransaction() {
        return !(manager() instanceof PlatformTransactionManager own) || OuterTransactions.hasTransaction(own);
    }

    /** The wait for a transaction's first lock is no deadlock, so a retry would not help. */
    private List<GrantState> join(Call call) {
        Map<String, Object> options = optionsOf(call);
        boolean reportsBusy = settings.whenBusy == Settings.WhenBusy.SKIP || !locks.canJoin();
        return reportsBusy ? locks.joinUnlessBusy(call.names, options) : locks.join(call.names, options);
    }

    private Map<String, Object> optionsOf(Call call) {
        return Bridge.membersOf(call.withWait(settings.lockOptions));
    }

    private HoldfastException cannotJoin(String reason) {
        String caller = TransactionSynchronizationManager.getCurrentTransactionName();
        String message = name() + " was called inside the transaction " + (caller == null ? "of its caller" : caller)
                + ", " + reason + "; call it outside that transaction, or give it one of its own with REQUIRES_NEW";
        return refusal(settings.isOnce() ? message : message + ", or lockOnly if its lock protects no rows");
    }

    private static HoldfastException refusal(String message) {
        return HoldfastException.of("HF_ETRANSACTION", message);
    }

    private String name() {
        return Methods.nameOf(settings.method);
    }
}
