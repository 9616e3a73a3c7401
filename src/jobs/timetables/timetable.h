/* SPDX-License-Identifier: MIT */
/* A timetable: the times at which a scheduler starts a job. <holdfast/admin.h> has its public functions. */
#ifndef HF_JOBS_TIMETABLE_H
#define HF_JOBS_TIMETABLE_H

#include "jobs/timetables/time_union.h"

struct hf_timetable {
    hf__cron cron;
    hf__zone zone;
    int64_t  since_ms; /* earlier times do not count */
    bool     strict;   /* no time is a retry */

    hf_timetable   *next, *previous; /* in the ring of the job's timetables */
    hf__time_union *of_ring;         /* shared by the whole ring, or NULL */
};

/* These three take the times of all timetables in the ring, also those before since_ms. 0 means that there is none. */
int64_t hf__timetables_after(const hf_timetable *timetable, int64_t at_ms);
int64_t hf__timetables_before(const hf_timetable *timetable, int64_t at_ms);
bool    hf__timetables_have(const hf_timetable *timetable, int64_t at_ms);

/* Returns the first scheduled time from from_ms to before until_ms, or 0 if there is none. */
int64_t hf__timetable_first(const hf_timetable *timetable, int64_t from_ms, int64_t until_ms);

/* Writes a time as the timetable's clock shows it, such as "2026-03-29 03:00 +0200". Seconds appear unless 0. */
void hf__timetable_format(const hf_timetable *timetable, int64_t at_ms, char *text, size_t size);

#endif
