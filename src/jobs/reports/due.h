/* SPDX-License-Identifier: MIT */
/*
 * Implements hf_check_job_tolerating() for valid arguments.
 *
 * If within_ms reaches back beyond the history while the job keeps succeeding, the check looks at the oldest period of
 * the history instead. Its alarm is then early, but true. If the job stops altogether, the alarm comes on time.
 */
#ifndef HF_JOBS_DUE_H
#define HF_JOBS_DUE_H

#include <holdfast.h>

[[nodiscard]] int hf__job_check(hf_client *client, const char *job, const hf_timetable *timetable, int64_t within_ms,
                                int misses, hf_due *due, hf_error *err);

#endif
