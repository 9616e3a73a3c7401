// SPDX-License-Identifier: MIT
package cabinets;

import holdfast.spring.Locked;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;

@Service
public class Settlement {
    private final Orders orders;
    private final Payments payments;

    Settlement(Orders orders, Payments payments) {
        this.orders = orders;
        this.payments = payments;
    }

    /** Returns the order's final status. After an exception or a crash, the next call goes on with the same key. */
    @Locked(key = "'order:' + #id", waitAtMost = "3s")
    @Transactional(propagation = Propagation.NEVER) // a caller's transaction would put off both commits
    public String settle(long id) {
        Order order = orders.begin(id); // commits "settling"
        if (order == null) return "unknown";
        if (!order.status.equals("settling")) return order.status;
        boolean isCharged = payments.charge("settle-" + id, order); // throws if there is no answer
        return orders.finish(id, isCharged); // commits "settled" or "declined"
    }
}
