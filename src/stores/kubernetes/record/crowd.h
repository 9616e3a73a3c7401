/* SPDX-License-Identifier: MIT */
/*
 * The rules for a name with many waiting processes. Each waiter rewrites the whole record, and each process that
 * watches receives every version, so the traffic would grow with the cube of their number. Two rules bound it:
 *
 *  - A waiter that is far back in a slow queue polls instead of watching. It keeps its place.
 *  - If the queue is full, further processes poll outside it, unless their lock is fair.
 *
 * The rules count processes, because the threads of one share a stream and do not race each other. Pure computation.
 */
#ifndef HF_RECORD_CROWD_H
#define HF_RECORD_CROWD_H

#include "stores/kubernetes/record/record.h"

#define HF__CROWD_QUEUED_MAX 32 /* waiting processes in a full queue, unless their leases are short */
#define HF__CROWD_POLL_MAX_MS INT64_C(3200)

/* Returns the time until the next poll of a waiter in the queue, or 0 if it should watch. */
int64_t hf__crowd_poll_ms(const hf__record *record, const hf__record_claim *own, const hf__moment *at);

/* Returns the time until the next poll of a waiter outside the queue, or 0 if it may enter. waiter->since_ms is its
 * arrival. The more waiters have overtaken it, the longer a queue it may enter, so the oldest tend to enter first. Once
 * all have, it may enter any queue, so it cannot starve beside fair waiters. */
int64_t hf__crowd_outside_ms(const hf__record *record, const hf_holder *waiter, int64_t lease_ms);

#endif
