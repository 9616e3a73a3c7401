// SPDX-License-Identifier: MIT
package holdfast;

/** Decides what becomes of work that has seen the loss of its lock, and has returned. */
final class LossRule {
    static final boolean COMMITS = System.getenv()
            .getOrDefault("HOLDFAST_COMMIT_AFTER_LOSS", "")
            .strip()
            .matches("(?i)1|true|yes|on");

    private LossRule() {}

    /** Fails unless the work may commit. */
    static void apply(Terms terms, Lease.Moment locked, Lease.Moment workBegan) {
        if (!COMMITS) throw refusal("the work", terms.timeLimit(), locked.elapsed(), workBegan.elapsed());
    }

    /** The times are in milliseconds, and choose the advice. */
    static HoldfastException refusal(String work, long limit, long held, long worked) {
        // A loss is signalled before the limit. Work that has mostly waited for its guard needs no more time.
        boolean isOutOfTime = held >= limit / 5 * 4 && worked >= limit / 2;
        String advice = isOutOfTime
                ? "it has used up its lease or maxHold, so give it more time"
                : "repeat the call or give it the option retries";
        return HoldfastException.of(
                "HF_RETRY",
                "rolled back, because " + work + " has seen the loss of its lock, and may have stopped early; " + advice
                        + ". If this program's work returns only when it is complete, "
                        + "set HOLDFAST_COMMIT_AFTER_LOSS=1");
    }
}
