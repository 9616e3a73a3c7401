// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.jdbc.Database;
import holdfast.internal.transactions.Attempt;
import holdfast.internal.transactions.Calls;
import holdfast.internal.transactions.JdbcTransaction;
import holdfast.internal.transactions.Locks;
import holdfast.internal.transactions.OwnedTransaction;
import java.sql.Connection;
import java.util.Objects;
import javax.sql.DataSource;

/**
 * {@link Transactions} on a data source of PostgreSQL, MySQL or MariaDB. A call takes a connection only once it has its
 * locks, and gives it back with the settings that it had. The work must use {@link Transaction#connection}.
 *
 * <p>If the connection fails before the commit, the code is {@code HF_EUNREACHABLE}. If the pool stays full, or the
 * database refuses the commit, it is {@code HF_EREFUSED}. The cause is the error of the driver or the pool.
 */
public final class JdbcTransactions extends Transactions<Transaction> {
    /** Null for the level of the connection. */
    private final Integer isolation;

    /**
     * Creates transactions that can have names, keys and periods.
     *
     * @param store the store of the locks
     * @param dataSource the database of the work
     */
    public JdbcTransactions(Store store, DataSource dataSource) {
        this(callsOf(Objects.requireNonNull(store, "store"), dataSource), null);
    }

    /**
     * Creates transactions without a store. Their calls can have a key, but no names and no period.
     *
     * @param dataSource the database of the work
     */
    public JdbcTransactions(DataSource dataSource) {
        this(callsOf(null, dataSource), null);
    }

    private JdbcTransactions(Calls calls, Integer isolation) {
        super(calls);
        this.isolation = isolation;
    }

    /**
     * Chooses an isolation level in place of the connection's own.
     *
     * @param level such as {@link Connection#TRANSACTION_SERIALIZABLE}
     * @return a copy whose transactions have this level
     */
    public JdbcTransactions withIsolation(int level) {
        return new JdbcTransactions(calls, level);
    }

    @Override
    Attempt.Begin startCall() {
        return this::begin;
    }

    @Override
    Transaction faceOf(OwnedTransaction transaction) {
        return new Transaction(transaction);
    }

    private OwnedTransaction begin(Locks locks) {
        JdbcTransaction transaction = new JdbcTransaction(locks, Database.call(calls.dataSource()::getConnection));
        transaction.begin(isolation);
        return transaction;
    }
}
