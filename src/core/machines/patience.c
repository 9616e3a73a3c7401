/* SPDX-License-Identifier: MIT */
/* See patience.h. */
#include "core/machines/patience.h"

#include <sys/param.h>

#define SLACK_MS 10 /* for the scheduler */
#define FIRST_INSISTING_ROUND 16

static int64_t with_margin(int64_t ms)
{
    return ms + ms / 2 + SLACK_MS;
}

static void record(hf__patience *p, hf__first_wait wait)
{
    p->longest_ms = MAX(p->longest_ms, wait.ms);
    p->shortest_ms = MIN(2 * p->shortest_ms + 1, p->longest_ms);
    if (!wait.had_refused)
        return;
    p->shortest_ms = p->has_queued ? MIN(p->shortest_ms, wait.ms) : wait.ms;
    p->last_ms = wait.ms;
    p->has_queued = true;
}

/* One short queue between two long ones would keep a call impatient for ever. So a few rounds, which become ever rarer,
 * allow for the longest. */
static bool should_insist(const hf__patience *p, hf__first_wait wait)
{
    return wait.is_lowest && wait.round >= FIRST_INSISTING_ROUND && wait.round / 2 >= p->insisted_round;
}

/* Rounds in different orders block each other, and more often the more members they have. The risk pays for a pair that
 * has the longer wait behind it. It then also follows a caller who nests the two locks in that order. */
static bool order_suits(hf__first_wait wait, int64_t expected_ms)
{
    return wait.is_lowest || (wait.is_of_pair && wait.ms >= expected_ms);
}

int64_t hf__patience_after(hf__patience *patience, hf__first_wait wait)
{
    bool    can_judge = patience->has_queued;
    int64_t expected_ms = patience->last_ms;

    record(patience, wait);
    if (should_insist(patience, wait)) {
        patience->insisted_round = wait.round;
        return with_margin(patience->longest_ms);
    }
    int64_t ms = with_margin(MIN(patience->shortest_ms, expected_ms));
    return can_judge && order_suits(wait, expected_ms) && ms >= expected_ms ? ms : 0;
}
