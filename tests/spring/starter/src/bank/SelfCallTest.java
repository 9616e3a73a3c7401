// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.APPLICATION;
import static org.assertj.core.api.Assertions.assertThat;

import holdfast.spring.Locked;
import holdfast.spring.Once;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.annotation.Lazy;

/** Which calls inside a bean are mistakes. */
@ExtendWith(OutputCaptureExtension.class)
class SelfCallTest {
    record Order(Long account) {}

    abstract static class Template<T> {
        abstract void handle(T message);

        void wrongInTemplate(T message) {
            handle(message);
        }

        void replaced(T message) {
            handle(message);
        }
    }

    static class Service extends Template<String> {
        @Autowired @Lazy private Service self;
        private long count;

        @Locked(key = "'account:' + #id")
        void deposit(long id, double amount) {}

        @Override
        @Once(key = "#message")
        void handle(String message) {}

        @Override
        void replaced(String message) {}

        void throughProxy(long id) {
            self.deposit(count++, id > 0 ? hashCode() : 1.5);
            (self != null ? self : this).deposit(id, 1);
            List.of("a").forEach(self::handle);
        }

        @Locked(key = "'account:'+#order.account")
        void withSameLock(int times, Order order) {
            long account = order.account();
            deposit(account, times * 2.0);
            List.of(1, 2).forEach(amount -> helper(amount, account));
        }

        private void helper(int amount, long account) {
            deposit(account, amount);
        }

        @Locked(key = "'account:' + #id")
        void wrongAccount(long id, long other) {
            deposit(other, 1);
        }

        void wrongBesideProxy(long[] ids) {
            self.deposit(ids[0], 1);
            deposit(count++ << 2, ids.length > 1 ? ids[1] : 0.5);
        }

        void wrongReference() {
            List.of("a").forEach(this::handle);
        }

        class Inner {
            void wrongInInnerClass() {
                deposit(1, 1);
            }
        }
    }

    @Test
    void onlyTheWrongCallsAreReported(CapturedOutput output) {
        APPLICATION.withBean(Service.class).run(context -> assertThat(context).hasNotFailed());
        assertThat(Pattern.compile("(\\w+)\\(\\) calls ").matcher(output.getAll()).results().map(each -> each.group(1)))
                .containsExactlyInAnyOrder(
                        "wrongInTemplate", "wrongAccount", "wrongBesideProxy", "wrongReference", "wrongInInnerClass");
    }
}
