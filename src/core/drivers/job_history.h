/* SPDX-License-Identifier: MIT */
/* Implements hf_list_runs() for valid arguments. */
#ifndef HF_CORE_JOB_HISTORY_H
#define HF_CORE_JOB_HISTORY_H

#include <holdfast.h>

int hf__job_history(hf_client *client, const char *job, hf_run_fn *each, void *arg, hf_error *err);

#endif
