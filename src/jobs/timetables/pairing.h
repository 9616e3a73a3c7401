/* SPDX-License-Identifier: MIT */
/*
 * Whether the times of a timetable pair up with a job's periods. enum hf_pairing has the outcomes.
 *
 * Calls that share a period count as retries if nearly all scheduled periods have several, as for "0 9,17 * * *" with
 * `day`, or if a period has four. For a job with a cron expression, the second of two or three calls must also come in
 * the first quarter of the period. A later call may still be a retry, so it gets a note but does not make the job late.
 * The same holds for a call from another line than the period's first call, on whichever days, and for a call that
 * follows a time of the expression by less than half of its shortest period. But lines that only move the job's times,
 * as a wrong zone does, have no retries. Neither has a line that the history shows to have an expression of its own.
 */
#ifndef HF_JOBS_PAIRING_H
#define HF_JOBS_PAIRING_H

#include "jobs/calendar/period.h"

/* Looks at the periods from due->scheduled_ms on, and fills due->pairing and due->unpaired. `known` is any period of
 * the job. */
void hf__job_pair(const hf__period *known, const hf_timetable *timetable, hf_due *due);

/* How one time of a timetable relates to the job's period that contains it. */
enum hf__time_fit {
    HF__TIME_FITS,    /* it is the period's own time or a retry, so the period's success counts for it */
    HF__TIME_SHIFTED, /* it is the period's first, but the period may have been done before it */
    HF__TIME_SHARES,  /* an earlier time of the timetable has the period, and this one is no retry */
    HF__TIME_UNCLEAR, /* it is a retry, unless its line starts the job with another expression */
};

enum hf__time_fit hf__job_fit_time(const hf__period *known, const hf_timetable *timetable, int64_t at_ms);

/* Whether the timetable has so many times in the period of an instant that they count as retries. */
bool hf__job_has_many_retries(const hf__period *known, const hf_timetable *timetable, int64_t at_ms);

#endif
