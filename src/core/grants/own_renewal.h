/* SPDX-License-Identifier: MIT */
/* The renewal that an owner asks for with hf_renew(). */
#ifndef HF_CORE_OWN_RENEWAL_H
#define HF_CORE_OWN_RENEWAL_H

#include <holdfast.h>

/* Renews the caller's grants of these locks in one request. They belong to one client, and have different names. Waits
 * for the store until bound_us at most. */
[[nodiscard]] int hf__renew_until(hf_lock *const locks[], size_t count, int64_t lease_ms, int64_t bound_us,
                                  hf_error *err);

#endif
