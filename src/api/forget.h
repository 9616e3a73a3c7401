/* SPDX-License-Identifier: MIT */
/* The removal of a retired job. */
#ifndef HF_API_FORGET_H
#define HF_API_FORGET_H

#include <holdfast.h>

/* Removes a job's records and history, but not the marks of its periods. *removed is 1 if the job was known, and
 * `removed` may be NULL. */
[[nodiscard]] int hf__forget_job(hf_client *client, const char *job, int64_t *removed, hf_error *err);

#endif
