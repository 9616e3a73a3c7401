/* SPDX-License-Identifier: MIT */
/* Finding and breaking the periods of a job, by its record (job.h). */
#ifndef HF_JOBS_PERIODS_H
#define HF_JOBS_PERIODS_H

#include "core/client/scan.h"

/* Implements hf_break() for valid arguments. Any name may turn out to be a job's. */
[[nodiscard]] int hf__job_break(hf_client *client, const char *name, const char *claim, int64_t *removed,
                                hf_error *err);

/* Runs the scan on the periods of `name` (job.h). It reports nothing if the name is not a job's. */
[[nodiscard]] int hf__job_scan_periods(hf__scan *scan, const char *name, hf_error *err);

#endif
