// SPDX-License-Identifier: MIT
package bank;

import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import java.util.concurrent.Callable;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;

/** Runs a test's work under each form of the transaction lock. */
class Cashier {
    @TransactionLock(key = "#name", waitAtMost = "60s")
    public Object locked(Object name, Callable<?> work) throws Exception {
        return work.call();
    }

    @TransactionLock(key = "#name", waitAtMost = "0")
    @Transactional
    public Object withoutWait(String name, Callable<?> work) throws Exception {
        return work.call();
    }

    @TransactionLock(key = "#name", retries = 3)
    public Object withRetries(String name, Callable<?> work) throws Exception {
        return work.call();
    }

    @TransactionLock(key = "#name")
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public Object lockedInNewTransaction(String name, Callable<?> work) throws Exception {
        return work.call();
    }

    @TransactionLock(key = "#name", waitAtMost = "60s")
    @Transactional(isolation = Isolation.REPEATABLE_READ)
    public Object withSnapshot(String name, Callable<?> work) throws Exception {
        return work.call();
    }

    @TransactionLock(key = "#name")
    @Once(key = "#key")
    public Integer once(String name, String key, Callable<Integer> work) throws Exception {
        return work.call();
    }

    @Transactional
    public Object request(Callable<?> work) throws Exception {
        return work.call();
    }

    @Transactional(isolation = Isolation.READ_COMMITTED)
    public Object atReadCommitted(Callable<?> work) throws Exception {
        return work.call();
    }

    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public Object newTransaction(Callable<?> work) throws Exception {
        return work.call();
    }

    @Transactional(propagation = Propagation.NESTED)
    public Object nested(Callable<?> work) throws Exception {
        return work.call();
    }

    @Transactional(readOnly = true)
    public Object readOnly(Callable<?> work) throws Exception {
        return work.call();
    }
}
