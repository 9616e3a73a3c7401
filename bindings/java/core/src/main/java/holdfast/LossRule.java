// SPDX-License-Identifier: MIT
package holdfast;

/** Decides what becomes of work that has seen the loss of its lock, and has returned. */
final class LossRule {
    private static final boolean COMMITS = System.getenv()
            .getOrDefault("HOLDFAST_COMMIT_AFTER_LOSS", "")
            .strip()
            .matches("(?i)1|true|yes|on");

    private LossRule() {}

    /** Fails unless the work may commit. It forbids a retry that would only run out of time again. */
    static void apply(Terms terms, Lease.Moment locked, Lease.Moment workBegan) {
        if (COMMITS) return;
        String advice = "repeat the call or give it the option retries";
        // A loss is signalled before the limit. Work that has mostly waited for its guard deserves another try.
        long limit = terms.timeLimit();
        if (locked.elapsed() >= limit / 5 * 4 && workBegan.elapsed() >= limit / 2) {
            terms.mayRetry = false;
            advice = "it has used up its lease or maxHold, so retries does not repeat it; give it more time";
        }
        throw HoldfastException.of(
                "HF_RETRY",
                "rolled back, because the work has seen the loss of its lock, and may have stopped early; " + advice
                        + ". If this program's work returns only when it is complete, "
                        + "set HOLDFAST_COMMIT_AFTER_LOSS=1");
    }
}
