/* SPDX-License-Identifier: MIT */
/* The state of a job that trails (job_timeline.h). Such a job has no record of a success, so its history stands in. */
#ifndef HF_CORE_JOB_TRAILING_H
#define HF_CORE_JOB_TRAILING_H

#include "core/drivers/job_timeline.h"

/* Fills a job that has only its name. Returns false unless the job trails by one period, or trails and is expected. */
bool hf__job_describe_trailing(hf__series *s, hf_job *job, const hf__job_records *records);

#endif
