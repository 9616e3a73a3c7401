/* SPDX-License-Identifier: MIT */
/*
 * How many claims one renewal may send to a server (store.h, contract 28). A batch that outlasts the server timeout
 * is sent again while the server still works on it, so the limit falls before batches take that long.
 *
 * Distance and stalls delay a small batch just as much, and a limit would then only cost round trips. One batch of half
 * the size tells the two cases apart.
 */
#ifndef HF_STORES_RENEWAL_PACE_H
#define HF_STORES_RENEWAL_PACE_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

/* All zero: no limit. Batches that end together may mix their estimates, which does no harm. */
typedef struct hf__pace {
    atomic_size_t        limit;
    atomic_int_least64_t halved_ms;  /* the time of the last batch, if it has halved the limit; otherwise 0 */
    atomic_int_least64_t latency_ms; /* a time that smaller batches did not shorten */
} hf__pace;

typedef struct hf__pace_sample {
    size_t  answered, timed_out; /* claims */
    int64_t took_ms;             /* above 0 */
    int64_t lease_ms;            /* of the most urgent claim */
} hf__pace_sample;

size_t hf__pace_limit(const hf__pace *pace);
void   hf__pace_note(hf__pace *pace, const hf__pace_sample *batch, int64_t timeout_ms);

#endif
