/* SPDX-License-Identifier: MIT */
/* Turns a handle of hf_once() into a job's. */
#ifndef HF_JOBS_HANDLE_H
#define HF_JOBS_HANDLE_H

#include <holdfast.h>

/* Does nothing without `every`. After a failure, the caller frees the handle. */
[[nodiscard]] int hf__job_apply_options(hf_lock *lock, const hf_once_options *once, hf_error *err);

#endif
