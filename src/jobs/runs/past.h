/* SPDX-License-Identifier: MIT */
/*
 * A call may name a period whose mark would have expired by now. Unless it is forced, it reads both rings of the job's
 * history (values/history.h), and the first of these cases that applies decides:
 * - It gets HF_DONE, without a result, if the period's latest run has succeeded.
 * - It runs if the history has all runs since the period began.
 * - It runs if its own `keep` covers the period's age, since all calls of a job must have the same. So does the
 *   longest `keep`, which is the remedy of a client that cannot force a run.
 * - Otherwise it fails, because nobody can tell whether the work was done.
 *
 * Each read is a probe (record.h). All functions run under the mutex.
 */
#ifndef HF_JOBS_PAST_H
#define HF_JOBS_PAST_H

#include "core/client/once.h"
#include "jobs/runs/state.h"

/* Chooses the first step if the call names such a period. */
void hf__job_past_begin(hf__job_acquire *job);

static inline bool hf__job_past_is_searched(const hf__job_acquire *job)
{
    return job->probe.step == HF__PROBE_OLD_COUNT || job->probe.step == HF__PROBE_OLD_ENTRY;
}

/* Returns the claim for the present step, or NULL if out of memory. */
hf__held_grant *hf__job_past_probe(const hf__job_acquire *job);

/* Takes the mark that the probe has met, which is all zero if there was none or access was denied. Returns HF_DONE with
 * the answer in *mark, or HF_EINVALID. Otherwise it chooses the next step, and returns HF_OK. */
[[nodiscard]] int hf__job_past_take(hf__job_acquire *job, hf__mark *mark, bool was_denied, hf_error *err);

#endif
