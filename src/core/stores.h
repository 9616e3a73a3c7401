/* SPDX-License-Identifier: MIT */
/* The core's interface to the registry of stores, which src/stores/registry.c implements. */
#ifndef HF_CORE_STORES_H
#define HF_CORE_STORES_H

#include <holdfast/store.h>

/* Returns the store for a scheme, or NULL. *status is then HF_EINVALID for an unknown scheme, or HF_EUNSUPPORTED for
 * one that this build leaves out. */
const hf_store_ops *hf__store_find(const char *scheme, hf_error *err, int *status);

/* Whether a scheme is one of Holdfast's own, built or not, or a registered one. */
bool hf__store_is_known(const char *scheme);
bool hf__store_is_built_in(const hf_store_ops *ops);

/* Replaces an open *store by a trace store that owns it. Returns HF_OK, or HF_EEXHAUSTED with *store unchanged. */
[[nodiscard]] int hf__store_trace(hf_store **store, hf_error *err);

#endif
