// SPDX-License-Identifier: MIT
package cabinets;

import java.time.Duration;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.stereotype.Component;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestClientException;

/** The client of the payment gateway. */
@Component
class Payments {
    private final RestClient gateway;

    Payments(@Value("${cabinets.gateway.url}") String url) {
        var requests = new JdkClientHttpRequestFactory();
        requests.setReadTimeout(Duration.ofSeconds(10));
        gateway = RestClient.builder().baseUrl(url).requestFactory(requests).build();
    }

    /** Returns false only if the gateway has declined. After an exception, the order may have been charged or not. */
    boolean charge(String key, Order order) {
        String answer = gateway.post()
                .uri("/charges?order={id}&cents={cents}", order.id, order.cents)
                .header("Idempotency-Key", key)
                .retrieve()
                .body(String.class);
        if ("charged".equals(answer)) return true;
        if ("declined".equals(answer)) return false;
        throw new RestClientException("the gateway's answer for order " + order.id + " is not final: " + answer);
    }
}
