// SPDX-License-Identifier: MIT
package bank;

import static org.assertj.core.api.Assertions.assertThat;

import holdfast.spring.Locked;
import java.util.List;
import kotlin.Metadata;
import kotlin.coroutines.Continuation;
import kotlin.sequences.Sequence;
import kotlinx.coroutines.Job;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** These beans have the signatures that Kotlin's compiler makes. */
class KotlinTest {
    private final ApplicationContextRunner application = Support.APPLICATION;

    static class Deferring {
        @Locked(key = "'wallet'")
        public Job launch() {
            return null;
        }
    }

    static class Listing {
        @Locked(key = "'wallet'")
        public Sequence<String> list() {
            return null;
        }
    }

    @Metadata
    static class Suspending {
        @Locked(key = "'wallet'")
        public Object deposit(Continuation<String> continuation) {
            return "paid";
        }
    }

    @Test
    void aDeferredResultIsRefused() {
        for (Class<?> bean : List.of(Deferring.class, Listing.class)) {
            application.withBean(bean)
                    .run(context -> assertThat(context).getFailure().hasMessageContaining("after the release"));
        }
    }

    @Test
    void aSuspendFunctionNeedsTheBridgeToReactor() {
        application.withBean(Suspending.class, Suspending::new)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("coroutines-reactor"));
    }
}
