/* SPDX-License-Identifier: MIT */
/* One period of a calendar (calendar.h). */
#ifndef HF_BASE_PERIOD_H
#define HF_BASE_PERIOD_H

#include <string.h>

#include "jobs/calendar/cron_code.h"

#define HF_CRON_EVERY "cron"

typedef struct hf__period {
    char    every[16]; /* a length such as "day", or HF_CRON_EVERY and a hash that tells schedules apart */
    char    label[32];
    int64_t start_ms, end_ms, next_end_ms;
    int64_t boot_ms; /* the wall clock that chose this period, less the steady clock; 0: unknown */

    /* Only for a cron expression. */
    int64_t scheduled_ms; /* the time of the label */
    int64_t shortest_ms;  /* of hf__cron_shortest_ms() */
    char    code[HF_CRON_CODE_SIZE];
} hf__period;

static inline bool hf__every_is_cron(const char *every)
{
    return strncmp(every, HF_CRON_EVERY, strlen(HF_CRON_EVERY)) == 0;
}

#endif
