/* SPDX-License-Identifier: MIT */
/* Counts votes. See votes.h. */
#include "stores/redlock/quorum/votes.h"

#include <stdlib.h>

enum hf__outcome hf__votes_outcome(const uint8_t *votes, size_t servers)
{
    size_t n[HF__VOTES] = {0};
    size_t majority = hf__majority(servers), answered, may_come;

    for (size_t i = 0; i < servers; i++)
        n[votes[i] < HF__VOTES ? votes[i] : HF__VOTE_FAILED]++;
    may_come = n[HF__VOTE_GRANTED] + n[HF__VOTE_PENDING] + n[HF__VOTE_LATE];
    if (n[HF__VOTE_GRANTED] >= majority)
        return HF__OUTCOME_GRANTED;
    if (n[HF__VOTE_PENDING] > 0)
        return HF__OUTCOME_WAIT;
    if (may_come >= majority)
        return HF__OUTCOME_WAIT; /* a majority needs the silent servers */
    if (may_come + n[HF__VOTE_SKIPPED] >= majority)
        return HF__OUTCOME_NEED_SKIPPED;
    if (n[HF__VOTE_CONFLICT] > servers - majority)
        return HF__OUTCOME_CONFLICT;
    answered = n[HF__VOTE_GRANTED] + n[HF__VOTE_REFUSED] + n[HF__VOTE_CONFLICT];
    if (answered < majority)
        return HF__OUTCOME_NO_QUORUM;
    return n[HF__VOTE_REFUSED] > 0 ? HF__OUTCOME_REFUSED : HF__OUTCOME_CONFLICT;
}

int hf__votes_found(size_t servers, size_t found, size_t absent, size_t pending)
{
    size_t majority = hf__majority(servers);

    if (found >= majority)
        return 1;
    if (absent > servers - majority)
        return 0;
    return pending > 0 ? -1 : 1; /* the servers that failed may have had the claim */
}

static int compare(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return x < y ? -1 : x > y;
}

int64_t hf__votes_common(int64_t *values, size_t count, size_t servers)
{
    size_t majority = hf__majority(servers);

    if (count < majority)
        return 0;
    qsort(values, count, sizeof *values, compare);
    return values[count - majority];
}

int64_t hf__votes_soonest(int64_t *values, size_t count, size_t servers)
{
    size_t majority = hf__majority(servers);

    if (count < majority)
        return INT64_MAX;
    qsort(values, count, sizeof *values, compare);
    return values[majority - 1];
}
