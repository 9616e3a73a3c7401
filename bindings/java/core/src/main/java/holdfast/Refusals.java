// SPDX-License-Identifier: MIT
package holdfast;

/** Counts the transactions that end as stale or busy. An error counts once, however many calls it passes through. */
final class Refusals {
    private Refusals() {}

    /** Counts the error if it is a new refusal. Returns whether it is a refusal, or stems from a counted one. */
    static boolean count(Tally tally, Throwable error) {
        if (SqlErrors.withCauses(error).anyMatch(Refusals::isCounted)) return true;
        if (error instanceof HoldfastException.Stale stale) countAs(tally, Figure.TX_STALE, stale);
        if (error instanceof HoldfastException.Busy busy) countAs(tally, Figure.TX_BUSY, busy);
        return isCounted(error);
    }

    /** Counts an error whose class does not tell its outcome, and returns it. */
    static HoldfastException countAs(Tally tally, Figure outcome, HoldfastException error) {
        error.isCounted = true;
        tally.count(outcome);
        return error;
    }

    /** Runs a step of Holdfast in the user's transaction, and counts its refusal. */
    static <T, E extends Exception> T during(Tally tally, Jdbc.LockedWork<T, E> step) throws E {
        try {
            return step.run();
        } catch (HoldfastException e) {
            count(tally, e);
            throw e;
        }
    }

    private static boolean isCounted(Throwable error) {
        return error instanceof HoldfastException own && own.isCounted;
    }
}
