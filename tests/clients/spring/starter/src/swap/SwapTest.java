// SPDX-License-Identifier: MIT
package swap;

import static java.util.concurrent.TimeUnit.MINUTES;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.Option;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeoutException;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.context.request.RequestAttributes;
import org.springframework.web.context.request.RequestContextHolder;
import swap.Step.Kind;
import swap.Step.Lease;

/** Runs generated programs with Redisson and with Holdfast. -Dprograms and -Dseed choose them. */
@Timeout(3600)
class SwapTest {
    private static final long FIRST = Long.getLong("seed", 0);
    private static final int PROGRAMS = Integer.getInteger("programs", 60);
    private static final int CROWD = 6;

    private enum Verdict {
        SAME,
        NAMES_THE_OPTION,
        FAILS,
        HANGS,
        WRONG_ROWS
    }

    private static Shop shop;
    private static List<List<Step>> programs;
    /** The rows that each program leaves with Redisson. */
    private static final List<List<Integer>> CONTROL = new ArrayList<>();

    @BeforeAll
    static void runTheControl() throws IOException {
        shop = new Shop();
        programs = LongStream.range(FIRST, FIRST + PROGRAMS).mapToObj(Generator::program).toList();
        for (int first = 0; first < PROGRAMS; first += CROWD) {
            for (Run run : start(shop.redisson(), first, CROWD)) {
                assertNull(run.failure(), "the control has failed");
                CONTROL.add(run.rows());
            }
        }
        assertEquals(List.of(), shop.wrongCounters(), "the control has lost an update");
    }

    @AfterAll
    static void close() throws IOException {
        shop.close();
    }

    private static List<Run> start(Locks locks, int first, int count) {
        return programs.stream().skip(first).limit(count).map(program -> new Run(shop, locks, program)).toList();
    }

    /** Runs all programs, so many at a time. Each must be as with Redisson, or have the other verdict. */
    private static void judge(String title, Locks locks, int size, Verdict allowed) {
        Map<Verdict, Integer> counts = new EnumMap<>(Verdict.class);
        List<String> faults = new ArrayList<>();
        for (int next = 0; next < PROGRAMS; ) {
            for (Run run : start(locks, next, size)) {
                Verdict verdict = verdictOf(run, CONTROL.get(next));
                counts.merge(verdict, 1, Integer::sum);
                String report = "seed " + (FIRST + next) + ": " + run.failure() + "\n  " + programs.get(next);
                if (verdict != Verdict.SAME && verdict != allowed) faults.add(verdict + ", " + report);
                next++;
            }
        }
        System.out.println("programs: " + title + " " + counts);
        assertEquals("", String.join("\n", faults));
        assertEquals(List.of(), shop.wrongCounters());
    }

    private static Verdict verdictOf(Run run, List<Integer> control) {
        Throwable failure = run.failure();
        if (failure == null) return run.rows().equals(control) ? Verdict.SAME : Verdict.WRONG_ROWS;
        if (failure instanceof TimeoutException) return Verdict.HANGS;
        if (!control.containsAll(run.rows())) return Verdict.WRONG_ROWS;
        return failure.toString().contains("lockOnly") ? Verdict.NAMES_THE_OPTION : Verdict.FAILS;
    }

    @Test
    void aloneEachGivesTheRowsOfRedisson() {
        judge("alone", shop.holdfast(), 1, Verdict.SAME);
    }

    @Test
    void inACrowdWithLockOnlyEachDoesToo() {
        judge("in crowds with lockOnly", shop.holdfast(Option.lockOnly()), CROWD, Verdict.SAME);
    }

    @Test
    void inACrowdWithoutItAFailureNamesTheOption() {
        judge("in crowds with no option", shop.holdfast(), CROWD, Verdict.NAMES_THE_OPTION);
    }

    @Test
    void anUnlockBeforeTheCommitLosesNothing() {
        Step audit = new Step.Transaction(Kind.REQUIRES_NEW, false, List.of(new Step.Insert(1)));
        Step write = new Step.ReadAndWrite(2, 0);
        List<Run> runs = new ArrayList<>();
        for (int i = 0; i < 48; i++) {
            Step lock = new Step.Lock("account:0", Lease.NONE, i % 3 == 0 ? List.of(audit, write) : List.of(write));
            List<Step> body = i % 4 < 2 ? List.of(new Step.Read(), lock) : List.of(lock);
            Kind kind = i % 2 == 0 ? Kind.REQUIRED : Kind.READ_COMMITTED;
            runs.add(new Run(shop, shop.holdfast(), List.of(new Step.Transaction(kind, false, body))));
            if (runs.size() % CROWD == 0) runs.forEach(Run::failure);
        }
        assertTrue(runs.stream().anyMatch(run -> run.failure() == null));
        assertEquals(List.of(), shop.wrongCounters());
    }

    @Test
    void aLeaseThatARequestHasLeftDoesNotFailTheNext() throws Exception {
        TransactionTemplate transactions = new TransactionTemplate(shop.manager);
        inRequest(() -> shop.store.asLock("submitted").lock(1, MINUTES));
        shop.store.forceUnlock("submitted");
        Step transaction = new Step.Transaction(Kind.REQUIRED, false, List.of(new Step.Insert(1)));
        Step laterHolder = new Step.Lock("submitted", Lease.NONE, List.of(transaction));
        assertNull(new Run(shop, shop.holdfast(), List.of(laterHolder)).failure());
        inRequest(() -> transactions.execute(status -> shop.wrongCounters()));
    }

    private static void inRequest(Runnable work) {
        List<Runnable> atEnd = new ArrayList<>();
        Class<?>[] types = {RequestAttributes.class};
        InvocationHandler register = (proxy, method, arguments) -> atEnd.add((Runnable) arguments[1]);
        Object request = Proxy.newProxyInstance(SwapTest.class.getClassLoader(), types, register);
        RequestContextHolder.setRequestAttributes((RequestAttributes) request);
        try {
            work.run();
        } finally {
            RequestContextHolder.resetRequestAttributes();
            atEnd.forEach(Runnable::run);
        }
    }
}
