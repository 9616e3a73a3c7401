// SPDX-License-Identifier: MIT
package cabinets;

import holdfast.spring.Locked;
import holdfast.spring.Once;
import jakarta.persistence.EntityManager;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

@Service
public class Settlement {
    private final EntityManager entities;

    Settlement(EntityManager entities) {
        this.entities = entities;
    }

    /** Charges an open order to its account. A repeated request gets the order's status. */
    @Locked(key = "'account:' + #account", waitAtMost = "3s", refresh = {Tables.Account.class, Tables.Order.class})
    @Transactional
    public String settle(long account, long id) {
        Tables.Order order = entities.find(Tables.Order.class, id);
        if (order == null || order.account != account) return "unknown";
        if (!order.status.equals("open")) return order.status;
        Tables.Account payer = entities.find(Tables.Account.class, account);
        boolean canPay = payer.balance >= order.cents;
        if (canPay) {
            payer.balance -= order.cents;
            String insert = "INSERT INTO charges (order_id, cents) VALUES (?1, ?2)";
            entities.createNativeQuery(insert).setParameter(1, id).setParameter(2, order.cents).executeUpdate();
        }
        order.status = canPay ? "settled" : "declined";
        return order.status;
    }

    @Scheduled(cron = "${cabinets.statistics:0 0 2 * * *}")
    @Once(key = "'statistics'", every = "day", offset = "2h")
    @Transactional
    public void statistics() {
        String insert = "INSERT INTO statistics SELECT CURRENT_DATE, COUNT(*), SUM(cents) FROM charges";
        entities.createNativeQuery(insert).executeUpdate();
    }
}
