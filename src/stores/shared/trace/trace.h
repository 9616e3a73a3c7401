/* SPDX-License-Identifier: MIT */
/* The trace store, as the registry sees it. */
#ifndef HF_STORES_TRACE_H
#define HF_STORES_TRACE_H

#include <holdfast/store.h>

/* Replaces an open *store by a trace store that owns it. */
[[nodiscard]] int hf__trace_wrap(hf_store **store, hf_error *err);

#endif
