// SPDX-License-Identifier: MIT
package wallet;

import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.cache.annotation.CachePut;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionalEventListener;

@Service
public class Wallets {
    @Autowired private Tables tables;
    @Autowired private Locks locks;

    @Cacheable("balances")
    public long balance(long wallet) {
        return tables.balance(wallet);
    }

    @Transactional
    @CachePut(cacheNames = "balances", key = "#wallet")
    public long book(long wallet, long order, long cents) {
        long balance = tables.balance(wallet) + cents;
        return locks.run("wallet:" + wallet, () -> {
            tables.setBalance(wallet, balance);
            tables.addEntry(order, cents, balance);
            return balance;
        });
    }

    @TransactionalEventListener
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public void reward(Payments.Paid event) {
        locks.run("wallet:" + event.wallet(), () -> {
            tables.setPoints(event.wallet(), tables.points(event.wallet()) + 1);
            return null;
        });
    }
}
