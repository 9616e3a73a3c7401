// SPDX-License-Identifier: MIT
package cabinets;

import gateway.Gateway;
import java.io.IOException;
import java.net.URI;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.scheduling.annotation.EnableScheduling;

@SpringBootApplication
@EnableScheduling
public class Cabinets {
    public static void main(String[] args) {
        SpringApplication.run(Cabinets.class, args);
    }

    @Bean
    @ConditionalOnProperty("cabinets.gateway.start")
    Gateway gateway(@Value("${cabinets.gateway.url}") URI url) throws IOException {
        return new Gateway(url.getPort());
    }
}
