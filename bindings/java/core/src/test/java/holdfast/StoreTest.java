// SPDX-License-Identifier: MIT
package holdfast;

import static holdfast.Support.KEEP;
import static holdfast.Support.NO_WAIT;
import static holdfast.Support.assertCode;
import static org.junit.jupiter.api.Assertions.*;

import holdfast.internal.base.Platform;
import holdfast.internal.bridge.Bridge;
import java.io.IOException;
import java.time.Duration;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.Collections;
import java.util.List;
import java.util.TimeZone;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.Logger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

class StoreTest {
    static final Duration HOUR = Duration.ofHours(1);

    @AutoClose
    final Store store = Store.open("memory:");

    int counter;

    @Test
    void aCallThatMakesNoSenseIsRefused() throws Exception {
        List<String> tooMany =
                IntStream.rangeClosed(0, 1000).mapToObj("name:%d"::formatted).toList();
        assertTrue(assertCode("HF_EINVALID", () -> store.lockAll(tooMany))
                .getMessage()
                .contains("1,000 names"));
        assertCode("HF_EINVALID", () -> store.semaphore("a", 2, Option.refresh(String.class)));
        assertCode("HF_EINVALID", () -> store.asSemaphore("a", 2, Option.weight(2)));
        assertCode("HF_EINVALID", () -> store.lock("a", Option.lease(HOUR)).extend(Duration.ZERO));
        assertCode("HF_EUNSUPPORTED", () -> store.readLock("b").guard(null));
        assertThrows(UnsupportedOperationException.class, store.asLock("c")::newCondition);
    }

    @Test
    void eachKindExcludesWhatItShould() throws Exception {
        store.readLock("rw");
        store.readLock("rw", Option.fair(), Option.note("\"second\"\n"), Option.maxHold(HOUR));
        assertThrows(HoldfastException.Busy.class, () -> store.writeLock("rw", NO_WAIT));
        store.semaphore("permits", 3, Option.weight(2));
        store.semaphore("permits", 3);
        assertCode("HF_BUSY", () -> store.semaphore("permits", 3, NO_WAIT));
        store.lockAll(List.of("a", "b", "a"), Option.minHold(HOUR)).close();
        assertCode("HF_BUSY", () -> store.lock("b", NO_WAIT));
    }

    @Test
    void badArgumentsAreRefused() {
        for (String name : List.of("", "a\0b", "\ud800", "x".repeat(2 << 20))) {
            assertCode("HF_EINVALID", () -> store.lock(name));
        }
        assertCode("HF_EINVALID", () -> store.lock("a", Option.every("day")));
    }

    @Test
    void aThreadOwnsItsLock() {
        Lock lock = store.asLock("a");
        Thread.currentThread().interrupt();
        lock.lock();
        assertTrue(store.asLock("a").tryLock());
        lock.unlock();
        assertFalse(CompletableFuture.supplyAsync(lock::tryLock).join());
        lock.unlock();
        assertTrue(Thread.interrupted());
        assertThrows(IllegalMonitorStateException.class, lock::unlock);
    }

    /** The warning itself closes the grant, so the wait ends only if the warning comes. */
    @Test
    void aWaitForAGrantOfTheSameThreadGetsAWarning() throws Exception {
        Grant first = store.lock("own", Option.maxHold(Duration.ofSeconds(60)));
        Logger logger = Logger.getLogger("holdfast");
        logger.setFilter(warning -> {
            if (warning.getMessage().contains("own, whose Grant it has taken itself")) first.close();
            return false;
        });
        try {
            store.lock("own").close();
            assertFalse(Bridge.stateOf(first).lease.lost.isDone());
        } finally {
            logger.setFilter(null);
        }
    }

    @Test
    void anEndedThreadReleases() throws Exception {
        Thread owner = new Thread(store.asLock("a")::lock);
        owner.start();
        owner.join();
        assertTrue(store.asLock("a").tryLock(60, TimeUnit.SECONDS));
    }

    @Test
    void interruptsLeaveNothingHeld() throws Exception {
        ExecutorService threads = Executors.newFixedThreadPool(4);
        for (int i = 0; i < 500; i++) {
            var call = threads.submit(() -> Bridge.stateOf(store.lock("a")).end(null));
            LockSupport.parkNanos(1000L * i);
            call.cancel(true);
        }
        threads.shutdown();
        store.lock("a", Option.waitAtMost(Duration.ofSeconds(20)));
    }

    @Test
    void threadsExcludeEachOther() throws Exception {
        ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
        Callable<Void> turn = () -> {
            store.asLock("a").lock();
            int seen = counter;
            Thread.sleep(1);
            counter = seen + 1;
            store.asLock("a").unlock();
            return null;
        };
        threads.invokeAll(Collections.nCopies(300, turn));
        assertEquals(300, counter);
    }

    @Test
    void onceKeepsTheResultOfASuccess() throws Exception {
        Store.Work<IOException> fails = grant -> {
            throw new IOException();
        };
        assertThrows(IOException.class, () -> store.once("a", fails, Option.tries(1), KEEP));
        assertCode("HF_GAVE_UP", () -> store.once("a", fails, Option.tries(1), KEEP));
        Option[] day = {
            Option.every("day"),
            Option.zone(ZoneOffset.UTC),
            Option.offset(HOUR),
            Option.period("2020-02-29"),
            Option.keep(Duration.ofDays(366))
        };
        store.once("b", Grant::period, day);
        assertEquals("2020-02-29", store.once("b", fails, day));
        assertCode(
                "HF_LOST",
                () -> store.once("c", grant -> "" + grant.lost().join(), Option.lease(Duration.ofSeconds(1)), KEEP));
        assertTrue(assertCode("HF_EINVALID", () -> store.once("c", fails))
                .getMessage()
                .contains("Option.keep"));
        store.once("c", grant -> null, Option.keep(HOUR));
        assertNull(store.once("c", fails, KEEP));
    }

    @Test
    void onceKeepsATypedResultOrMarksItLost() throws Exception {
        Codec<Long> numbers = Codec.json(String::valueOf, Long::valueOf);
        assertEquals(1L, store.once("a", numbers, grant -> 1L, KEEP));
        assertEquals(1L, store.once("a", numbers, grant -> 2L, KEEP));
        Codec<Long> broken = Codec.json(String::valueOf, json -> 0L);
        assertEquals(1L, store.once("b", broken, grant -> 1L, KEEP));
        assertCode("HF_RESULT_LOST", () -> store.once("b", broken, grant -> 2L, KEEP));
    }

    /** At any hour, one of the zones has another date than the host. */
    @Test
    void periodsCanFollowTheZoneOfTheJvm() throws Exception {
        TimeZone original = TimeZone.getDefault();
        try {
            for (String zone : List.of("Pacific/Kiritimati", "Pacific/Pago_Pago", "GMT+14:00")) {
                TimeZone.setDefault(TimeZone.getTimeZone(zone));
                if (!Platform.IS_WINDOWS) { // where Java cannot read the host's zone
                    assertCode("HF_EINVALID", () -> store.once(zone, Grant::period, Option.every("day")));
                }
                store.once("hourly " + zone, Grant::period, Option.every("1h"));
                String before = LocalDate.now().toString();
                String label = store.once(zone, Grant::period, Option.every("day"), Option.jvmZone());
                String after = LocalDateTime.now().plusSeconds(5).toLocalDate().toString();
                assertTrue(label.equals(before) || label.equals(after), zone + ": " + label);
            }
        } finally {
            TimeZone.setDefault(original);
        }
    }

    @Test
    void aPayloadMayHaveAnySizeButANameMayNot() throws Exception {
        Option payload = Option.request(new byte[5_000_000]);
        assertEquals("first", store.once("a", grant -> "first", payload, Option.note("n".repeat(5_000_000)), KEEP));
        assertEquals("first", store.once("a", grant -> "again", payload, KEEP));
        assertCode("HF_MISMATCH", () -> store.once("a", grant -> "again", Option.request(new byte[5_000_001]), KEEP));
        String message = assertThrows(HoldfastException.class, () -> store.lock("n".repeat(5_000_000)))
                .getMessage();
        assertTrue(message.contains("1,024 bytes") && message.length() < 300, message);
    }
}
