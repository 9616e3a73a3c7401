/* SPDX-License-Identifier: MIT */
/*
 * How long a round of an hf_all waits for each further member, while it keeps those that it has. Without such a wait,
 * it would never get two names that always have queues.
 *
 * The wait may be in vain: the member's holder may be stuck, or may want a name that the round holds. A client cannot
 * see that, so it judges by the queues in which the call has stood while it held nothing. A wait in vain makes other
 * callers' queues longer. If that made them more patient in turn, they would soon all stand still. So the patience
 * follows the shortest of those queues, and a round does not wait at all if that is unlikely to be enough.
 *
 * Taking the members one by one in sorted order would be faster, but only while no name is stuck and every caller keeps
 * to that order. Otherwise the names that such a call holds stand still too, and so does everybody who wants them.
 */
#ifndef HF_CORE_PATIENCE_H
#define HF_CORE_PATIENCE_H

#include <stdbool.h>
#include <stdint.h>

/* The waits of one call. All zero: it has had none. */
typedef struct hf__patience {
    int64_t  last_ms;     /* for a member that had refused the round before */
    int64_t  shortest_ms; /* of such waits; it doubles in each round, so that one lucky wait is forgotten */
    int64_t  longest_ms;  /* of all waits */
    bool     has_queued;  /* the first two fields are set */
    unsigned insisted_round;
} hf__patience;

/* How a round has got its first member. */
typedef struct hf__first_wait {
    unsigned round;
    int64_t  ms;
    bool     is_lowest;   /* so the round takes the names in their order */
    bool     is_of_pair;  /* there is only one other member */
    bool     had_refused; /* the round before has failed at this member */
} hf__first_wait;

/* Records the wait, and returns the round's patience in milliseconds. 0: it only tries the other members. */
int64_t hf__patience_after(hf__patience *patience, hf__first_wait wait);

#endif
