// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.SpringLocks;
import java.util.List;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Runs a method inside its caller's locked transaction. Outside a transaction, another runner takes the call. */
record JoiningRunner(SpringLocks locks, Mistakes mistakes, Settings settings, Runner alone) implements Runner {
    private static final TransactionDefinition MANDATORY =
            new DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_MANDATORY);

    @Override
    public Object manager() {
        return alone.manager();
    }

    @Override
    public Object run(Call call) throws Exception {
        if (TransactionSynchronizationManager.isActualTransactionActive()) return joinAndRun(call);
        if (ForeignTransactions.isOpen()) reportForeignTransaction();
        return alone.run(call);
    }

    /** Only strict mode refuses, since work that writes nothing there, such as a payment, is correct. */
    private void reportForeignTransaction() {
        String text = name() + " was called inside @DSTransactional, which can roll back after the release and "
                + "the mark; move the annotation to the method that begins that transaction";
        mistakes.report(text, JoiningRunner::refusal);
    }

    private Object joinAndRun(Call call) throws Exception {
        if (call.key != null || !locks.canJoin() || !sharesTransaction()) throw cannotJoin();
        List<Grant> grants = join(call);
        LockContext context = new LockContext(call.names, manager(), null, () -> HeldLocks.lossOf(grants));
        try {
            return call.runMethod(context);
        } finally {
            if (context.hasShownLoss()) forbidCommit();
        }
    }

    /** Under another manager, the method would begin a second transaction, which has no guard. */
    private boolean sharesTransaction() {
        try {
            if (manager() instanceof PlatformTransactionManager own) own.commit(own.getTransaction(MANDATORY));
            return true;
        } catch (IllegalTransactionStateException e) {
            return false;
        }
    }

    private List<Grant> join(Call call) {
        Option[] options = call.withWait(settings.lockOptions);
        boolean maySkip = settings.whenBusy == Settings.WhenBusy.SKIP;
        return maySkip ? locks.joinUnlessBusy(call.names, options) : locks.join(call.names, options);
    }

    private void forbidCommit() {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean readOnly) {
                String text = "rolled back, because " + name() + " has seen the loss of its lock; repeat the call";
                throw HoldfastException.of("HF_RETRY", text, null);
            }
        });
    }

    private HoldfastException cannotJoin() {
        String outer = TransactionSynchronizationManager.getCurrentTransactionName();
        String message = name() + " was called inside the transaction " + (outer == null ? "of its caller" : outer)
                + ", which would commit only after the release; call it outside that transaction, or move the "
                + "annotation to the method that begins it";
        return refusal(message);
    }

    private static HoldfastException refusal(String message) {
        return HoldfastException.of("HF_ETRANSACTION", message, null);
    }

    private String name() {
        return Methods.nameOf(settings.method);
    }
}
