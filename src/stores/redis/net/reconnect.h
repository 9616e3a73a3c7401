/* SPDX-License-Identifier: MIT */
/*
 * When a lost connection may be opened again, and when silence makes its endpoint stale. This module does no I/O, reads
 * no clock and has no lock.
 *
 * A connection that commands wait for is tried again soon, within a rate limit. One that only listens, for waiters or
 * to a Sentinel, backs off.
 */
#ifndef HF_REDIS_RECONNECT_H
#define HF_REDIS_RECONNECT_H

#include <stdbool.h>
#include <stdint.h>

/* Starts zeroed. */
typedef struct hf__reconnect {
    int64_t  pause_us;      /* no attempt before this time */
    unsigned failures;      /* in a row; the owner clears it when a connection has worked */
    int64_t  steady_us;     /* when the next attempt would be due at the steady rate */
    int64_t  next_stale_us; /* the earliest time to set the endpoint stale again */
} hf__reconnect;

/* Counts a failure and sets the pause. It doubles from first_ms to max_ms, and is cut by up to half at random. */
void hf__reconnect_back_off(hf__reconnect *reconnect, int64_t first_ms, int64_t max_ms, int64_t now_us);

/* The earliest time at which the rate limit allows an attempt. */
int64_t hf__reconnect_allowed_us(const hf__reconnect *reconnect);
void    hf__reconnect_count_attempt(hf__reconnect *reconnect, int64_t now_us);

/* The server has moved, so the next attempt is due at once. */
void hf__reconnect_reset(hf__reconnect *reconnect);

/* When to set the endpoint stale, if a healthy server would have answered at due_us. That may be HF_NEVER_US. */
int64_t hf__reconnect_stale_us(const hf__reconnect *reconnect, int64_t due_us);

/* Whether that time has come. If so, the caller sets the endpoint stale, and the time moves on. */
bool hf__reconnect_take_stale(hf__reconnect *reconnect, int64_t due_us, int64_t now_us);

#endif
