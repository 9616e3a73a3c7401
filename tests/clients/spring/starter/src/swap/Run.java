// SPDX-License-Identifier: MIT
package swap;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.springframework.transaction.TransactionDefinition.ISOLATION_READ_COMMITTED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_NESTED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRES_NEW;

import holdfast.HoldfastException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.springframework.transaction.support.TransactionTemplate;
import swap.Step.Lease;

/** One run of a program. */
final class Run {
    private static final AtomicInteger COUNT = new AtomicInteger();
    private static final int PATIENCE_SECONDS = 45;

    private final int id = COUNT.incrementAndGet();
    private final Shop shop;
    private final Locks locks;
    private final CompletableFuture<Void> outcome;

    /** Starts the program on a pooled thread. */
    Run(Shop shop, Locks locks, List<Step> program) {
        this.shop = shop;
        this.locks = locks;
        outcome = start(program).orTimeout(PATIENCE_SECONDS, SECONDS);
    }

    private CompletableFuture<Void> start(List<Step> steps) {
        return CompletableFuture.runAsync(() -> run(steps), shop.pool);
    }

    /** Waits for the end. Returns the program's exception, a TimeoutException if it hangs, or null. */
    Throwable failure() {
        return outcome.handle((none, error) -> error instanceof CompletionException ? error.getCause() : error)
                .join();
    }

    /** Returns the steps that have committed. */
    List<Integer> rows() {
        return shop.jdbc.queryForList("SELECT step FROM journal WHERE run = ? ORDER BY step", Integer.class, id);
    }

    private void run(List<Step> steps) {
        for (Step step : steps) {
            switch (step) {
                case Step.Read() -> read(0);
                case Step.Insert(int number) -> note(number, null);
                case Step.Add(int number, int counter) -> {
                    shop.jdbc.update("UPDATE counter SET n = n + 1 WHERE id = ?", counter);
                    note(number, counter);
                }
                case Step.ReadAndWrite(int number, int counter) -> {
                    shop.jdbc.update("UPDATE counter SET n = ? WHERE id = ?", read(counter) + 1, counter);
                    note(number, counter);
                }
                case Step.Transaction transaction -> transact(transaction);
                case Step.Lock lock -> lock(lock);
                case Step.Task(List<Step> body) -> start(body).join();
            }
        }
    }

    private int read(int counter) {
        return shop.jdbc.queryForObject("SELECT n FROM counter WHERE id = ?", Integer.class, counter);
    }

    private void note(int step, Integer counter) {
        shop.jdbc.update("INSERT INTO journal VALUES (?, ?, " + counter + ")", id, step);
    }

    private void transact(Step.Transaction step) {
        TransactionTemplate template = new TransactionTemplate(shop.manager);
        switch (step.kind()) {
            case REQUIRED -> {}
            case READ_COMMITTED -> template.setIsolationLevel(ISOLATION_READ_COMMITTED);
            case READ_ONLY -> template.setReadOnly(true);
            case REQUIRES_NEW -> template.setPropagationBehavior(PROPAGATION_REQUIRES_NEW);
            case SAVEPOINT -> template.setPropagationBehavior(PROPAGATION_NESTED);
        }
        template.executeWithoutResult(status -> {
            run(step.body());
            if (step.rollsBack()) status.setRollbackOnly();
        });
    }

    private void lock(Step.Lock step) {
        Locks.Handle lock = locks.get(step.name().replace("#", "own:" + COUNT.incrementAndGet()));
        lock.lock().accept(millisOf(step.lease()));
        try {
            run(step.body());
            if (step.lease() == Lease.OUTLASTED) while (lock.isHeld().getAsBoolean()) pause(20);
        } finally {
            if (step.lease() != Lease.ABANDONED && lock.isHeld().getAsBoolean()) unlock(lock, step.lease());
        }
        if (step.lease() == Lease.SHORT) pause(millisOf(Lease.SHORT));
    }

    /** A short lease can end between the question and the unlock, with either library. */
    private static void unlock(Locks.Handle lock, Lease lease) {
        try {
            lock.unlock().run();
        } catch (IllegalMonitorStateException | HoldfastException.Lost e) {
            if (lease != Lease.SHORT) throw e;
        }
    }

    private static long millisOf(Lease lease) {
        return switch (lease) {
            case NONE -> -1;
            case LONG -> 60_000;
            case SHORT, OUTLASTED, ABANDONED -> 200;
        };
    }

    private static void pause(long millis) {
        LockSupport.parkNanos(millis * 1_000_000);
    }
}
