// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.SpringTransaction;
import holdfast.SpringTransactions;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.spring.locks.SpringLocks;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.transaction.interceptor.TransactionAttribute;

/** Runs a transactional method through {@link SpringTransactions}. Spring's own advice then joins that transaction. */
final class GuardedRunner implements Runner {
    private final SpringTransactions transactions;
    private final Settings settings;
    /** Null without {@link Once}. */
    private final ResultForm<?> form;

    private final Object manager;
    private final TransactionAttribute attribute;
    private final boolean isPeriodic;
    private final List<Option> ownOptions;
    /** It gives null in an application without a store. */
    private final Supplier<SpringLocks> store;

    /** What a method has returned, or the exception after which Spring's rules let its transaction commit. */
    private record Outcome(Object result, Exception exception) {}

    GuardedRunner(
            SpringTransactions transactions,
            Settings settings,
            ResultForm<?> form,
            TransactionAdvice advice,
            List<Option> ownOptions,
            Supplier<SpringLocks> store) {
        manager = advice.manager();
        attribute = advice.attribute();
        this.transactions = transactions.with(attribute);
        this.settings = settings;
        this.form = form;
        this.ownOptions = ownOptions;
        this.store = store;
        isPeriodic = settings.isPeriodic();
    }

    @Override
    public Object manager() {
        return manager;
    }

    @Override
    public Object run(Call call) throws Exception {
        if (call.key != null) return runOnce(call, form);
        Option[] options = call.withWait(optionsOf(call));
        Outcome outcome = transactions.run(storeNames(call), tx -> outcomeOf(call, tx), options);
        if (outcome.exception != null) throw outcome.exception;
        return outcome.result;
    }

    /**
     * Without another lock, the key is locked: in the store if there is one, or else in the database. Otherwise its
     * duplicates would each wait on a connection.
     */
    private <T> Object runOnce(Call call, ResultForm<T> form) throws Exception {
        List<String> names = storeNames(call);
        List<Option> options = optionsOf(call);
        if (call.names.isEmpty() && !isPeriodic) {
            if (store.get() != null) names = List.of(call.key);
            else options.add(Bridge.lockFirst(List.of(call.key)));
        }
        T result = transactions.once(
                names,
                call.key,
                form.codec(),
                tx -> form.wrap().apply(runUnlessDoneInStore(call, tx)),
                call.withWait(options));
        return form.unwrap().apply(result);
    }

    /** Before the method got its transaction, the store kept its marks. Such a method has keep. */
    private Object runUnlessDoneInStore(Call call, SpringTransaction transaction) throws Exception {
        SpringLocks locks = isPeriodic || settings.hasTransactionLock() ? null : store.get();
        if (locks != null && settings.hasKeep() && locks.isDoneInStore(call.key)) {
            String text = "the store has " + call.key + " as done, but this database has no mark of it; the work was "
                    + "done before " + Methods.nameOf(settings.method) + " got @Transactional, or by other code that "
                    + "needs a key of its own";
            throw HoldfastException.of("HF_MISMATCH", text);
        }
        return call.runMethod(contextOf(call, transaction));
    }

    private Outcome outcomeOf(Call call, SpringTransaction transaction) throws Exception {
        LockContext context = contextOf(call, transaction);
        try {
            return new Outcome(call.runMethod(context), null);
        } catch (Exception e) {
            if (context.hasShownLoss()) throw e;
            if (attribute.rollbackOn(e) || transaction.status().isRollbackOnly() || isRolledBack(e)) throw e;
            return new Outcome(null, e);
        }
    }

    /** Tells whether the server has rolled the transaction back, as after a deadlock, so that nothing can commit. */
    private static boolean isRolledBack(Exception error) {
        return NestedExceptionUtils.getMostSpecificCause(error) instanceof SQLException cause
                && String.valueOf(cause.getSQLState()).startsWith("40");
    }

    private LockContext contextOf(Call call, SpringTransaction transaction) {
        return new LockContext(storeNames(call), manager, transaction.period(), transaction::lost);
    }

    private List<String> storeNames(Call call) {
        return settings.hasTransactionLock() ? List.of() : call.names;
    }

    private List<Option> optionsOf(Call call) {
        List<Option> options = new ArrayList<>(call.lockOptions);
        options.addAll(call.onceOptions);
        options.add(Option.retries(settings.retries));
        if (settings.hasTransactionLock()) options.add(Bridge.lockFirst(call.names));
        options.addAll(ownOptions);
        return options;
    }
}
