/* SPDX-License-Identifier: MIT */
/* Creating and checking handles, for the other public functions. */
#ifndef HF_API_HANDLE_H
#define HF_API_HANDLE_H

#include <holdfast/store.h>

/* Returns HF_OK, HF_EINVALID for NULL, or HF_EFORKED. */
[[nodiscard]] int hf__lock_check(const hf_lock *lock, hf_error *err);

/* Returns HF_EINVALID unless `ms` is 0, or from min_ms to HF_LEASE_MAX_MS. */
[[nodiscard]] int hf__duration_check(int64_t ms, int64_t min_ms, const char *what, hf_error *err);

/* Implements hf_mutex() and its siblings. */
[[nodiscard]] int hf__lock_new(hf_lock **lock, hf_client *client, const char *name, enum hf_kind kind,
                               enum hf_mode mode, int64_t limit, const hf_options *given, hf_error *err);

/* Turns a new mutex into a handle of hf_once(). Returns HF_OK, HF_EINVALID or HF_EUNSUPPORTED. */
[[nodiscard]] int hf__lock_set_once(hf_lock *lock, const hf_once_terms *terms, hf_error *err);

#endif
