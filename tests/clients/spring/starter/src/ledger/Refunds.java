// SPDX-License-Identifier: MIT
package ledger;

import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import ledger.Model.Deposit;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;

/** The annotated methods that {@link Locks} lacks. */
class Refunds {
    @TransactionLock(key = "#name", retries = 2)
    @Transactional
    public void withRetries(String name, Runnable work) {
        work.run();
    }

    @Once(key = "#key", refresh = Deposit.class)
    @Transactional
    public void once(String key, Runnable work) {
        work.run();
    }

    @Locked(key = "#name", refresh = Deposit.class)
    public void withoutTransaction(String name, Runnable work) {
        work.run();
    }

    @Locked(key = "#name", refresh = Deposit.class)
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public void inNewTransaction(String name, Runnable work) {
        work.run();
    }
}
