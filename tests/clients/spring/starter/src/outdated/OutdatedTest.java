// SPDX-License-Identifier: MIT
package bank;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** Spring 6.0 gets a clear message. */
class OutdatedTest {
    private final ApplicationContextRunner application = new ApplicationContextRunner()
            .withUserConfiguration(Bank.class)
            .withPropertyValues("holdfast.url=memory:", "holdfast.guards.install=true");

    @Test
    void itDoesNotStart() {
        application
                .run(context -> assertThat(context).getFailure().hasMessageContaining("Spring Boot 3.2"));
    }
}
