/* SPDX-License-Identifier: MIT */
/* See patience.h. */
#include "stores/sql/server/driver/patience.h"

#include <sys/param.h>

#include "base/time/clock.h"

/* The client libraries do not tell a whole reply from a piece of one. A login with TLS has about ten pieces. */
#define REPLIES_MAX 20

static void restart(hf__patience *patience)
{
    int64_t until_us = hf__after_ms(hf__now_us(), patience->timeout_ms);

    patience->deadline_us = MIN(until_us, patience->latest_us);
}

hf__patience hf__patience_start(int64_t timeout_ms, int64_t latest_us, int stop_fd)
{
    hf__patience patience = {.latest_us = latest_us, .timeout_ms = timeout_ms, .stop_fd = stop_fd};

    restart(&patience);
    return patience;
}

void hf__patience_note_reply(hf__patience *patience)
{
    if (patience->replies++ < REPLIES_MAX)
        restart(patience);
}

void hf__patience_limit(hf__patience *patience, int64_t ms)
{
    int64_t until_us = ms > 0 ? hf__after_ms(hf__now_us(), ms) : HF_NEVER_US;

    patience->latest_us = MIN(patience->latest_us, until_us);
    patience->deadline_us = MIN(patience->deadline_us, until_us);
}
