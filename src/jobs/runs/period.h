/* SPDX-License-Identifier: MIT */
/* The claim on a job's period, until the caller has the grant. All functions run under the mutex. */
#ifndef HF_JOBS_PERIOD_H
#define HF_JOBS_PERIOD_H

#include "jobs/runs/state.h"

#define HF_JOB_LOOK_MS 10000 /* a waiter attempts at least this often, which is well within hf__job_grace_ms() */

/* Fixes the period of an acquire that began at begun_us. */
void hf__job_acquire_init(hf__job_acquire *job, hf_lock *lock, int64_t begun_us);

/* Returns a new claim on the period, or NULL if out of memory. */
hf__held_grant *hf__job_acquire_claim(const hf__job_acquire *job, int64_t now_us);

/* Call when an attempt on the period has met no mark. Fails if one may have come and expired since the last look. */
[[nodiscard]] int hf__job_acquire_saw_undone(hf__job_acquire *job, int64_t sent_us, int64_t now_us, hf_error *err);

/* A request that the acquire can do without gets only a part of the time and of the lease. So if its reply is lost,
 * enough is left for the confirmation. */
int64_t hf__job_acquire_optional_deadline(const hf__job_acquire *job, int64_t deadline_us, int64_t now_us);

/* Begins the record of this run, and at the next call its entry in the history; or leaves that for `later`
 * (record.h). Returns true if *request is to be sent. */
bool hf__job_acquire_record(hf__job_acquire *job, hf_request *request, int64_t deadline_us, bool later);

/* The confirmation repeats the period's attempt. It counts the try (contract 22), renews the lease, and finds a break.
 * The second function takes its reply, and returns true if the period is still held. */
void hf__job_acquire_confirm(hf__job_acquire *job, hf__held_grant *grant, hf_request *request, int64_t deadline_us,
                             int64_t now_us);
bool hf__job_acquire_confirmed(hf__job_acquire *job, hf__held_grant *grant, const hf_request *request, int64_t now_us);

#endif
