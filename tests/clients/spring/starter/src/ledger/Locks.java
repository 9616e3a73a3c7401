// SPDX-License-Identifier: MIT
package ledger;

import holdfast.Option;
import holdfast.Store;
import holdfast.ThreadLock;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import holdfast.spring.TransactionLocker;
import java.util.List;
import java.util.UUID;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.transaction.annotation.Transactional;

/** The guides' forms of a lock, with no option. Each joins the open transaction, or else begins one. */
class Locks {
    enum Form {
        TRANSACTION_LOCK,
        LOCKER,
        LOCKED,
        AS_LOCK,
        ONCE;

        void run(Locks locks, String name, Runnable work) {
            switch (this) {
                case TRANSACTION_LOCK -> locks.transactionLock(name, work);
                case LOCKER -> locks.locker(name, work);
                case LOCKED -> locks.locked(name, work);
                case AS_LOCK -> locks.asLock(name, work);
                case ONCE -> locks.once(name, UUID.randomUUID().toString(), work);
            }
        }
    }

    @Autowired private TransactionLocker locker;
    @Autowired private Store store;

    Option[] options() {
        return new Option[0];
    }

    @TransactionLock(key = "#name")
    @Transactional
    public void transactionLock(String name, Runnable work) {
        work.run();
    }

    public void locker(String name, Runnable work) {
        locker.lockIn(List.of(name), () -> {
            work.run();
            return null;
        }, options());
    }

    @Locked(key = "#name")
    @Transactional
    public void locked(String name, Runnable work) {
        work.run();
    }

    @Transactional
    public void asLock(String name, Runnable work) {
        ThreadLock lock = store.asLock(name, options());
        lock.lock();
        try {
            work.run();
        } finally {
            lock.unlock();
        }
    }

    @TransactionLock(key = "#name")
    @Once(key = "#key")
    @Transactional
    public void once(String name, String key, Runnable work) {
        work.run();
    }
}
