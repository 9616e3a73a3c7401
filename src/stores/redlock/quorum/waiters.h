/* SPDX-License-Identifier: MIT */
/* Waiting claims, and the servers that have notified each. */
#ifndef HF_STORES_REDLOCK_WAITERS_H
#define HF_STORES_REDLOCK_WAITERS_H

#include "stores/redlock/quorum/round.h"

/* Before a round that queues: register the waiter (false if out of memory), and restore its cookie for one server. */
bool hf__redlock_waiters_begin(hf__redlock *store, const hf_claim *claim);
void hf__redlock_waiters_fill(hf__redlock *store, const hf_id *claim, size_t server, hf_claim *sub);
/* Records a refusal, with the cookies from the `refusers`. `open` are the servers that granted. */
void hf__redlock_waiters_refused(hf__round *round, uint16_t refusers, uint16_t open);
void hf__redlock_waiters_end(hf__redlock *store, const hf_id *claim);

void hf__redlock_waiters_watch(hf__redlock *store, hf_claim *claim);
void hf__redlock_waiters_unwatch(hf__redlock *store, hf_claim *claim);

/* The servers' post() and post_claim() callbacks. */
void hf__redlock_waiters_post(void *server, const char *name, size_t name_len);
void hf__redlock_waiters_post_claim(void *server, const hf_id *claim);

/* Wakes the waiters that are due, and returns when the next one is. */
int64_t hf__redlock_waiters_step(hf__redlock *store, int64_t now_us);
void    hf__redlock_waiters_drop(hf__redlock *store);

#endif
