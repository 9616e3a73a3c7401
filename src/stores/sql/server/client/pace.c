/* SPDX-License-Identifier: MIT */
/* See pace.h. */
#include "stores/sql/server/client/pace.h"

#include <sys/param.h>

#include "base/time/clock.h"

#define POLL_LEAST_MS 2
#define POLL_DIVISOR 4 /* the interval is this fraction of the time that it is reckoned from */
#define POLL_PLACES 32

static int64_t interval_ms(int64_t us)
{
    return MIN(MAX(us / HF_US_PER_MS / POLL_DIVISOR, POLL_LEAST_MS), HF__DB_POLL_MOST_MS);
}

/* Each waiter ahead adds an interval, so a long queue adds little load to that of its head. */
int64_t hf__db_pace_poll_ms(hf__db_pace *pace, int64_t position, int64_t now_us)
{
    int64_t still_us;

    if (pace->as_head)
        position = 1;
    if (position != pace->position) {
        pace->step_us = position < pace->position ? (now_us - pace->moved_us) / (pace->position - position) : 0;
        pace->position = position;
        pace->moved_us = now_us;
    }
    still_us = now_us - pace->moved_us;
    return interval_ms(still_us) + (MIN(position, POLL_PLACES) - 1) * interval_ms(MAX(still_us, pace->step_us));
}
