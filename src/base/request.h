/* SPDX-License-Identifier: MIT */
/* The member of a request that the core reads while a store has the request (store.h, contract 35). */
#ifndef HF_BASE_REQUEST_H
#define HF_BASE_REQUEST_H

#include <holdfast/store.h>

static inline bool hf__request_is_unconfirmed(const hf_request *request)
{
    return __atomic_load_n(&request->unconfirmed, __ATOMIC_RELAXED);
}

static inline void hf__request_set_unconfirmed(hf_request *request, bool unconfirmed)
{
    __atomic_store_n(&request->unconfirmed, unconfirmed, __ATOMIC_RELAXED);
}

#endif
