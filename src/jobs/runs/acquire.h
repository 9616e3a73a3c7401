/* SPDX-License-Identifier: MIT */
/* The steps of a job's acquire, as extension.h describes them. The grant of the period is the acquire's partner. */
#ifndef HF_JOBS_ACQUIRE_H
#define HF_JOBS_ACQUIRE_H

#include "core/client/acquire_state.h"

enum hf__next hf__job_acquire_begin(hf__acquire *a, int64_t now_us);
enum hf__next hf__job_acquire_on_reply(hf__acquire *a, int64_t now_us);
void          hf__job_acquire_on_failure(hf_lock *lock);

#endif
