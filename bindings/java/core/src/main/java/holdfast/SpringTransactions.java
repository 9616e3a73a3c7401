// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.spring.sessions.EarlierEntities;
import holdfast.internal.spring.transactions.ManagerTransaction;
import holdfast.internal.transactions.Attempt;
import holdfast.internal.transactions.Calls;
import holdfast.internal.transactions.Locks;
import holdfast.internal.transactions.OwnedTransaction;
import java.util.Objects;
import javax.sql.DataSource;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.DefaultTransactionDefinition;

/**
 * {@link Transactions} of a Spring transaction manager, for work with JDBC, MyBatis or Hibernate 6.6 and later. Call it
 * outside {@code @Transactional}. The work may call {@code @Transactional} methods, which join its transaction.
 *
 * <p>Under open-in-view, the entities that the request has loaded are brought up to date after the guard, as
 * {@link Option#refresh} says, and stay managed. A rollback detaches them all, as it always does in Spring, so work
 * with {@link Option#retries} must load the entities that it changes.
 *
 * <p>If a mapper of MyBatis has a second-level cache, its factory needs {@code MyBatisCacheBypass}. Without it, work
 * that uses the factory is rolled back with {@code HF_ETRANSACTION}.
 *
 * <p>If the transaction is marked rollback-only, the call fails with {@code HF_ETRANSACTION}. Spring's own exceptions
 * come unchanged, unless they stem from a conflict or leave the commit in doubt. An exception of an
 * {@code afterCommit()} callback reaches the caller although the work has committed, and is never retried.
 *
 * <p>If a callback such as {@code beforeCompletion()} ends the transaction, or hides an error that has rolled it back,
 * the call fails with {@code HF_ETRANSACTION}, and no {@code afterCommit()} runs.
 *
 * <p>Holdfast learns of that rollback without asking the server if it knows all parts: Spring's own managers for JDBC
 * and JPA, the drivers of PostgreSQL, MariaDB and MySQL, HikariCP, Druid with its own filters, and Spring's lazy proxy.
 * On PostgreSQL, a {@code beforeCompletion()} costs one further round trip. With any other manager, driver, wrapper or
 * interceptor, or with a {@code TransactionExecutionListener}, Holdfast asks the server after each commit, which takes
 * two to four round trips. If the server does not answer, the outcome is unknown, and the call fails with
 * {@code HF_EINDOUBT}.
 *
 * <p>On MySQL, those other parts cannot write to a protected table. Nor can Hibernate's callbacks, if Hibernate
 * releases its connection after each transaction. A callback that changes the current database must call
 * {@code setCatalog}, because the call may fail after a {@code USE}.
 *
 * <p>This withdrawal with MyBatis reads the balance twice. The first read only avoids the lock if the account is short
 * of money. The second read decides, and goes to the database and not to the session's cache.
 *
 * <pre>{@code
 * boolean withdraw(String id, int cents) {
 *     if (mapper.balance(id) < cents) return false;
 *     return transactions.run("account:" + id, tx -> {
 *         int balance = mapper.balance(id);
 *         if (balance >= cents) mapper.setBalance(id, balance - cents);
 *         return balance >= cents;
 *     });
 * }
 * }</pre>
 */
public final class SpringTransactions extends Transactions<SpringTransaction> {
    private final PlatformTransactionManager manager;
    private final TransactionDefinition definition;

    /**
     * Creates transactions that can have names, keys and periods. If the manager's transactions are not on the data
     * source, each call fails with {@code HF_ETRANSACTION}.
     *
     * @param store the store of the locks
     * @param manager the manager that begins and commits
     * @param dataSource the data source that the work uses
     */
    public SpringTransactions(Store store, PlatformTransactionManager manager, DataSource dataSource) {
        this(
                callsOf(Objects.requireNonNull(store, "store"), dataSource),
                manager,
                TransactionDefinition.withDefaults());
    }

    /**
     * Creates transactions without a store. Their calls can have a key, but no names and no period.
     *
     * @param manager the manager that begins and commits
     * @param dataSource the data source that the work uses
     */
    public SpringTransactions(PlatformTransactionManager manager, DataSource dataSource) {
        this(callsOf(null, dataSource), manager, TransactionDefinition.withDefaults());
    }

    private SpringTransactions(Calls calls, PlatformTransactionManager manager, TransactionDefinition definition) {
        super(calls);
        this.manager = Objects.requireNonNull(manager, "manager");
        this.definition = definition;
    }

    /**
     * Chooses the isolation level, the timeout and the name of the transactions.
     *
     * @param definition has these three settings
     * @return a copy whose transactions have them
     * @throws HoldfastException with {@code HF_ETRANSACTION} if the definition is read-only, or if its propagation
     *     begins no transaction
     */
    public SpringTransactions with(TransactionDefinition definition) {
        if (definition.isReadOnly()) {
            throw HoldfastException.of("HF_ETRANSACTION", "guards and marks are writes; do not make them read-only");
        }
        if (!beginsTransaction(definition)) {
            throw HoldfastException.of("HF_ETRANSACTION", "this propagation begins no transaction; use REQUIRED");
        }
        return new SpringTransactions(calls, manager, new DefaultTransactionDefinition(definition));
    }

    private static boolean beginsTransaction(TransactionDefinition definition) {
        int propagation = definition.getPropagationBehavior();
        return propagation == TransactionDefinition.PROPAGATION_REQUIRED
                || propagation == TransactionDefinition.PROPAGATION_REQUIRES_NEW
                || propagation == TransactionDefinition.PROPAGATION_NESTED;
    }

    @Override
    Attempt.Begin startCall() {
        EarlierEntities entities = new EarlierEntities();
        return locks -> begin(locks, entities);
    }

    @Override
    SpringTransaction faceOf(OwnedTransaction transaction) {
        return new SpringTransaction((ManagerTransaction) transaction);
    }

    private OwnedTransaction begin(Locks locks, EarlierEntities entities) {
        ManagerTransaction transaction =
                new ManagerTransaction(locks, manager, definition, calls.dataSource(), entities);
        try {
            transaction.check();
            return transaction;
        } catch (RuntimeException e) {
            transaction.rollBack(e);
            throw e;
        }
    }
}
