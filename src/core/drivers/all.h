/* SPDX-License-Identifier: MIT */
/* hf_all: several locks, all or none. machines/rounds.h has the order in which they are acquired. */
#ifndef HF_CORE_ALL_H
#define HF_CORE_ALL_H

#include <holdfast/store.h>

#include "core/grants/accessors.h"

/* Makes the handle for members that are each valid. Returns HF_OK, HF_EINVALID or HF_EEXHAUSTED. */
[[nodiscard]] int hf__all_new(hf_lock **lock, hf_lock *const members[], size_t count, hf_error *err);

/* Returns HF_EFORKED if any member belongs to the parent process, otherwise HF_OK. */
[[nodiscard]] int hf__all_check_fork(const hf_lock *lock, hf_error *err);

/* These implement the public functions of the same names for a handle made by hf_all(). */
[[nodiscard]] int hf__all_acquire(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_grant *grant, hf_error *err);
[[nodiscard]] int hf__all_release(hf_lock *lock, hf_error *err);
[[nodiscard]] int hf__all_acquire_start(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_done_fn *done,
                                        void *arg);
[[nodiscard]] int hf__all_release_start(hf_lock *lock, hf_done_fn *done, void *arg);
int               hf__all_await_release(hf_lock *lock, int64_t until_us, hf_error *err);
[[nodiscard]] int hf__all_wait_status(hf_lock *lock, hf_error *err);
int64_t           hf__all_left(hf_lock *lock, hf__left_fn *left);
[[nodiscard]] int hf__all_renew(hf_lock *lock, int64_t lease_ms, hf_error *err);
[[nodiscard]] int hf__all_cancel(hf_lock *lock);
void              hf__all_free(hf_lock *lock);

#endif
