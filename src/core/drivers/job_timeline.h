/* SPDX-License-Identifier: MIT */
/*
 * A job's timeline places instants and runs in its periods. The store has neither the job's zone nor its offset, so the
 * periods are counted from the one in its record.
 *
 * A job trails if it has never run for its current period, and its last run named a past one, as `--period yesterday`
 * does. A run of such a job counts for the period in which it began.
 */
#ifndef HF_CORE_JOB_TIMELINE_H
#define HF_CORE_JOB_TIMELINE_H

#include "core/drivers/job_history.h"

typedef struct hf__job_records {
    hf__job_record begun, done, expected;
    hf__job_record other; /* matters only if `begun` is missing */
} hf__job_records;

typedef struct hf__timeline {
    hf__series            *series;
    const char            *job;
    const hf__job_records *records;
    const hf__zone        *zone; /* the best guess; may be NULL */
    const hf__period      *known;

    bool        has_history;
    hf__history history;
    char        counts_for[HF_HISTORY_MAX][32]; /* the label for each entry; empty if it counts for no period */
} hf__timeline;

/* Returns false if the store does not know the job. */
bool hf__job_records_read(hf__series *s, const char *job, hf__job_records *records);
bool hf__job_trails(const hf__job_records *records);

/* The store must know the job. Sends no request. */
void hf__timeline_init(hf__timeline *line, hf__series *s, const char *job, const hf__job_records *records,
                       const hf__zone *zone);

/* Fills the history and counts_for, unless that has been done. */
void hf__timeline_read_history(hf__timeline *line);

/* Returns the period that contains an instant. A damaged record fails the series. */
hf__period hf__timeline_period(const hf__timeline *line, int64_t at_ms);

/* The same for a call that begins at this instant. */
hf__period hf__timeline_period_of_call(const hf__timeline *line, int64_t at_ms);

/* Returns the period with this label, which is that of `latest` or an earlier one. */
hf__period hf__timeline_find(const hf__timeline *line, const char *label, const hf__period *latest);

/* These read the history. They return the newest run that counts for a period, or the newest success that counts for
 * any, or else NULL. */
const hf_run *hf__timeline_last_run(hf__timeline *line, const char *label);
const hf_run *hf__timeline_last_success(hf__timeline *line);

#endif
