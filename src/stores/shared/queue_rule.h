/* SPDX-License-Identifier: MIT */
/*
 * The queue rule: which claims of a name hold it, and which wait. Pure computation, without I/O or a clock.
 *
 * A claim holds if the weights of all claims up to its own fit the name's capacity, and none of them conflicts with the
 * first. Removing a claim only lowers the sums behind it. So a holder stays one until it is removed, and a release need
 * not hand anything over. Behind a waiter every claim waits, however small it is.
 *
 * A store keeps its claims in any form. It passes the live ones through a tally, in the order of its queue.
 */
#ifndef HF_STORES_COMMON_QUEUE_RULE_H
#define HF_STORES_COMMON_QUEUE_RULE_H

#include <holdfast/store.h>

/* A writer's weight, and so the maximum number of readers of one name. The SQL stores write it into their rows. */
#define HF__READERS_MAX INT64_C(1000000)

/* What a claim asks of its name. */
typedef struct hf__demand {
    enum hf_kind kind;
    int64_t      capacity; /* of the name */
    int64_t      weight;   /* the part of it that the claim takes */
} hf__demand;

/* `limit` and `weight` matter only with HF_MODE_COUNTED. */
hf__demand hf__demand_of(enum hf_kind kind, enum hf_mode mode, int64_t limit, int64_t weight);
hf__demand hf__claim_demand(const hf_claim *claim);

/* Returns HF_EINVALID if the claim would not fit even an idle name. */
[[nodiscard]] int hf__claim_check_weight(const hf_claim *claim, hf_error *err);

/* Contract 13. */
static inline bool hf__demands_conflict(hf__demand a, hf__demand b)
{
    return a.kind != b.kind || a.capacity != b.capacity;
}

/* Answers an attempt with HF_CONFLICTED, and says how `other` uses the name. */
void hf__answer_conflict(hf_request *attempt, hf__demand other);

/* "mutex", "reader/writer lock" or "semaphore". */
const char *hf__kind_text(enum hf_kind kind);

/* The head of a queue, up to the claim that was added last. Zeroed, it is an empty queue. */
typedef struct hf__tally {
    hf__demand first;
    int64_t    weight; /* of holders and waiters */
    int64_t    holders, waiters;
} hf__tally;

/* Adds the next claim and returns its place: 0 if it holds, and 1 if it is the next to enter. */
static inline int64_t hf__tally_add(hf__tally *tally, hf__demand demand)
{
    if (tally->holders == 0)
        tally->first = demand;
    tally->weight += demand.weight;
    if (tally->waiters > 0 || tally->weight > demand.capacity || hf__demands_conflict(tally->first, demand))
        return ++tally->waiters;
    tally->holders++;
    return 0;
}

#endif
