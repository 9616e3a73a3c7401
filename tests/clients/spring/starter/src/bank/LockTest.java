// SPDX-License-Identifier: MIT
package bank;

import static bank.Support.APPLICATION;
import static bank.Support.assertCode;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import holdfast.Grant;
import holdfast.Option;
import holdfast.Store;
import holdfast.spring.HoldfastAutoConfiguration;
import holdfast.spring.LockContext;
import holdfast.spring.Locked;
import holdfast.spring.Once;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Scope;
import org.springframework.context.annotation.ScopedProxyMode;

/** The annotations without a transaction, and their keys. */
@SpringBootTest(
        classes = LockTest.Service.class,
        properties = {"holdfast.url=memory:", "shop.wait=10ms", "holdfast.check-self-calls=false"})
@ImportAutoConfiguration({AopAutoConfiguration.class, HoldfastAutoConfiguration.class})
class LockTest {
    record Order(Long id, Object customer) {}

    static class Service {
        @Locked(key = "#name", waitAtMost = "${shop.wait}")
        <T> T locked(String name, Callable<T> work) throws Exception {
            return work.call();
        }

        @Locked(key = "#name", lease = "100ms")
        void withLease(String name) throws Exception {
            LockContext.current().lost().get();
        }

        @Locked(key = "#name", skipIfBusy = true, minHold = "1h")
        void skipping(String name, Runnable work) {
            work.run();
        }

        @Locked(key = {"'order:' + #order.id", "#order.id == 0 ? 'none' : 'customer:' + #order.customer"})
        <T> T ofOrder(Order order, Supplier<T> work) {
            return work.get();
        }

        @Once(key = "#key", keep = "1h")
        Map<String, Optional<Set<Long>>> nested(String key, Callable<Map<String, Optional<Set<Long>>>> work)
                throws Exception {
            return work.call();
        }

        @Locked(key = "#key")
        @Once(key = "#key", keep = "1h")
        long number(String key, Callable<Long> work) throws Exception {
            return work.call();
        }

        @Once(key = "#key", keep = "1h")
        Object anything(String key, Object result) {
            return result;
        }

        @Once(key = "#key", keep = "1h", maxHold = "200ms")
        void hanging(String key) throws Exception {
            LockContext.current().lost().get();
        }

        void fromTheSameBean() throws Exception {
            locked("any", LockContext::current);
        }
    }

    private final String name = Support.newName();

    @Autowired
    private Service service;

    @Autowired
    private Store store;

    @Test
    void theThreadOwnsTheLockUntilTheMethodEnds() throws Exception {
        assertTrue(service.locked(name, () -> store.asLock(name).isHeldByCurrentThread()));
        Exception failure = new IOException();
        assertSame(failure, assertThrows(IOException.class, () -> service.locked(name, () -> {
            throw failure;
        })));
        assertFalse(store.asLock(name).isLocked());
    }

    @Test
    void aBusyLockThrowsOrSkips() throws Exception {
        Grant held = store.lock(name);
        assertCode("HF_BUSY", () -> service.locked(name, () -> null));
        service.skipping(name, () -> fail("it must not run"));
        held.close();
    }

    @Test
    void aSkipDoesNotHideTheMethodsOwnBusy() throws Exception {
        Grant other = store.lock("other" + name);
        Runnable work = () -> store.asLock("other" + name, Option.waitAtMost(Duration.ZERO)).lock();
        assertCode("HF_BUSY", () -> service.skipping(name, work));
        assertTrue(store.asLock(name).isLocked(), "minHold keeps the name taken");
        other.close();
    }

    @Test
    void aLossIsReported() {
        assertCode("HF_LOST", () -> service.withLease(name));
    }

    @Test
    void maxHoldPassesHangingWorkOn() throws Exception {
        assertCode("HF_LOST", () -> service.hanging(name));
        assertEquals(7, service.number(name, () -> 7L));
    }

    @Test
    void anInterruptEndsTheWait() {
        Thread.currentThread().interrupt();
        assertCode("HF_CANCELLED", () -> service.locked(name, () -> null));
        assertTrue(Thread.interrupted());
    }

    @Test
    void aKeyHasNoNullAndNoAddress() {
        Supplier<Boolean> holdsBoth =
                () -> store.asLock("order:7").isLocked() && store.asLock("customer:[x]").isLocked();
        assertTrue(service.ofOrder(new Order(7L, new StringBuilder("[x]")), holdsBoth));
        for (Order order : List.of(new Order(null, "x"), new Order(7L, null))) {
            assertThatIllegalArgumentException()
                    .isThrownBy(() -> service.ofOrder(order, holdsBoth))
                    .withMessageContainingAll("Service.ofOrder()", "null");
        }
        assertThatIllegalArgumentException().isThrownBy(() -> service.ofOrder(null, holdsBoth));
        assertThatIllegalArgumentException().isThrownBy(() -> service.locked(null, () -> null));
        assertThatIllegalArgumentException().isThrownBy(() -> service.locked("", () -> null));
        assertThatIllegalArgumentException()
                .isThrownBy(() -> service.ofOrder(new Order(7L, new Object()), holdsBoth))
                .withMessageContaining("toString()");
    }

    @Test
    void theStoreKeepsATypedResult() throws Exception {
        Map<String, Optional<Set<Long>>> result = Map.of("a", Optional.of(Set.of(1L, 2L, 3L)), "b", Optional.empty());
        service.nested(name, () -> result);
        assertEquals(result, service.nested(name, Map::of));
        assertEquals(7, service.number("number" + name, () -> 7L));
        assertEquals(7, service.number("number" + name, () -> 8L));
    }

    @Test
    void aResultThatWouldChangeIsLostForLaterCallers() {
        assertEquals(7L, service.anything(name, 7L));
        assertCode("HF_RESULT_LOST", () -> service.anything(name, 8L));
    }

    @Test
    void failedOrInterruptedWorkRunsAgain() throws Exception {
        assertThrows(InterruptedException.class, () -> service.number(name, () -> {
            throw new InterruptedException();
        }));
        assertCode("HF_CANCELLED", () -> service.number(name, () -> {
            Thread.currentThread().interrupt();
            return 1L;
        }));
        assertTrue(Thread.interrupted());
        assertEquals(2, service.number(name, () -> 2L));
    }

    @Test
    void theContextRevealsACallFromTheSameBean() {
        assertThat(assertThrows(IllegalStateException.class, service::fromTheSameBean))
                .hasMessageContaining("another bean");
    }

    static class Circular {
        @Autowired
        private Circular self;

        @Locked(key = "'circular'")
        LockContext locked() {
            return LockContext.current();
        }

        LockContext throughSelf() {
            return self.locked();
        }
    }

    @Test
    void aCircularReferenceGetsTheLock() {
        APPLICATION
                .withAllowCircularReferences(true)
                .withBean(Circular.class)
                .run(context -> assertThat(context.getBean(Circular.class).throughSelf()).isNotNull());
    }

    interface Api<T> {
        @Locked(key = "#p0")
        LockContext handle(T message);
    }

    @Scope(value = "prototype", proxyMode = ScopedProxyMode.INTERFACES)
    static class Handler implements Api<String> {
        @Override
        public LockContext handle(String message) {
            return LockContext.current();
        }
    }

    @Test
    @SuppressWarnings("unchecked")
    void anAnnotationOnAGenericInterfaceWorksBehindEachKindOfProxy() {
        for (String ofClass : List.of("true", "false")) {
            APPLICATION
                    .withPropertyValues("spring.aop.proxy-target-class=" + ofClass)
                    .withUserConfiguration(Handler.class)
                    .run(context -> assertThat(context.getBean(Api.class).handle("x")).isNotNull());
        }
    }
}
