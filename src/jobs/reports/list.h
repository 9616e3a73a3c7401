/* SPDX-License-Identifier: MIT */
/* Implements hf_list_jobs() for valid arguments. */
#ifndef HF_JOBS_LIST_H
#define HF_JOBS_LIST_H

#include <holdfast.h>

[[nodiscard]] int hf__job_list(hf_client *client, const char *name, hf_job_fn *each, void *arg, hf_error *err);

#endif
