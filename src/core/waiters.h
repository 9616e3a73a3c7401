/* SPDX-License-Identifier: MIT */
/*
 * News. Each acquire that waits is a sleeper with a counter, which each piece of news about its name or its claim
 * moves. Who waits reads the counter, asks the store, and sleeps only while the counter stands where it stood: so
 * nothing that happens between the question and the sleep is missed. All of it is under the client's mutex.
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
    hf__waiter                 *prev, *next; /* among those of the same name */
    UT_hash_handle              hh;          /* by claim */
    struct hf__waiters_of_name *of_name;     /* NULL: not in the hub */
    uint32_t                    count;       /* moved by each piece of news */
    hf_id                       claim;
    void (*wake)(hf__waiter *waiter); /* under the client's mutex */
};

typedef struct hf__waiters {
    struct hf__waiters_of_name *by_name; /* by name */
    hf__waiter                 *by_claim;
    uint64_t                    notifications; /* news since the start */
} hf__waiters;

/* From now on news about this name and claim reaches the sleeper. False: no memory. */
bool hf__waiters_add(hf__waiters *waiters, hf__waiter *waiter, const hf_claim *claim);
void hf__waiters_remove(hf__waiters *waiters, hf__waiter *waiter);

/* News about a name; NULL: about every name. */
void hf__waiters_post(hf__waiters *waiters, const char *name, size_t name_len);
bool hf__waiters_post_claim(hf__waiters *waiters, const hf_id *claim); /* false: nobody sleeps on it */

#endif
