// SPDX-License-Identifier: MIT
package holdfast.spring;

import holdfast.HoldfastException;
import holdfast.Jdbc;
import holdfast.Option;
import holdfast.SpringGuards;
import holdfast.SpringTransactions;
import holdfast.internal.bridge.Bridge;
import holdfast.internal.spring.locks.SpringLocks;
import holdfast.internal.values.Options;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ObjectUtils;

/**
 * Takes transaction locks in the transactions of one manager.
 *
 * @param inMemory the locks of the store in memory, which stand in for those of H2 in a test, or else null
 */
record LockingManager(
        PlatformTransactionManager manager,
        DataSource dataSource,
        SpringTransactions transactions,
        OuterTransactions outer,
        SpringLocks inMemory) {
    /** Tells whether the thread has a transaction that has not completed. */
    boolean canJoin() {
        if (ForeignTransactions.isOpenAlone()) return true;
        return TransactionSynchronizationManager.isActualTransactionActive() && outer.findCompleted() == null;
    }

    <T, E extends Exception> T join(List<String> names, Jdbc.LockedWork<T, E> work, Option... options) throws E {
        if (ForeignTransactions.isOpenAlone()) return joinForeign(names, work, options);
        if (!OuterTransactions.hasTransaction(manager)) {
            String text = "cannot lock " + names + ", because the open transaction belongs to another manager; name "
                    + "that manager in @Transactional beside @TransactionLock, or use REQUIRES_NEW";
            throw HoldfastException.of("HF_ETRANSACTION", text);
        }
        if (inMemory != null) joinInMemory(names, Bridge.membersOf(options));
        else new SpringGuards(dataSource).lockIn(names, options);
        return work.run();
    }

    /** Without the guards' routines, a shared name is exclusive too. */
    private void joinInMemory(List<String> names, Map<String, Object> options) {
        List<String> all = Stream.concat(names.stream(), Options.sharedNamesOf(options).stream())
                .distinct()
                .sorted()
                .toList();
        if (all.isEmpty()) throw HoldfastException.of("HF_EINVALID", "lockIn needs the name of a lock");
        options.remove(Options.SHARED_NAMES);
        inMemory.joinUnlessBusy(all, options);
    }

    /**
     * The callbacks of dynamic-datasource belong to the thread, and not to one transaction, so they cannot tell when
     * MySQL's permission must end. It therefore ends with the work.
     */
    private <T, E extends Exception> T joinForeign(List<String> names, Jdbc.LockedWork<T, E> work, Option[] options)
            throws E {
        Option[] withPool = ObjectUtils.addObjectToArray(options, Option.takeOverThrough(dataSource));
        try (ForeignTransactions.Borrowed borrowed = ForeignTransactions.borrow(dataSource)) {
            return Jdbc.lockIn(borrowed.connection(), names, work, withPool);
        }
    }

    /** Runs a step that begins a transaction, while any open or completed one is suspended. */
    Object outside(Callable<?> step) throws Exception {
        PlatformTransactionManager completed = outer.findCompleted();
        if (completed != null) return OuterTransactions.suspend(completed, step);
        boolean isOpen = TransactionSynchronizationManager.isActualTransactionActive();
        return isOpen ? OuterTransactions.suspend(manager, step) : SpringLocks.whileSuspended(step);
    }

    Object begin(List<String> names, Jdbc.LockedWork<?, ?> work, Option... options) throws Exception {
        if (inMemory != null) return beginInMemory(names, work, withoutRetries(options));
        Option[] withLocks = ObjectUtils.addObjectToArray(options, Bridge.lockFirst(names));
        return transactions.run(List.of(), transaction -> work.run(), withLocks);
    }

    private Object beginInMemory(List<String> names, Jdbc.LockedWork<?, ?> work, Option[] options) throws Exception {
        TransactionStatus status = manager.getTransaction(TransactionDefinition.withDefaults());
        try {
            Object result = join(names, work, options);
            manager.commit(status);
            return result;
        } finally {
            if (!status.isCompleted()) manager.rollback(status);
        }
    }

    /** Adapts the options of a call that finds a transaction open, and so cannot repeat it. */
    static Option[] withoutRetries(Option... options) {
        return Stream.of(options)
                .filter(each -> !Bridge.membersOf(each).containsKey("retries"))
                .toArray(Option[]::new);
    }
}
