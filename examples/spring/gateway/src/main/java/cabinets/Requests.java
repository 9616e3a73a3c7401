// SPDX-License-Identifier: MIT
package cabinets;

import holdfast.HoldfastException;
import org.slf4j.LoggerFactory;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClientException;

/** A cabinet repeats its request until the reply is "settled", "declined" or "unknown". */
@RestController
class Requests {
    private final Settlement settlement;

    Requests(Settlement settlement) {
        this.settlement = settlement;
    }

    @PostMapping("/orders/{order}/settle")
    String settle(@PathVariable long order) {
        return settlement.settle(order);
    }

    @ExceptionHandler({
        HoldfastException.Busy.class,
        HoldfastException.Stale.class,
        HoldfastException.Lost.class,
        RestClientException.class
    })
    String processing(Exception reason) {
        LoggerFactory.getLogger(Requests.class).info("no final reply yet: {}", reason.toString());
        return "processing";
    }
}
