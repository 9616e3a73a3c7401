/* SPDX-License-Identifier: MIT */
/*
 * The registry of waiters, which routes the store's notifications by name and by claim.
 *
 * Each notification increments the waiter's counter. An acquire reads the counter before it sends an attempt, and
 * sleeps only while the counter is unchanged. So it misses no notification between the attempt and the sleep. All
 * functions run under the client's mutex.
 */
#ifndef HF_CORE_WAITERS_H
#define HF_CORE_WAITERS_H

#include <stddef.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/table.h"

struct hf__waiters_of_name;

typedef struct hf__waiter hf__waiter;
struct hf__waiter {
    hf__waiter                 *prev, *next; /* waiters for the same name */
    UT_hash_handle              hh;          /* by claim */
    struct hf__waiters_of_name *of_name;     /* NULL: not registered */
    uint32_t                    count;       /* notifications received */
    bool                        muted;       /* it gets only the notifications that name its claim */
    hf_id                       claim;
    void (*wake)(hf__waiter *waiter); /* under the client's mutex */
};

typedef struct hf__waiters {
    struct hf__waiters_of_name *by_name;
    hf__waiter                 *by_claim;
    uint64_t                    notifications; /* the total, for hf_stats() */
} hf__waiters;

/* What a client's waiters for one name know together, so that few of them need to read its queue (contract 34). */
typedef struct hf__queue_view {
    hf_holder holder;
    int64_t   asked_us; /* when one of them last asked for the holder */
} hf__queue_view;

/* Registers the waiter for the claim's name and id. Returns false if out of memory. */
bool hf__waiters_add(hf__waiters *waiters, hf__waiter *waiter, const hf_claim *claim);
void hf__waiters_remove(hf__waiters *waiters, hf__waiter *waiter);

/* Returns NULL if the waiter is not registered. */
hf__queue_view *hf__waiters_view(const hf__waiter *waiter);

/* Also notifies the waiter, since it may have missed a notification. */
void hf__waiters_unmute(hf__waiter *waiter);

/* Notifies the waiters for a name, or all waiters if name is NULL. */
void hf__waiters_post(hf__waiters *waiters, const char *name, size_t name_len);
bool hf__waiters_post_claim(hf__waiters *waiters, const hf_id *claim); /* false: the claim has no waiter */

#endif
