// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.APPLICATION;
import static org.assertj.core.api.Assertions.assertThat;

import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TransactionLock;
import jakarta.annotation.PostConstruct;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.context.annotation.Bean;
import org.springframework.integration.transaction.PseudoTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.retry.annotation.Retryable;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import reactor.core.publisher.Mono;

/** An annotation that cannot take effect keeps the application from starting. */
class RefusalTest {
    private static final ApplicationContextRunner WITH_TRANSACTIONS = APPLICATION.withUserConfiguration(Managers.class);

    /** A part of the error that the class gives. */
    @Retention(RetentionPolicy.RUNTIME)
    @interface Refused {
        String value();
    }

    /** Its advice would come first by its order. */
    @EnableTransactionManagement(order = 0)
    static class Managers {
        @Bean
        JdbcTransactionManager transactionManager() {
            DataSource h2 = new DriverManagerDataSource("jdbc:h2:mem:refusals");
            return new JdbcTransactionManager(h2);
        }

        @Bean
        PlatformTransactionManager other() {
            return new PseudoTransactionManager();
        }
    }

    static Stream<Class<?>> refusedClasses() {
        return Arrays.stream(RefusalTest.class.getDeclaredClasses()).filter(c -> c.isAnnotationPresent(Refused.class));
    }

    @ParameterizedTest
    @MethodSource("refusedClasses")
    void theApplicationDoesNotStart(Class<?> type) {
        WITH_TRANSACTIONS.withBean(type).run(context -> assertThat(context)
                .getFailure()
                .hasMessageContaining(type.getName() + ".work()")
                .hasMessageContaining(type.getAnnotation(Refused.class).value()));
    }

    static class Healthy {
        @Locked(key = "'name'")
        @Transactional("transactionManager")
        boolean work() {
            return TransactionSynchronizationManager.isActualTransactionActive();
        }
    }

    @Test
    void theLockComesFirstWhateverTheOrder() {
        WITH_TRANSACTIONS.withBean(Healthy.class).run(context -> assertThat(context.getBean(Healthy.class).work())
                .isTrue());
    }

    @Test
    void aTransactionWithoutAProxyIsRefused() {
        APPLICATION.withBean(Healthy.class).run(context -> assertThat(context)
                .getFailure()
                .hasMessageContaining("@EnableTransactionManagement"));
    }

    @Test
    void aBeanWithoutAProxyIsRefused() {
        APPLICATION
                .withPropertyValues("spring.aop.auto=false")
                .withBean(Healthy.class)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("no proxy"));
    }

    static class BehindAnInterface implements Runnable {
        @Override
        public void run() {}

        @Locked(key = "'name'")
        public void work() {}
    }

    @Test
    void aMethodThatTheProxyLacksIsRefused() {
        APPLICATION
                .withPropertyValues("spring.aop.proxy-target-class=false")
                .withBean(BehindAnInterface.class)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("declare it there"));
    }

    static class Caching {
        @TransactionLock(key = "'name'")
        @Transactional("transactionManager")
        @Cacheable("read")
        @CacheEvict("changed")
        String work() {
            return "";
        }
    }

    @Test
    void aTransactionLockBesideBothKindsOfCachingIsRefused() {
        WITH_TRANSACTIONS
                .withUserConfiguration(AsyncTest.Features.class, Caching.class)
                .withBean(ConcurrentMapCacheManager.class)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("move @Cacheable"));
    }

    @Test
    void h2IsRefusedWithAnyOtherStore() {
        WITH_TRANSACTIONS
                .withPropertyValues("holdfast.url=" + Support.SHARED_STORE)
                .withBean(Healthy.class)
                .run(context -> assertThat(context).getFailure().hasMessageContainingAll("H2", "holdfast.url=memory:"));
    }

    @Refused("it is private")
    static class Private {
        @Locked(key = "'name'")
        private void work() {}
    }

    @Refused("it is final")
    static class Final {
        @Once(key = "'name'")
        final void work() {}
    }

    @Refused("it is static")
    static class Static {
        @Locked(key = "'name'")
        static void work() {}
    }

    @Refused("asynchronous")
    static class Unobservable {
        @Locked(key = "'name'")
        Future<String> work() {
            return null;
        }
    }

    @Refused("give lockOnly")
    static class AsynchronousTransaction {
        @Locked(key = "'name'")
        @Transactional("transactionManager")
        CompletableFuture<String> work() {
            return null;
        }
    }

    @Refused("would have no result")
    static class SkipsAValue {
        @Locked(key = "'name'", skipIfBusy = true)
        Mono<String> work() {
            return null;
        }
    }

    @Refused("reactive")
    static class Reactive {
        @Once(key = "'name'")
        Mono<String> work() {
            return null;
        }
    }

    @Refused("life cycle")
    static class Initializer {
        @Locked(key = "'name'")
        @PostConstruct
        void work() {}
    }

    @Refused("#ordr is no parameter")
    static class Misspelt {
        @Locked(key = "'order:' + #ordr")
        void work(long order) {}
    }

    @Refused("joins text with a collection")
    static class JoinsAList {
        @Locked(key = "'product:' + #ids")
        void work(List<Integer> ids) {}
    }

    @Refused("single quotes")
    static class BareWord {
        @Once(key = "statistics")
        void work() {}
    }

    @Refused("no SpEL")
    static class BadSyntax {
        @Locked(key = "order:#id")
        void work(long id) {}
    }

    @Refused("with a unit")
    static class NoUnit {
        @Locked(key = "'name'", waitAtMost = "3")
        void work() {}
    }

    @Refused("placeholder")
    static class NoProperty {
        @Locked(key = "'name'", waitAtMost = "${missing}")
        void work() {}
    }

    @Refused("no period")
    static class BadPeriod {
        @Once(key = "'name'", every = "night")
        void work() {}
    }

    @Refused("no time zone")
    static class BadZone {
        @Once(key = "'name'", every = "day", zone = "Mars")
        void work() {}
    }

    @Refused("need every")
    static class OffsetAlone {
        @Once(key = "'name'", offset = "2h")
        void work() {}
    }

    @Refused("give keep")
    static class MarkWithoutEnd {
        @Once(key = "'name'")
        void work() {}
    }

    @Refused("give its period")
    static class JobWithoutPeriod {
        @Scheduled(fixedRate = 1000)
        @Once(key = "'name'")
        void work() {}
    }

    @Refused("no result")
    static class SkipWithResult {
        @Locked(key = "'name'", skipIfBusy = true)
        int work() {
            return 0;
        }
    }

    @Refused("add @Transactional")
    static class RetriesAlone {
        @Locked(key = "'name'", retries = 1)
        void work() {}
    }

    @Refused("next try would be skipped")
    static class SkipsItsRetry {
        @Retryable
        @Locked(key = "'name'", minHold = "5s", skipIfBusy = true)
        void work() {}
    }

    @Refused("read-only")
    static class ReadOnly {
        @Once(key = "'name'")
        @Transactional(readOnly = true)
        void work() {}
    }

    @Refused("propagation")
    static class Nested {
        @Once(key = "'name'")
        @Transactional(propagation = Propagation.NESTED)
        void work() {}
    }

    @Refused("noRollbackFor")
    static class CommitsFailure {
        @Once(key = "'name'")
        @Transactional(noRollbackFor = IllegalStateException.class)
        void work() {}
    }

    @Refused("has no DataSource")
    static class NoDataSource {
        @Locked(key = "'name'")
        @Transactional("other")
        void work() {}
    }

    @Refused("its key is empty")
    static class NoKey {
        @Locked(key = {})
        void work() {}
    }

    @Refused("its key is empty")
    static class BlankKey {
        @Locked(key = " ")
        void work() {}
    }

    @Refused("is no duration")
    static class BadDuration {
        @Locked(key = "'name'", waitAtMost = "soon")
        void work() {}
    }

    @Refused("waitAtMost must not be negative")
    static class NegativeWait {
        @Locked(key = "'name'", waitAtMost = "-1s")
        void work() {}
    }

    @Refused("retries must not be negative")
    static class NegativeRetries {
        @Locked(key = "'name'", retries = -1)
        void work() {}
    }

    @Refused("tries must not be negative")
    static class NegativeTries {
        @Once(key = "'name'", keep = "1h", tries = -1)
        void work() {}
    }

    @Refused("a call has one wait")
    static class TwoWaits {
        @Locked(key = "'name'", waitAtMost = "1s")
        @Once(key = "'name'", keep = "1h", waitAtMost = "2s")
        void work() {}
    }

    @Refused("tries needs every")
    static class TriesOfATransaction {
        @Once(key = "'name'", tries = 2)
        @Transactional("transactionManager")
        void work() {}
    }

    @Refused("maxHold limits a store's lock")
    static class LimitsATransactionLock {
        @TransactionLock(key = "'name'")
        @Once(key = "'name'", maxHold = "1m")
        @Transactional("transactionManager")
        void work() {}
    }

    @Refused("refresh needs a transaction")
    static class RefreshAlone {
        @Once(key = "'name'", keep = "1h", refresh = Account.class)
        void work() {}
    }

    @Refused("it needs a transaction manager")
    static class TwoManagers {
        @TransactionLock(key = "'name'")
        void work() {}
    }

    @Refused("a call that stands by")
    static class JobWithResult {
        @Scheduled(cron = "0 0 2 * * *")
        @Once(key = "'name'")
        int work() {
            return 0;
        }
    }

    @Refused("it has several schedules")
    static class TwoSchedules {
        @Scheduled(cron = "0 0 2 * * *")
        @Scheduled(cron = "0 0 3 * * *")
        @Once(key = "'name'")
        void work() {}
    }

    @Refused("give the zone to @Scheduled")
    static class ZoneOfASchedule {
        @Scheduled(cron = "0 0 2 * * *")
        @Once(key = "'name'", zone = "UTC")
        void work() {}
    }

    @Refused("different zones")
    static class TwoZones {
        @Scheduled(cron = "0 0 2 * * *", zone = "UTC")
        @Scheduled(cron = "0 0 3 * * *", zone = "Asia/Tokyo")
        @Once(key = "'name'", every = "day")
        void work() {}
    }
}
