/* SPDX-License-Identifier: MIT */
/*
 * Combines the replies of several servers into one outcome. These are pure functions, without clocks, locks or I/O.
 *
 * A claim is granted if a majority granted it. Even when that has become impossible, the round waits for the
 * responsive servers, so that it leaves nothing behind on them. It does not wait for silent ones.
 */
#ifndef HF_STORES_REDLOCK_VOTES_H
#define HF_STORES_REDLOCK_VOTES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum hf__vote {
    HF__VOTE_SKIPPED = 0, /* not sent: the server is silent and is only probed occasionally */
    HF__VOTE_PENDING,     /* sent */
    HF__VOTE_LATE,        /* sent to a silent server, so no reply is expected */
    HF__VOTE_GRANTED,
    HF__VOTE_REFUSED,
    HF__VOTE_CONFLICT, /* the name is in use as something else there */
    HF__VOTE_VOID,     /* granted, by a server that may not vote */
    HF__VOTE_FAILED,
    HF__VOTES /* number of values */
};

enum hf__outcome {
    HF__OUTCOME_WAIT,
    HF__OUTCOME_NEED_SKIPPED, /* the skipped servers must be contacted */
    HF__OUTCOME_GRANTED,
    HF__OUTCOME_REFUSED,
    HF__OUTCOME_CONFLICT,
    HF__OUTCOME_NO_QUORUM, /* too few servers answered */
};

/* How many of `servers` are a majority. */
static inline size_t hf__majority(size_t servers)
{
    return servers / 2 + 1;
}

enum hf__outcome hf__votes_outcome(const uint8_t *votes, size_t servers);

/* Whether a release found a claim to remove: 1, 0, or -1 if that is not known yet. `absent` servers had no claim,
 * and `pending` servers may still reply. */
int hf__votes_found(size_t servers, size_t found, size_t absent, size_t pending);

/* The largest value that a majority reaches, or 0 if there are too few values. Sorts `values`. */
int64_t hf__votes_common(int64_t *values, size_t count, size_t servers);

/* The smallest value that a majority does not exceed, or INT64_MAX if there are too few values. Sorts `values`. */
int64_t hf__votes_soonest(int64_t *values, size_t count, size_t servers);

#endif
