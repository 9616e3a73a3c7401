// SPDX-License-Identifier: MIT
package bank;

import static org.assertj.core.api.Assertions.assertThat;

import holdfast.spring.Locked;
import kotlin.Metadata;
import kotlin.coroutines.Continuation;
import kotlin.sequences.Sequence;
import kotlinx.coroutines.Job;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

/** These beans have the signatures that Kotlin's compiler makes. */
@ExtendWith(OutputCaptureExtension.class)
class KotlinTest {
    private final ApplicationContextRunner application = Support.APPLICATION.withPropertyValues("holdfast.strict=true");

    static class Deferring {
        @Locked(key = "'wallet'")
        public Job launch() {
            return null;
        }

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

    @Metadata
    static class Mixed {
        @Locked(key = "'wallet'")
        public void deposit() {}

        public Object handle(Continuation<String> continuation) {
            return "paid";
        }
    }

    @Test
    void aDeferredResultWarns(CapturedOutput output) {
        application.withBean(Deferring.class).run(context -> assertThat(context).hasNotFailed());
        assertThat(output).contains("launch() returns a Job", "list() returns a Sequence").doesNotContain("has both");
    }

    @Test
    void theRefusalOfASuspendFunctionLeadsToAnotherBean() {
        application.withBean(Suspending.class, Suspending::new)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("function of another bean"));
    }

    @Test
    void aSuspendFunctionBesideALockWarns(CapturedOutput output) {
        application.withBean(Mixed.class, Mixed::new).run(context -> assertThat(context).hasNotFailed());
        assertThat(output).containsOnlyOnce("Mixed has both coroutines");
    }
}
