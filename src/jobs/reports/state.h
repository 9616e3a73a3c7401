/* SPDX-License-Identifier: MIT */
/*
 * What a job's records mean: its state, its last success, and when the next one is due.
 *
 * After Monday's success, a daily job is due by the end of Tuesday. It has until the end of Wednesday if Tuesday's
 * period was run in advance, or if Tuesday's run is still going on when Tuesday ends. A job that has never succeeded is
 * due when the period of its first run ends, or sooner if that run has left the history. A new length counts from the
 * first run that has it, or from its announcement. A new zone or offset counts from the first success that has it.
 */
#ifndef HF_JOBS_STATE_H
#define HF_JOBS_STATE_H

#include "jobs/timeline/timeline.h"

/* Whether the job was expected with another length of period after its last run had begun. */
bool hf__job_awaits_change(const hf__job_record *expected, const hf__job_record *begun);

/* Fills a job that has only its name. It sends no request for a recorded success that is not overdue. */
void hf__job_describe(hf__series *s, hf_job *job, hf__job_records *records);

#endif
