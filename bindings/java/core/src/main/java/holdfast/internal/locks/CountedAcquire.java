// SPDX-License-Identifier: MIT
package holdfast.internal.locks;

import holdfast.HoldfastException;
import holdfast.internal.base.Interrupts;
import holdfast.internal.base.Work;
import holdfast.internal.counts.Figure;
import holdfast.internal.counts.PrefixWait;
import holdfast.internal.counts.Tally;
import holdfast.internal.counts.Tenure;
import java.util.Collection;
import java.util.concurrent.CancellationException;

/**
 * One acquire as its caller sees it. It may need several {@link Acquisition}s, because it takes its names one by one,
 * waits in steps, or goes on after an interrupt. The last of them decides its outcome.
 */
public final class CountedAcquire {
    private final Tally tally;
    private final Collection<String> names;
    /** Null until the call asks the store. */
    private PrefixWait wait;
    /** Null until the first grant. */
    private Tenure tenure;
    /** Null if a mark has answered. */
    private Figure outcome;

    private CountedAcquire(Tally tally, Collection<String> names) {
        this.tally = tally;
        this.names = names;
    }

    /** Counts all that the steps acquire as one. Steps that succeed without asking the store are a re-entry. */
    public static <T, E extends Exception> T around(StoreClient store, Collection<String> names, Work<T, E> steps)
            throws E {
        Holds holds = store.holds();
        if (holds.acquire != null) return steps.run();
        CountedAcquire acquire = new CountedAcquire(store.tally, names);
        holds.acquire = acquire;
        try {
            T result = steps.run();
            if (acquire.wait == null) store.tally.count(Figure.REENTERED);
            return result;
        } finally {
            holds.acquire = null;
            if (acquire.wait != null) acquire.end();
        }
    }

    /** Begins to count an acquire that has no thread. Its caller notes the outcome, and calls {@link #end}. */
    static CountedAcquire begun(Tally tally, Collection<String> names) {
        CountedAcquire acquire = new CountedAcquire(tally, names);
        acquire.begin();
        return acquire;
    }

    /** Counts a re-entry, unless it is a step of a larger acquire. */
    public static void countReentry(StoreClient store) {
        if (store.holds().acquire == null) store.tally.count(Figure.REENTERED);
    }

    /** Runs one of the acquisitions. */
    GrantState ask(Interrupts.Wait<GrantState> acquisition) throws InterruptedException {
        if (wait == null) begin();
        try {
            GrantState grant = acquisition.get();
            note(grant);
            return grant;
        } catch (Throwable error) {
            note(error);
            throw error;
        }
    }

    void note(GrantState grant) {
        outcome = grant.reply.is("HF_OK") ? Figure.ACQUIRED : null;
    }

    void note(Throwable error) {
        outcome = outcomeOf(error);
    }

    /** Returns the tenure that all grants of this acquire share. */
    Tenure tenure() {
        if (tenure == null) tenure = new Tenure(tally);
        return tenure;
    }

    private static Figure outcomeOf(Throwable error) {
        if (error instanceof HoldfastException.Busy) return Figure.BUSY;
        boolean isCancelled =
                error instanceof HoldfastException own && own.code().equals("HF_CANCELLED");
        boolean isWithdrawn = error instanceof InterruptedException || error instanceof CancellationException;
        return isCancelled || isWithdrawn ? Figure.CANCELLED : Figure.FAILED;
    }

    private void begin() {
        wait = new PrefixWait(tally, names);
        tally.add(Figure.WAITING, 1);
    }

    void end() {
        if (outcome == Figure.ACQUIRED) {
            tally.waits.add(wait.micros());
            tenure().begin();
        }
        if (outcome != null) tally.count(outcome);
        wait.end(outcome == Figure.ACQUIRED || outcome == Figure.BUSY);
        tally.add(Figure.WAITING, -1);
    }
}
