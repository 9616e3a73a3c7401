/* SPDX-License-Identifier: MIT */
/* The blocking driver of an acquire. */
#ifndef HF_CORE_ACQUIRE_BLOCKING_H
#define HF_CORE_ACQUIRE_BLOCKING_H

#include "core/machines/acquire.h"

/* Implements hf_acquire() for a single lock. `bounds` may be NULL. */
[[nodiscard]] int hf__acquire_blocking(hf_lock *lock, int64_t wait_ms, const hf__bounds *bounds, hf_grant *grant,
                                       hf_error *err);

#endif
