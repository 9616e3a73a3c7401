// SPDX-License-Identifier: MIT
package cabinets;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;

/** Finishes the orders that a crash or a lost reply has left. Each order has its lock, so the job needs none. */
@Component
class Recovery {
    private static final Logger LOG = LoggerFactory.getLogger(Recovery.class);

    private final OrderMapper mapper;
    private final Settlement settlement;

    Recovery(OrderMapper mapper, Settlement settlement) {
        this.mapper = mapper;
        this.settlement = settlement;
    }

    @Scheduled(fixedDelayString = "${cabinets.recovery:PT10S}")
    void finishOrders() {
        for (long id : mapper.selectSettling()) {
            try {
                settlement.settle(id);
            } catch (RuntimeException e) {
                LOG.warn("order {} is left for the next run: {}", id, e.toString());
            }
        }
    }
}
