// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.applicationOn;
import static org.assertj.core.api.Assertions.assertThat;

import holdfast.spring.Locked;
import holdfast.spring.Once;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.annotation.Lazy;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

/** Which calls inside a bean are mistakes. */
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
        @Once(key = "#message", keep = "1h")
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

    static class Helpers {
        static void wrongInHelper(Aliases bean, String id) {
            bean.locked(id);
        }

        static void call(Aliases bean, String id) {
            bean.locked(id);
        }
    }

    static class Aliases {
        private static Aliases instance;
        private final Aliases same = this;
        @Autowired @Lazy private Aliases injected = this;

        Aliases() {
            instance = this;
        }

        @Locked(key = "#id")
        void locked(String id) {}

        @Locked(key = "#id")
        void withSameLock(String id) {
            Helpers.call(this, id);
            same.locked(id);
        }

        void withoutLock(String id) {
            Helpers.wrongInHelper(this, id);
            Helpers.call(injected, id);
        }

        void wrongField(String id) {
            same.locked(id);
        }

        static void wrongStaticField(String id) {
            instance.locked(id);
        }
    }

    static class Threads {
        @Locked(key = "'all'")
        void locked(Object any) {}

        @Locked(key = "'all'")
        void onThisThread(List<String> ids) {
            Consumer<String> each = this::locked;
            each.accept("a");
            ids.stream().peek(each).findAny().ifPresent(this::locked);
        }

        @Locked(key = "'all'")
        void wrongAsync(CompletableFuture<String> id) {
            id.thenAcceptAsync(each -> locked(each));
        }

        @Locked(key = "'all'")
        void wrongParallel(List<String> ids) {
            ids.parallelStream().forEach(this::locked);
        }

        @Locked(key = "'all'")
        void wrongStored(List<Consumer<String>> tasks) {
            tasks.add(this::locked);
        }
    }

    static class Transactions {
        @Locked(key = "#id")
        @Transactional
        void guarded(String id) {
            plain();
        }

        @Transactional
        void plain() {}

        @Transactional(readOnly = true)
        void read() {}

        void withoutLock() {
            plain();
        }

        @Locked(key = "#id")
        void inTemplate(String id, TransactionTemplate template) {
            read();
            template.executeWithoutResult(status -> guarded(id));
        }

        @Locked(key = "#id")
        void wrongGuarded(String id) {
            guarded(id);
        }

        @Locked(key = "#id")
        void wrongPlain(String id) {
            plain();
        }

        @Once(key = "#id")
        @Transactional
        void charge(String id, int cents) {}

        @Once(key = "#id")
        @Transactional
        void charge(String id) {
            charge(id, 1);
        }

        @Once(key = "#id", keep = "1h")
        void wrongMark(String id, TransactionTemplate template) {
            template.executeWithoutResult(status -> charge(id));
        }

        @Once(key = "#id")
        @Transactional
        void wrongTwice(String id) {
            charge(id, 1);
            charge(id, 2);
        }

        @Once(key = "#id")
        @Transactional
        void wrongLoop(String id) {
            for (int cents = 1; cents < 3; cents++) charge(id, cents);
        }
    }

    @Test
    void onlyTheWrongCallsAreReported() {
        assertThat(reportedIn(Service.class))
                .containsExactlyInAnyOrder(
                        "wrongInTemplate", "wrongAccount", "wrongBesideProxy", "wrongReference", "wrongInInnerClass");
    }

    @Test
    void theBeanIsKnownUnderOtherNames() {
        assertThat(reportedIn(Aliases.class))
                .containsExactlyInAnyOrder("wrongInHelper", "wrongField", "wrongStaticField");
    }

    @Test
    void aLockCoversOnlyItsThread() {
        assertThat(reportedIn(Threads.class))
                .containsExactlyInAnyOrder("wrongAsync", "wrongParallel", "wrongStored");
    }

    @Test
    void theCallerMustGiveTheTransactionAndTheMark() {
        assertThat(reportedIn(Transactions.class))
                .containsExactlyInAnyOrder("wrongGuarded", "wrongPlain", "wrongMark", "wrongTwice", "wrongLoop");
    }

    private static List<String> reportedIn(Class<?> bean) {
        AtomicReference<String> refusal = new AtomicReference<>();
        applicationOn(new DriverManagerDataSource(System.getenv("SPRING_DATASOURCE_URL")))
                .withBean(bean)
                .run(context -> refusal.set(context.getStartupFailure().getMessage()));
        Pattern caller = Pattern.compile("(\\w+)(\\$\\d+)?\\(\\) calls ");
        return caller.matcher(refusal.get()).results().map(each -> each.group(1)).toList();
    }
}
