/* SPDX-License-Identifier: MIT */
/* The pauses, the rate limit and the timer of staleness. See reconnect.h. */
#include "stores/redis/net/reconnect.h"

#include <sys/param.h>

#include "base/id.h"
#include "base/time/clock.h"

#define DOUBLINGS_MAX 16

/* The rate limit: ten attempts per second, after a burst of three. */
#define INTERVAL_MS 100
#define BURST 3

#define STALE_MS 500        /* an answer that is this late makes the endpoint stale */
#define STALE_REPEAT_MS 250 /* and again at this interval */

void hf__reconnect_back_off(hf__reconnect *reconnect, int64_t first_ms, int64_t max_ms, int64_t now_us)
{
    int64_t half_ms = MIN(first_ms << reconnect->failures, max_ms) / 2;

    reconnect->failures = MIN(reconnect->failures + 1, DOUBLINGS_MAX);
    reconnect->pause_us = hf__after_ms(now_us, half_ms + hf__random_below(half_ms + 1));
}

int64_t hf__reconnect_allowed_us(const hf__reconnect *reconnect)
{
    return reconnect->steady_us - HF_US_PER_MS * INTERVAL_MS * (BURST - 1);
}

void hf__reconnect_count_attempt(hf__reconnect *reconnect, int64_t now_us)
{
    reconnect->steady_us = hf__after_ms(MAX(reconnect->steady_us, now_us), INTERVAL_MS);
}

void hf__reconnect_reset(hf__reconnect *reconnect)
{
    *reconnect = (hf__reconnect){.next_stale_us = reconnect->next_stale_us};
}

int64_t hf__reconnect_stale_us(const hf__reconnect *reconnect, int64_t due_us)
{
    int64_t stale_us = hf__after_ms(due_us, STALE_MS);

    return MAX(stale_us, reconnect->next_stale_us);
}

bool hf__reconnect_take_stale(hf__reconnect *reconnect, int64_t due_us, int64_t now_us)
{
    if (now_us < hf__reconnect_stale_us(reconnect, due_us))
        return false;
    reconnect->next_stale_us = hf__after_ms(now_us, STALE_REPEAT_MS);
    return true;
}
