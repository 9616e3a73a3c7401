/* SPDX-License-Identifier: MIT */
/* The operations of a store with records. A backend adds open() and close(), which call the first two. */
#ifndef HF_RECORD_STORE_H
#define HF_RECORD_STORE_H

#include "stores/kubernetes/record/state.h"
#include "stores/kubernetes/record/waiters.h"

#define HF__RECORD_CAPS                                                                                                \
    (HF_CAP_LATE | HF_CAP_FIFO | HF_CAP_LEASED_PLACE | HF_CAP_FENCE | HF_CAP_KEEP | HF_CAP_SEMAPHORE | HF_CAP_RW |     \
     HF_CAP_FAIR | HF_CAP_ONCE | HF_CAP_DETACH)

void hf__record_store_init(hf__record_store *store, const hf__record_backend *backend);

/* The backend's calls must fail by now. */
void hf__record_store_finish(hf__record_store *store);

void    hf__record_begin(hf_store *store, hf_request *request);
void    hf__record_drive(hf_store *store, hf_request *request);
int64_t hf__record_clock_us(hf_store *store);

#endif
