// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.APPLICATION;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Store;
import holdfast.ThreadLock;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import holdfast.spring.TenantPrefix;
import java.io.InputStream;
import java.net.URI;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Lock;
import java.util.function.Supplier;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.mockito.Mockito;
import org.springframework.boot.test.context.FilteredClassLoader;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.test.util.ReflectionTestUtils;

/** The beans that the starter declares, and its properties. */
class BeansTest {
    static class Mailer {
        @Once(key = "'mail'", keep = "1h")
        public void send() {}
    }

    record Reader(Store store) {}

    @ParameterizedTest
    @ValueSource(classes = {WithShedLock.class, Mailer.class, Reader.class})
    void aBeanThatNeedsAStoreDoesNotStartWithoutOne(Class<?> bean) {
        for (String lazy : List.of("holdfast.lazy=false", "holdfast.lazy=true")) {
            APPLICATION.withPropertyValues("holdfast.url=", lazy)
                    .withBean(bean)
                    .run(context -> assertThat(context).getFailure().hasStackTraceContaining("set holdfast.url"));
        }
    }

    @Test
    void shedLockWithAnotherProviderNeedsNoStore() {
        APPLICATION.withPropertyValues("holdfast.url=")
                .withBean(LockProvider.class, () -> lock -> Optional.empty())
                .withBean(WithShedLock.class)
                .run(context -> assertThat(context).hasNotFailed());
    }

    /** The indicator's types differ between Boot 3 and 4. */
    @Test
    void theHealthFollowsTheStore() {
        APPLICATION.run(context -> {
            Object indicator = context.getBean("holdfastHealthIndicator");
            Object health = ReflectionTestUtils.invokeMethod(indicator, "health");
            assertThat(health.toString()).startsWith("UP").contains("url=memory:", "shared=false");
            context.getBean(Store.class).close();
            health = ReflectionTestUtils.invokeMethod(indicator, "health");
            assertThat(health.toString()).startsWith("DOWN");
        });
        APPLICATION
                .withPropertyValues("management.health.holdfast.enabled=false")
                .run(context -> assertThat(context).doesNotHaveBean("holdfastHealthIndicator"));
    }

    @EnableSchedulerLock(defaultLockAtMostFor = "1m")
    static class WithShedLock {
        @SchedulerLock(name = "report")
        public void run(Runnable work) {
            work.run();
        }
    }

    @Test
    void shedLocksAnnotationUsesTheStore() {
        APPLICATION.withUserConfiguration(WithShedLock.class).run(context -> {
            Store store = context.getBean(Store.class);
            boolean[] wasLocked = {false};
            context.getBean(WithShedLock.class).run(() -> wasLocked[0] = store.asLock("report").isLocked());
            assertTrue(wasLocked[0]);
            assertFalse(store.asLock("report").isLocked());
        });
    }

    @Test
    void twoServicesWithPrefixesKeepTheirJobsApart() {
        String prefix = "holdfast.prefix=${spring.application.name}/";
        assertThat(Path.of(System.getProperty("source"), "docs/guide/migration.md")).content(StandardCharsets.UTF_8)
                .contains(prefix);
        var service = APPLICATION.withUserConfiguration(WithShedLock.class).withPropertyValues(prefix);
        String url = "holdfast.url=" + Support.SHARED_STORE;
        AtomicBoolean hasRun = new AtomicBoolean();
        Runnable billing = () -> service.withPropertyValues(url, "spring.application.name=billing")
                .run(context -> context.getBean(WithShedLock.class).run(() -> hasRun.set(true)));
        Runnable meanwhile = () -> CompletableFuture.runAsync(billing).join();
        service.withPropertyValues(url, "spring.application.name=shop")
                .run(context -> context.getBean(WithShedLock.class).run(meanwhile));
        assertTrue(hasRun.get());
    }

    static class OfTenant {
        @Locked(key = "'account'")
        @Once(key = "'order'", keep = "1h")
        String charge(Supplier<String> work) {
            return work.get();
        }
    }

    @Test
    void eachTenantHasItsOwnNamesAndKeys() {
        ThreadLocal<String> tenant = new ThreadLocal<>();
        var application = APPLICATION.withBean(TenantPrefix.class, () -> tenant::get).withBean(OfTenant.class);
        application.withPropertyValues("holdfast.prefix=shop/").run(context -> {
            OfTenant service = context.getBean(OfTenant.class);
            assertThrows(IllegalArgumentException.class, () -> service.charge(tenant::get));
            for (String each : List.of("a/", "b/")) {
                tenant.set(each);
                ThreadLock lock = (ThreadLock) context.getBean(LockRegistry.class).obtain(each + "account");
                assertEquals("shop/" + each + "account", service.charge(() -> lock.isLocked() ? lock.getName() : null));
            }
        });
    }

    @Test
    void springIntegrationsRegistryUsesTheStore() {
        APPLICATION.run(context -> {
            Lock lock = context.getBean(LockRegistry.class).obtain("import");
            lock.lock();
            assertTrue(context.getBean(Store.class).asLock("import").isLocked());
            lock.unlock();
        });
    }

    @Test
    void theAdaptersNeedTheirLibraries() {
        APPLICATION
                .withClassLoader(new FilteredClassLoader(LockProvider.class, LockRegistry.class))
                .run(context -> assertThat(context)
                        .hasSingleBean(Store.class)
                        .doesNotHaveBean("holdfastLockProvider")
                        .doesNotHaveBean("holdfastLockRegistry"));
    }

    static class Service {
        @Locked(key = "'name'")
        boolean isLockedIn(Store store) {
            return store.asLock("name").isLocked();
        }
    }

    @Test
    void anApplicationsOwnStoreIsUsed() {
        APPLICATION
                .withBean(Store.class, () -> Store.open("memory:"))
                .withBean(Service.class)
                .run(context -> assertTrue(context.getBean(Service.class).isLockedIn(context.getBean(Store.class))));
    }

    @Test
    void aMockedStoreStarts() {
        Support.applicationOn(new DriverManagerDataSource("jdbc:h2:mem:mock"))
                .withBean(Store.class, () -> Mockito.mock(Store.class))
                .withPropertyValues("holdfast.guards.install=true")
                .run(context -> {
                    Teller teller = context.getBean(Teller.class);
                    assertEquals("done", teller.withoutLock(() -> "done"));
                    assertThatThrownBy(() -> teller.locked("name", () -> null)).hasMessageContaining("memory:");
                });
    }

    static class Basket {
        @Locked(key = "'product:' + #ids")
        void joined(Object ids) {}

        @Once(key = "'basket:' + #ids", keep = "1h")
        void once(List<Integer> ids) {}

        @Locked(key = "#ids.!['product:' + #this]")
        boolean locksEach(List<Integer> ids, Store store) {
            return ids.stream().allMatch(id -> store.asLock("product:" + id).isLocked());
        }
    }

    @Test
    void aLockThatJoinsTextWithACollectionIsRefused() {
        APPLICATION.withBean(Basket.class).run(context -> {
            Basket basket = context.getBean(Basket.class);
            assertTrue(basket.locksEach(List.of(1, 2), context.getBean(Store.class)));
            assertThatThrownBy(() -> basket.joined(List.of(1, 2))).hasMessageContaining("with a collection");
            basket.joined(1);
            basket.once(List.of(1, 2));
        });
    }

    @Test
    void theJarHasMetadataForTheIde() throws Exception {
        URL jar = Once.class.getProtectionDomain().getCodeSource().getLocation();
        URI metadata = URI.create("jar:" + jar + "!/META-INF/spring-configuration-metadata.json");
        try (InputStream file = metadata.toURL().openStream()) {
            assertThat(new String(file.readAllBytes(), StandardCharsets.UTF_8))
                    .contains("\"holdfast.url\"", "URL of the store", "\"holdfast.guards.install\"")
                    .contains("\"holdfast.lazy\"");
        }
    }
}
