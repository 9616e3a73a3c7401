/* SPDX-License-Identifier: MIT */
/*
 * The clock rule: when a claim or a mark has expired. The server expires nothing, and tells its time only in whole
 * seconds. So clients judge, and they have two proofs. Neither uses the client's wall clock.
 *
 *  - The server's clock. A writer stores the latest time that the server's clock can show, plus the lease. The term is
 *    over when the earliest time that it can show has passed that, plus the skew. This proof needs one read, and is up
 *    to two seconds plus the skew late.
 *  - The client's own timer. The term is over when its whole span has passed since this client first saw it. This
 *    proof is exact for a client that watches.
 */
#ifndef HF_RECORD_TERM_H
#define HF_RECORD_TERM_H

#include <stdbool.h>
#include <stdint.h>

/* The server's clock showed date_us, rounded down to a second, between two times of hf__now_us(). */
typedef struct hf__server_time {
    int64_t date_us, sent_us, received_us;
} hf__server_time;

/* One instant on both clocks. */
typedef struct hf__moment {
    int64_t now_us;                 /* of hf__now_us() */
    int64_t earliest_us, latest_us; /* the bounds of the server's clock */
    int64_t likely_us;              /* this machine's wall clock, forced between them; only for display */
    int64_t skew_us;                /* how far the clocks of two servers may differ */
} hf__moment;

hf__moment hf__moment_now(const hf__server_time *time, int64_t skew_ms);

/* How long a claim or a mark lasts. */
typedef struct hf__term {
    int64_t expires_us; /* on the server's clock, at the latest; each renewal changes it */
    int64_t likely_us;  /* the same by the writer's likely_us */
    int64_t span_ms;    /* the most that was left when the term was written */
    int64_t seen_us;    /* not stored: when this client first saw it. HF_NEVER_US: the timer is no proof */
} hf__term;

hf__term hf__term_new(int64_t span_ms, const hf__moment *at);

/* Makes the term last at least span_ms from now. It never gets shorter. */
void hf__term_extend(hf__term *term, int64_t span_ms, const hf__moment *at);

/* The time until this client can prove that the term is over, rounded up; 0 if it can now. */
int64_t hf__term_at_most_ms(const hf__term *term, const hf__moment *at);

/* The time for which the server's clock gives no client a proof. It may be 0 for a term that is not over. */
int64_t hf__term_at_least_ms(const hf__term *term, const hf__moment *at);

/* The best guess of what is left, at least 1. */
int64_t hf__term_left_ms(const hf__term *term, const hf__moment *at);

#endif
