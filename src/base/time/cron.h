/* SPDX-License-Identifier: MIT */
/* The five time fields of a crontab, and the instants at which Debian's cron starts such a line. */
#ifndef HF_BASE_CRON_H
#define HF_BASE_CRON_H

#include "base/time/zone.h"

typedef struct hf__cron {
    uint64_t minutes, hours, days, months, weekdays; /* one bit for each value; Sunday is bit 0 */
    bool     either_day; /* neither day field begins with "*", so a day needs to match only one of them */
    bool     fixed_time; /* neither the minute nor the hour begins with "*" */
} hf__cron;

/* Takes five fields, or a word such as "@daily". Returns HF_OK or HF_EINVALID. */
int hf__cron_parse(hf__cron *cron, const char *text, hf_error *err);

/* Returns the latest scheduled instant that is not after utc_ms, or 0 if there is none since 1970.
 *
 * If a change of the clock skips a fixed time, its instant is that of the change. If the change repeats it, the first
 * counts. Other schedules follow the clock, so their skipped times drop out and their repeated times count twice. */
int64_t hf__cron_latest(const hf__cron *cron, const hf__zone *zone, int64_t utc_ms);

#endif
