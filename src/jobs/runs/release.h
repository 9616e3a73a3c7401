/* SPDX-License-Identifier: MIT */
/* The steps of a job's release, as extension.h describes them. They record the success, and the end of the run. */
#ifndef HF_JOBS_RELEASE_H
#define HF_JOBS_RELEASE_H

#include "core/machines/release.h"

void hf__job_on_end(hf__release *release, int64_t now_us);
bool hf__job_on_released(hf__release *release, hf_request *request);

#endif
