/* SPDX-License-Identifier: MIT */
/* The check that each public function makes on its handle. */
#ifndef HF_CORE_API_HANDLE_H
#define HF_CORE_API_HANDLE_H

#include <holdfast.h>

/* Returns HF_OK, HF_EINVALID for NULL, or HF_EFORKED. */
int hf__lock_check(const hf_lock *lock, hf_error *err);

#endif
