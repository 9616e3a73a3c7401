// SPDX-License-Identifier: MIT
package holdfast.internal.transactions;

import holdfast.HoldfastException;

/** Refuses the commit of work that has seen the loss of its lock. */
public final class LossRule {
    private LossRule() {}

    /** The times are in milliseconds, and choose the advice. */
    public static HoldfastException refusal(String work, long limit, long held, long worked) {
        // A loss is signalled before the limit. Work that has mostly waited for its guard needs no more time.
        boolean isOutOfTime = held >= limit / 5 * 4 && worked >= limit / 2;
        String advice = isOutOfTime
                ? "it has used up its lease or maxHold, so give it more time"
                : "repeat the call or give it the option retries";
        return HoldfastException.of(
                "HF_RETRY",
                "rolled back, because " + work + " has seen the loss of its lock, and may have stopped early; "
                        + advice);
    }
}
