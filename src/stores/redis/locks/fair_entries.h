/* SPDX-License-Identifier: MIT */
/*
 * The places of this client in fair queues. Redisson's waiters count as dead at a time that stands in the queue, and
 * subtract from the times of those behind them; so ours are raised every third of how long a place lives, all that are
 * due in one write, as a part of the store's pump. A place is kept as long as its claim's lease since the last attempt:
 * who waits asks again before (contract 5).
 *
 * Locks: places->mutex, for moments; never in a system call, and never with the connection's.
 */
#ifndef HF_REDIS_FAIR_ENTRIES_H
#define HF_REDIS_FAIR_ENTRIES_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/table.h"
#include "stores/redis/connection/event_loop.h"
#include "stores/redis/connection/multiplexer.h"

struct hf__redis;
typedef struct hf__fair_entry hf__fair_entry;
typedef struct hf__refresh    hf__refresh;

typedef struct hf__fair_entries {
    pthread_mutex_t   mutex;
    struct hf__redis *store;
    hf__fair_entry   *table;     /* by claim */
    hf__refresh      *in_flight; /* on its way; one at a time */
    int64_t           due_us;    /* of the next refresh; HF_NEVER_US: there are no places */
    hf__event_source  source;
} hf__fair_entries;

void hf__fair_entries_open(hf__fair_entries *entries, struct hf__redis *store);

/* Nothing is begun any more. Before the connection is closed. */
void hf__fair_entries_stop(hf__fair_entries *entries);

/* After the connection was closed. */
void hf__fair_entries_close(hf__fair_entries *entries);

/* The claim has a place, as of now. Without memory it lives by its attempts alone. */
void hf__fair_entries_add(hf__fair_entries *entries, const hf_claim *claim);

/* It has none any more. */
void hf__fair_entries_remove(hf__fair_entries *entries, const hf_id *claim);

#endif
