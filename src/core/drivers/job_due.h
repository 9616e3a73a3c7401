/* SPDX-License-Identifier: MIT */
/* Implements hf_check_job_tolerating() for valid arguments. */
#ifndef HF_CORE_JOB_DUE_H
#define HF_CORE_JOB_DUE_H

#include <holdfast.h>

int hf__job_check(hf_client *client, const char *job, const hf_timetable *timetable, int64_t within_ms, int misses,
                  hf_due *due, hf_error *err);

#endif
