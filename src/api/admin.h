/* SPDX-License-Identifier: MIT */
/* The check with which each administrative function begins. */
#ifndef HF_API_ADMIN_H
#define HF_API_ADMIN_H

#include <holdfast.h>

/* Returns HF_OK, HF_EFORKED, or HF_EINVALID for a bad name. `name` may be NULL. */
[[nodiscard]] int hf__target_check(const hf_client *client, const char *name, hf_error *err);

#endif
