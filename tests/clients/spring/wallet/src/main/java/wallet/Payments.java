// SPDX-License-Identifier: MIT
package wallet;

import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** Each transaction reads its order first, and only then knows which wallet to lock. */
@Service
public class Payments {
    public record Paid(long wallet) {}

    @Autowired private Tables tables;
    @Autowired private Wallets wallets;
    @Autowired private ApplicationEventPublisher events;

    @Transactional
    public void pay(long id) {
        Tables.Order order = tables.order(id);
        wallets.book(order.wallet(), id, -order.cents());
        tables.setStatus(id, "paid");
        events.publishEvent(new Paid(order.wallet()));
    }

    @Transactional
    public void refund(long id) {
        Tables.Order order = tables.order(id);
        wallets.book(order.wallet(), id, order.cents());
        tables.setStatus(id, "refunded");
    }
}
