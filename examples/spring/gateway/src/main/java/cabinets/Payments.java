// SPDX-License-Identifier: MIT
package cabinets;

import java.time.Duration;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.http.ResponseEntity;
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

    /**
     * Returns false only if the gateway has declined. After an exception, the order may have been charged or not. A
     * 409, for example, says that an earlier try with this key is still charging.
     */
    boolean charge(String key, Order order) {
        ResponseEntity<String> reply = send(key, order); // throws after a timeout
        int status = reply.getStatusCode().value();
        if (status == 200 && "charged".equals(reply.getBody())) return true;
        if (status == 402 && "declined".equals(reply.getBody())) return false;
        throw new RestClientException("order " + order.id + " has no answer yet: HTTP status " + status);
    }

    private ResponseEntity<String> send(String key, Order order) {
        return gateway.post()
                .uri("/charges?order={id}&cents={cents}", order.id, order.cents)
                .header("Idempotency-Key", key)
                .retrieve()
                .onStatus(status -> true, (request, reply) -> {}) // the caller judges each status
                .toEntity(String.class);
    }
}
