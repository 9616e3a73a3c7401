// SPDX-License-Identifier: MIT
package bank;

import holdfast.spring.Locked;
import holdfast.spring.Once;
import java.io.IOException;
import java.math.BigDecimal;
import java.time.OffsetDateTime;
import java.util.List;
import java.util.concurrent.Callable;
import org.springframework.retry.annotation.Backoff;
import org.springframework.retry.annotation.Retryable;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalEventListener;

/** One method for each combination of annotations. The test gives the work. */
class Teller {
    record Receipt(long number, BigDecimal amount, OffsetDateTime time) {}

    record Event(Callable<?> work) {}

    record LockedEvent(String id, Callable<?> work) {}

    /** It has no equals(). */
    static class Bean {
        public String text;
        private int hidden;

        Bean() {}

        void hide(int number) {
            hidden = number;
        }
    }

    @Locked(key = "#id", waitAtMost = "2m")
    @Transactional
    <T> T locked(String id, Callable<T> work) throws Exception {
        return work.call();
    }

    @Locked(key = "#ids", waitAtMost = "0")
    @jakarta.transaction.Transactional
    <T> T lockedAtOnce(List<String> ids, Callable<T> work) throws Exception {
        return work.call();
    }

    @Locked(key = "#id")
    @Transactional(
            isolation = Isolation.SERIALIZABLE,
            timeout = 77,
            rollbackFor = IOException.class,
            noRollbackFor = ArithmeticException.class)
    <T> T withAttributes(String id, Callable<T> work) throws Exception {
        return work.call();
    }

    @Locked(key = "#id", retries = 1, waitAtMost = "2m")
    @Transactional
    <T> T withRetries(String id, Callable<T> work) throws Exception {
        return work.call();
    }

    @Locked(key = "#id")
    <T> T withoutTransaction(String id, Callable<T> work) throws Exception {
        return work.call();
    }

    @Locked(key = "#id", lease = "2s")
    @Transactional
    <T> T withLease(String id, Callable<T> work) throws Exception {
        return work.call();
    }

    @Locked(key = "#id", waitAtMost = "300ms")
    @Transactional
    <T> T impatient(String id, Callable<T> work) throws Exception {
        return work.call();
    }

    @Locked(key = "#id", waitAtMost = "10ms", skipIfBusy = true)
    @Transactional
    void skipping(String id, Runnable work) {
        work.run();
    }

    @Locked(key = "#id", retries = 1, waitAtMost = "2m")
    @Transactional(isolation = Isolation.READ_COMMITTED)
    <T> T retryingAtReadCommitted(String id, Callable<T> work) throws Exception {
        return work.call();
    }

    @Transactional(isolation = Isolation.READ_COMMITTED)
    <T> T atReadCommitted(Callable<T> work) throws Exception {
        return work.call();
    }

    @Transactional(isolation = Isolation.REPEATABLE_READ)
    <T> T atRepeatableRead(Callable<T> work) throws Exception {
        return work.call();
    }

    @Locked(key = "#id")
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    <T> T lockedInNewTransaction(String id, Callable<T> work) throws Exception {
        return work.call();
    }

    @Once(key = "#key")
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    String onceInNewTransaction(String key, Callable<String> work) throws Exception {
        return work.call();
    }

    @TransactionalEventListener(phase = TransactionPhase.AFTER_COMPLETION)
    void listen(Event event) throws Exception {
        event.work.call();
    }

    @TransactionalEventListener
    @Locked(key = "#event.id")
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    void listenUnderLock(LockedEvent event) throws Exception {
        event.work.call();
    }

    @Transactional(propagation = Propagation.REQUIRES_NEW)
    <T> T inNewTransaction(Callable<T> work) throws Exception {
        return work.call();
    }

    @Transactional
    <T> T withoutLock(Callable<T> work) throws Exception {
        return work.call();
    }

    @Transactional(readOnly = true, isolation = Isolation.READ_COMMITTED)
    <T> T readOnly(Callable<T> work) throws Exception {
        return work.call();
    }

    @Transactional(readOnly = true, isolation = Isolation.REPEATABLE_READ)
    <T> T inSnapshot(Callable<T> work) throws Exception {
        return work.call();
    }

    @Transactional(propagation = Propagation.NOT_SUPPORTED)
    <T> T suspending(Callable<T> work) throws Exception {
        return work.call();
    }

    @Locked(key = "#id")
    @Once(key = "'order:' + #id", keep = "1h")
    String onceInStore(String id, Callable<String> work) throws Exception {
        return work.call();
    }

    @Once(key = "#key", waitAtMost = "2m")
    @Transactional
    String once(String key, Callable<String> work) throws Exception {
        return work.call();
    }

    @Locked(key = "#id")
    @Once(key = "'order:' + #id", request = "#cents")
    @Transactional
    List<Receipt> charge(String id, int cents, Callable<List<Receipt>> work) throws Exception {
        return work.call();
    }

    @Once(key = "#key")
    @Transactional
    Bean bean(String key, Callable<Bean> work) throws Exception {
        return work.call();
    }

    @Once(key = "#key", every = "360d")
    @Transactional
    void periodic(String key, Callable<?> work) throws Exception {
        work.call();
    }

    @Retryable(retryFor = IOException.class, backoff = @Backoff(1))
    @Once(key = "#key")
    @Transactional
    String retryable(String key, Callable<String> work) throws Exception {
        return work.call();
    }
}
