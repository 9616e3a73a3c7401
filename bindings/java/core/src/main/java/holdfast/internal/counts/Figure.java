// SPDX-License-Identifier: MIT
package holdfast.internal.counts;

/** The numbers of a {@link Tally}. {@code Families} gives them their public names. */
public enum Figure {
    HELD,
    WAITING,
    RELEASED,
    LOST,
    TAKE_OVERS,
    AGENT_RESTARTS,

    // The outcomes of acquires.
    ACQUIRED,
    REENTERED,
    BUSY,
    CANCELLED,
    FAILED,

    // The outcomes of transactions.
    TX_COMMITTED,
    TX_REPEATED,
    TX_STALE,
    TX_BUSY,
    TX_RETRIED,
    TX_UNKNOWN,
    TX_FAILED,

    // The counters of the agents.
    RENEWED,
    ATTEMPTS,
    RELEASES,
    RENEWALS,
    ERRORS,
    NOTIFICATIONS,
    UNRECORDED
}
