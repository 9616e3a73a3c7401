/* SPDX-License-Identifier: MIT */
/* A schedule's code: any cron expression with its zone and offset, short enough for the note of a job's record. */
#ifndef HF_BASE_CRON_CODE_H
#define HF_BASE_CRON_CODE_H

#include "jobs/calendar/cron.h"

#define HF_CRON_CODE_SIZE 64
#define HF_CRON_LEAD_MAX_S 3600

typedef struct hf__cron_schedule {
    hf__cron      cron;
    int           lead_s; /* periods begin this long before their scheduled times */
    hf__zone_rule rule;
    bool          rough; /* no yearly rule describes the zone, so `rule` is only its offset at one time */
} hf__cron_schedule;

/* A rule comes back the same only if it has the form "M", and whole quarters of an hour. */
void hf__cron_encode(char code[HF_CRON_CODE_SIZE], hf__cron_schedule schedule);

/* Returns false unless the code is that of a usable schedule. */
bool hf__cron_decode(hf__cron_schedule *schedule, const char *code);

#endif
