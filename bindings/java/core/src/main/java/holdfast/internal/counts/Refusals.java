// SPDX-License-Identifier: MIT
package holdfast.internal.counts;

import holdfast.HoldfastException;
import holdfast.internal.base.Causes;
import holdfast.internal.base.Work;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;

/** Counts the transactions that end as stale or busy. An error counts once, however many calls it passes through. */
public final class Refusals {
    private static final Set<Throwable> COUNTED =
            Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    private Refusals() {}

    /** Counts the error if it is a new refusal. Returns whether it is a refusal, or stems from a counted one. */
    public static boolean count(Tally tally, Throwable error) {
        if (Causes.of(error).anyMatch(Refusals::isCounted)) return true;
        if (error instanceof HoldfastException.Stale stale) countAs(tally, Figure.TX_STALE, stale);
        if (error instanceof HoldfastException.Busy busy) countAs(tally, Figure.TX_BUSY, busy);
        return isCounted(error);
    }

    /** Counts an error whose class does not tell its outcome, and returns it. */
    public static HoldfastException countAs(Tally tally, Figure outcome, HoldfastException error) {
        COUNTED.add(error);
        tally.count(outcome);
        return error;
    }

    /** Runs a step of Holdfast in the user's transaction, and counts its refusal. */
    public static <T, E extends Exception> T during(Tally tally, Work<T, E> step) throws E {
        try {
            return step.run();
        } catch (HoldfastException e) {
            count(tally, e);
            throw e;
        }
    }

    private static boolean isCounted(Throwable error) {
        return error instanceof HoldfastException && COUNTED.contains(error);
    }
}
