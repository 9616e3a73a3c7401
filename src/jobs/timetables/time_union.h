/* SPDX-License-Identifier: MIT */
/*
 * The times of a group of timetables, in few expressions. Two that differ in only one field become one, so the 1,440
 * lines of a job that runs each minute cost a search no more than "* * * * *" does.
 */
#ifndef HF_JOBS_TIME_UNION_H
#define HF_JOBS_TIME_UNION_H

#include "jobs/calendar/cron.h"

typedef struct hf__union_part {
    hf__cron        cron;
    const hf__zone *zone; /* that of a member */
} hf__union_part;

typedef struct hf__time_union {
    hf__union_part *parts;
    size_t          count, capacity;
    size_t          references;
    bool            is_stale; /* a member has left, or memory has run out, so the parts must not be used */
} hf__time_union;

/* Adds a member's times and a reference. If `times` is NULL, it makes a union, or returns NULL without memory. */
hf__time_union *hf__time_union_add(hf__time_union *times, const hf__cron *cron, const hf__zone *zone);

/* Drops a member's reference, which makes the union stale. Accepts NULL. */
void hf__time_union_leave(hf__time_union *times);

#endif
