// SPDX-License-Identifier: MIT
package bank;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;

import holdfast.spring.LockContext;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.springframework.resilience.annotation.EnableResilientMethods;
import org.springframework.resilience.annotation.Retryable;

/** The {@code @Retryable} that Spring 7 has of its own. */
class RetryTest {
    @EnableResilientMethods
    static class Service {
        @Retryable(delay = 1)
        @Once(key = "'work'", keep = "1h")
        int work(Set<LockContext> tries) {
            tries.add(LockContext.current());
            if (tries.size() < 3) throw new IllegalStateException();
            return tries.size();
        }
    }

    static class SkipsItsRetry {
        @Retryable
        @Locked(key = "'name'", minHold = "5s", skipIfBusy = true)
        void work() {}
    }

    @Test
    void aRetryThatWouldBeSkippedIsRefused() {
        Support.APPLICATION.withBean(SkipsItsRetry.class).run(context -> assertThat(context)
                .getFailure()
                .hasMessageContaining("next try would be skipped"));
    }

    @Test
    void eachTryTakesTheLockAnew() {
        Support.APPLICATION.withUserConfiguration(Service.class).run(context -> {
            Service service = context.getBean(Service.class);
            Set<LockContext> tries = new HashSet<>();
            assertEquals(3, service.work(tries));
            assertEquals(3, service.work(tries));
            assertEquals(3, tries.size());
        });
    }
}
