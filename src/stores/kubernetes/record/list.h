/* SPDX-License-Identifier: MIT */
/* Listings of claims and of marks. */
#ifndef HF_RECORD_LIST_H
#define HF_RECORD_LIST_H

#include "stores/kubernetes/record/state.h"

[[nodiscard]] int hf__record_list(hf__record_store *store, hf_request *request);

#endif
