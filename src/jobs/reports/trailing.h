/* SPDX-License-Identifier: MIT */
/* The state of a job that trails (timeline.h). Such a job has no record of a success, so its history stands in. */
#ifndef HF_JOBS_TRAILING_H
#define HF_JOBS_TRAILING_H

#include "jobs/timeline/timeline.h"

/* Fills a job that has only its name. Returns false unless the job trails by one period, or trails and is expected. */
bool hf__job_describe_trailing(hf__series *s, hf_job *job, const hf__job_records *records);

#endif
