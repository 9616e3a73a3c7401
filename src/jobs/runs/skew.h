/* SPDX-License-Identifier: MIT */
/*
 * A host chooses the period by its own clock, because its scheduler follows that clock. If the store's clock is far
 * from it, the call could use up a period that has not begun, or repeat one whose mark has expired. Nobody knows which
 * clock is wrong, so such a call fails. These functions run under the mutex.
 */
#ifndef HF_JOBS_SKEW_H
#define HF_JOBS_SKEW_H

#include "jobs/runs/state.h"

/* Takes the reply to an attempt on the period. */
void hf__job_skew_note(hf__job_acquire *job, const hf_request *attempt, int64_t now_us);

/* Takes the claim on the period when it is granted, and lets its mark outlast the period by the store's clock too.
 * Returns HF_OK or HF_EINVALID. */
[[nodiscard]] int hf__job_skew_check(const hf__job_acquire *job, hf__held_grant *claim, int64_t now_us, hf_error *err);

#endif
