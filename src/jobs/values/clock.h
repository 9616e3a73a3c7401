/* SPDX-License-Identifier: MIT */
/*
 * Reads a job's record so that one wrong clock does not move the job's alert. The writer's clock has chosen the period,
 * and the reader's clock is compared with the result. Only the store knows how old the record is. So the period moves
 * to where the reader's clock stood when the record was written.
 */
#ifndef HF_JOBS_CLOCK_H
#define HF_JOBS_CLOCK_H

#include "jobs/calendar/calendar.h"

typedef struct hf__job_times {
    int64_t start_ms, end_ms, next_end_ms; /* of the period for which the record counts, on the reader's clock */
    int64_t skew_ms;                       /* how far the writer's clock was ahead of the store's; 0 if they agreed */
} hf__job_times;

/* The period and clock_ms come from the note of `writer`, which the store has just reported. */
hf__job_times hf__job_times_of(const hf__period *period, int64_t clock_ms, const hf_holder *writer);

#endif
