// SPDX-License-Identifier: MIT
package ledger;

import holdfast.Option;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import ledger.Model.Account;
import org.springframework.transaction.annotation.Transactional;

/** The same forms, with the accounts named in their refresh. */
class NamingLocks extends Locks {
    @Override
    Option[] options() {
        return new Option[] {Option.refresh(Account.class)};
    }

    @Override
    @TransactionLock(key = "#name", refresh = Account.class)
    @Transactional
    public void transactionLock(String name, Runnable work) {
        work.run();
    }

    @Override
    @Locked(key = "#name", refresh = Account.class)
    @Transactional
    public void locked(String name, Runnable work) {
        work.run();
    }

    @Override
    @TransactionLock(key = "#name", refresh = Account.class)
    @Once(key = "#key")
    @Transactional
    public void once(String name, String key, Runnable work) {
        work.run();
    }
}
