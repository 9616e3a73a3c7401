/* SPDX-License-Identifier: MIT */
/* Members of a request's union, for code that serves several verbs. */
#ifndef HF_BASE_REQUEST_H
#define HF_BASE_REQUEST_H

#include <holdfast/store.h>

static inline bool hf__request_completes(const hf_request *request)
{
    return request->verb == HF_VERB_RELEASE && request->release.complete;
}

/* The note that replaces the claim's own in the mark that this request writes, or nullptr. */
static inline const char *hf__request_note(const hf_request *request)
{
    return request->verb == HF_VERB_RELEASE ? request->release.note : nullptr;
}

/* The core reads `unconfirmed` while a store has the request (contract 35). */
static inline bool hf__request_is_unconfirmed(const hf_request *request)
{
    return request->verb == HF_VERB_ATTEMPT && __atomic_load_n(&request->attempt.unconfirmed, __ATOMIC_RELAXED);
}

static inline void hf__request_set_unconfirmed(hf_request *request, bool unconfirmed)
{
    if (request->verb == HF_VERB_ATTEMPT)
        __atomic_store_n(&request->attempt.unconfirmed, unconfirmed, __ATOMIC_RELAXED);
}

#endif
