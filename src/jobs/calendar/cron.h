/* SPDX-License-Identifier: MIT */
/* What a cron expression means, whatever its dialect, and the instants at which it fires. cron_text.h parses it. */
#ifndef HF_BASE_CRON_H
#define HF_BASE_CRON_H

#include "jobs/calendar/zone.h"

/* Each set has one bit for each value. Sunday is 0. */
typedef struct hf__cron {
    uint64_t seconds, minutes, hours, days, months, weekdays;
    uint64_t days_before_last; /* "L" is bit 0, and "L-3" is bit 3 */
    uint64_t workdays;         /* "LW" is bit 0, and "15W" is bit 15 */
    uint64_t nth_weekdays;     /* "5L" is bit 5, and "5#2" is bit 2 * 7 + 5 */
    bool     either_day;       /* a day needs to match only one of the two day fields */

    /* If a change of the clock skips a fixed time, its instant is that of the change. If the change repeats it, the
     * first counts. Other times follow the clock, so skipped ones drop out and repeated ones count twice. */
    bool fixed_time;
} hf__cron;

static inline bool hf__cron_has(uint64_t set, int64_t value)
{
    return (set >> value & 1) != 0;
}

/* Whether any date and time match. The other functions need that. */
bool hf__cron_ever_fires(const hf__cron *cron);

/* Returns the latest scheduled instant that is not after utc_ms, or 0 if there is none since 1970. */
int64_t hf__cron_latest(const hf__cron *cron, const hf__zone *zone, int64_t utc_ms);

/* Returns the first scheduled instant after utc_ms, or 0 if the zone's clock skips all of them. */
int64_t hf__cron_next(const hf__cron *cron, const hf__zone *zone, int64_t utc_ms);

/* Returns the shortest distance that two times would have on the clock if every day matched. */
int64_t hf__cron_shortest_ms(const hf__cron *cron);

#endif
