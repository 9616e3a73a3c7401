/* SPDX-License-Identifier: MIT */
/* Re-entry: an owner acquires a name that it already holds. */
#ifndef HF_CORE_REENTRY_H
#define HF_CORE_REENTRY_H

#include <stdint.h>

#include <holdfast/store.h>

struct hf__held_grant;

/* Under the mutex. Adds a level to `held` through `lock`, which has the same name. Fills *grant or *err and returns
 * the status. */
[[nodiscard]] int hf__reenter(struct hf__held_grant *held, hf_lock *lock, int64_t now_us, hf_grant *grant,
                              hf_error *err);

#endif
