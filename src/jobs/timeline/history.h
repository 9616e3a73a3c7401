/* SPDX-License-Identifier: MIT */
/* Reads a job's history, for hf_list_runs() and for the job's timeline. */
#ifndef HF_JOBS_HISTORY_H
#define HF_JOBS_HISTORY_H

#include "jobs/timeline/records.h"

#define HF_HISTORY_MAX (2 * (HF_HISTORY_RING + 1))

typedef struct hf__history {
    hf__history_entry entries[HF_HISTORY_MAX]; /* the newest first */
    int               count;

    /* Runs that began before this time may be missing; 0 if none is. It concerns the runs of the current period, and
     * the others only if the job has no such run. */
    int64_t whole_since_ms;
} hf__history;

void hf__job_history_read(hf__series *s, const char *job, int limit, hf__history *history);

/* Implements hf_list_runs() for valid arguments. */
[[nodiscard]] int hf__job_history(hf_client *client, const char *job, hf_run_fn *each, void *arg, hf_error *err);

#endif
