/* SPDX-License-Identifier: MIT */
/* What a job's records mean: its state, its last success, and when the next one is due. */
#ifndef HF_CORE_JOB_STATE_H
#define HF_CORE_JOB_STATE_H

#include "core/drivers/job_timeline.h"

/* Whether the job was expected with another length of period after its last run had begun. */
bool hf__job_awaits_change(const hf__job_record *expected, const hf__job_record *begun);

/* Fills a job that has only its name. It sends no request for a recorded success that is not overdue. */
void hf__job_describe(hf__series *s, hf_job *job, hf__job_records *records);

#endif
