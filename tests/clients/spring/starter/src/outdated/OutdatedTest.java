// SPDX-License-Identifier: MIT
package bank;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.Store;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.jdbc.core.JdbcTemplate;

/** Spring 6.0 and Hibernate 6.1 get a clear message. */
@ExtendWith(OutputCaptureExtension.class)
class OutdatedTest {
    private final ApplicationContextRunner application = new ApplicationContextRunner()
            .withUserConfiguration(Bank.class)
            .withPropertyValues("holdfast.url=memory:", "holdfast.guards.install=true");

    @Test
    void strictModeDoesNotStart() {
        application.withPropertyValues("holdfast.strict=true")
                .run(context -> assertThat(context).getFailure().hasMessageContaining("Spring Boot 3.2"));
    }

    @Test
    void eachLackIsNamed(CapturedOutput output) {
        application.run(context -> {
            Teller teller = context.getBean(Teller.class);
            assertEquals("locked", teller.withoutTransaction("name", () -> "locked"));
            assertThatThrownBy(() -> teller.locked("name", () -> null)).hasMessageContaining("Hibernate 6.6");
            JdbcTemplate jdbc = context.getBean(JdbcTemplate.class);
            jdbc.execute("CREATE TABLE orders (id INT)");
            Store store = context.getBean(Store.class);
            Store.Work<RuntimeException> insert = grant -> "rows: " + jdbc.update("INSERT INTO orders VALUES (1)");
            teller.withoutLock(() -> store.once("order", insert));
            assertThat(output).contains("Spring Boot 3.2", "survives a rollback to a savepoint");
        });
    }
}
