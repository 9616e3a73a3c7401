// SPDX-License-Identifier: MIT
package cabinets;

import holdfast.spring.Locked;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/**
 * The two guarded transactions of a settlement. Each enters its caller's lock again. The starter would guard them
 * without the annotation too, but would take 50 seconds longer to end the transaction of a frozen instance.
 */
@Service
public class Orders {
    private final OrderMapper mapper;

    Orders(OrderMapper mapper) {
        this.mapper = mapper;
    }

    /** Marks the order as "settling" if it is open. Returns null if there is no such order. */
    @Locked(key = "'order:' + #id")
    @Transactional
    public Order begin(long id) {
        Order order = mapper.selectById(id);
        if (order != null && order.status.equals("open")) {
            order.status = "settling";
            mapper.updateById(order);
        }
        return order;
    }

    @Locked(key = "'order:' + #id")
    @Transactional
    public String finish(long id, boolean isCharged) {
        Order order = mapper.selectById(id);
        if (!order.status.equals("settling")) return order.status; // another instance has taken over meanwhile
        order.status = isCharged ? "settled" : "declined";
        mapper.updateById(order);
        return order.status;
    }
}
