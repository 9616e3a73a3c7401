// SPDX-License-Identifier: MIT
package holdfast;

import holdfast.internal.spring.transactions.ManagerTransaction;
import org.springframework.transaction.TransactionStatus;

/** The transaction that {@link SpringTransactions} gives to your work. Templates, mappers and repositories use it. */
public final class SpringTransaction extends Transaction {
    private final TransactionStatus status;

    SpringTransaction(ManagerTransaction owned) {
        super(owned);
        status = owned.status;
    }

    /**
     * Returns Spring's status of the transaction. After its {@code setRollbackOnly()}, the call fails.
     *
     * @return the status, which the work must not commit or roll back
     */
    public TransactionStatus status() {
        return status;
    }
}
