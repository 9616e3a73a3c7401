/* SPDX-License-Identifier: MIT */
/* Implements hf_list_gaps() for valid arguments. */
#ifndef HF_JOBS_GAPS_H
#define HF_JOBS_GAPS_H

#include <holdfast.h>

[[nodiscard]] int hf__job_gaps(hf_client *client, const char *job, const hf_timetable *timetable, hf_gap_fn *each,
                               void *arg, hf_error *err);

#endif
