/* SPDX-License-Identifier: MIT */
/*
 * Keeps this client's entries in fair queues alive. Redisson treats a waiter as dead at a time stored in the queue,
 * and its scripts lower the times of later waiters. The event loop therefore refreshes all entries in one batch,
 * three times per entry lifetime. An entry is refreshed for one lease after its claim's last attempt. A live waiter
 * retries before that (store.h, contract 5). The batch also keeps the places of fair readers, writers and semaphore
 * claims, for a fraction of what their attempts would cost.
 *
 * Locks: the mutex is held briefly, never during a system call or together with a multiplexer's mutex.
 */
#ifndef HF_REDIS_FAIR_ENTRIES_H
#define HF_REDIS_FAIR_ENTRIES_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/table.h"
#include "stores/net/event_loop.h"
#include "stores/redis/connection/multiplexer.h"

struct hf__redis;
typedef struct hf__fair_entry hf__fair_entry;
typedef struct hf__refresh    hf__refresh;

typedef struct hf__fair_entries {
    pthread_mutex_t   mutex;
    struct hf__redis *store;
    hf__fair_entry   *table;     /* keyed by claim id */
    hf__refresh      *in_flight; /* at most one refresh at a time */
    int64_t           due_us;    /* next refresh; HF_NEVER_US if there are no entries */
    hf__event_source  source;
} hf__fair_entries;

void hf__fair_entries_open(hf__fair_entries *entries, struct hf__redis *store);

/* Stops refreshing. Call before the multiplexer shuts down. */
void hf__fair_entries_stop(hf__fair_entries *entries);

/* Call after the multiplexer has shut down. */
void hf__fair_entries_close(hf__fair_entries *entries);

/* Records that the claim is queued as of now. If memory runs out, only its attempts keep the entry alive. */
void hf__fair_entries_add(hf__fair_entries *entries, const hf_claim *claim);

/* Call when the claim has left the queue. */
void hf__fair_entries_remove(hf__fair_entries *entries, const hf_id *claim);

#endif
