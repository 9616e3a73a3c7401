/* SPDX-License-Identifier: MIT */
/*
 * A job's timeline places instants and runs in its periods. The store has neither the job's zone nor its offset, so the
 * periods are counted from the one in its record.
 *
 * A job trails if it is always called for a past period, as with `--period yesterday`. One such run may have made up a
 * period. So it takes two runs for different periods with the same lag, and no run for a current period.
 * On such a job's timeline, each period has the label that its call names.
 */
#ifndef HF_JOBS_TIMELINE_H
#define HF_JOBS_TIMELINE_H

#include "jobs/timeline/history.h"

typedef struct hf__job_records {
    hf__job_record begun, done, expected, other;
} hf__job_records;

typedef struct hf__timeline {
    hf__series            *series;
    const char            *job;
    const hf__job_records *records;
    const hf_timetable    *timetable; /* may be NULL; its zone is the best guess for the job's */
    const hf__period      *known;
    int                    lag; /* the job trails by this many periods */

    bool        has_history;
    hf__history history;
    char        counts_for[HF_HISTORY_MAX][32]; /* the label for each entry; empty if it counts for no period */
} hf__timeline;

/* Returns false if the store does not know the job. */
bool hf__job_records_read(hf__series *s, const char *job, hf__job_records *records);

/* The store must know the job. Reads the history if the job may trail. With a timetable, only a run that began at most
 * within_ms after a scheduled time can show that it does. */
void hf__timeline_init(hf__timeline *line, hf__series *s, const char *job, const hf__job_records *records,
                       const hf_timetable *timetable, int64_t within_ms);

/* Fills the history and counts_for, unless that has been done. */
void hf__timeline_read_history(hf__timeline *line);

/* Returns the period that contains an instant. A damaged record fails the series. */
hf__period hf__timeline_period(const hf__timeline *line, int64_t at_ms);

/* The same for a call that begins at this instant. */
hf__period hf__timeline_period_of_call(const hf__timeline *line, int64_t at_ms);

/* Takes a period of the timeline, and returns it with the times of its label. They differ if the job trails. */
hf__period hf__timeline_named(const hf__timeline *line, const hf__period *period);

/* Returns the period with this label, which is that of `latest` or an earlier one. */
hf__period hf__timeline_find(const hf__timeline *line, const char *label, const hf__period *latest);

/* Reads the history. Returns the newest run that counts for a period, or NULL. */
const hf_run *hf__timeline_last_run(hf__timeline *line, const char *label);

/* The same for the latest period up to now that has a run, or whose newest run has succeeded. Fills *period too. */
const hf_run *hf__timeline_latest(hf__timeline *line, bool succeeded, hf__period *period);

#endif
