/* SPDX-License-Identifier: MIT */
/*
 * In two zones a cron expression has different times, so two hosts would each run the job. The record of the last run
 * has its zone, and a caller that was given no zone must agree with it.
 *
 * The caller reads that record while it holds the job's name, because a new job's first callers may start together. A
 * late call may have met the record before (edit.h).
 *
 * A length is checked only if its zone is $CRON_TZ, which another caller may lack. Its labels are local times, so the
 * caller may find its label done by a run of another period. It therefore reads the record before it claims its period.
 *
 * These functions run under the mutex.
 */
#ifndef HF_JOBS_ZONE_H
#define HF_JOBS_ZONE_H

#include "jobs/runs/state.h"

/* Whether the caller has yet to read the record. */
bool hf__job_zone_is_unchecked(const hf__job_acquire *job);

/* Takes the writer of the record, which is all zero if there is none. Returns HF_OK or HF_EINVALID. */
[[nodiscard]] int hf__job_zone_check(hf__job_acquire *job, const hf_holder *writer, hf_error *err);

#endif
