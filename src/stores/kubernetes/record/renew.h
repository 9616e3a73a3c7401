/* SPDX-License-Identifier: MIT */
/* A batch of renewals. Each name takes a write of its own, so several threads share a large batch. */
#ifndef HF_RECORD_RENEW_H
#define HF_RECORD_RENEW_H

#include "stores/kubernetes/record/state.h"

/* Succeeds if any renewal was answered. The core repeats those that are left unknown. */
[[nodiscard]] int hf__record_renew(hf__record_store *store, hf_request *request);

#endif
