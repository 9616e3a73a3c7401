/* SPDX-License-Identifier: MIT */
/* Access to the calling owner's grant through a handle. */
#ifndef HF_CORE_ACCESSORS_H
#define HF_CORE_ACCESSORS_H

#include <holdfast/store.h>

struct hf__held_grant;

/* Under the mutex. Returns the grant of the calling thread or of the handle, or NULL. */
struct hf__held_grant *hf__caller_grant(hf_lock *lock);

typedef int64_t hf__left_fn(const struct hf__held_grant *held, int64_t now_us);

/* Implements hf_left() or hf_left_at_most() for a single lock. */
int64_t hf__caller_left_ms(hf_lock *lock, hf__left_fn *left);

/* Lets the release of a grant that the caller has not used free the name at once. A re-entered grant stays as it is,
 * because its outer level is in use. */
void hf__caller_waive_min_hold(hf_lock *lock);

#endif
