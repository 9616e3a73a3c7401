/* SPDX-License-Identifier: MIT */
/* Begins a request to the store, or runs it on the calling thread. */
#ifndef HF_CORE_CALL_H
#define HF_CORE_CALL_H

#include <holdfast/store.h>

#include "base/assert.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/extension.h"

/* Every request of the core begins here. */
static inline void hf__call_begin(hf_store *store, hf_request *request)
{
    HF_ASSERT_UNLOCKED("the core holds no lock when it begins a request");
    HF_ASSERT(request->deadline_us != HF_NEVER_US, "every request has a deadline");
    store->ops->begin(store, request);
}

/* Every done() of the core first calls hf__call_note_done(). With assertions, a second done() then aborts. */
void hf__call_done_again(hf_request *request);

static inline void hf__call_note_done(hf_request *request)
{
    if (!HF_ASSERTS)
        return;
    hf__call_done_again(request);
    request->done = hf__call_done_again;
}

/* Returns when `request` is complete, at its deadline at the latest. If `next` is not NULL, it is begun right after
 * `request` and is not waited for. The requests of `beside`, which may be NULL too, are begun first and are waited for.
 * Call without the client's mutex. */
void hf__call(hf_client *client, hf_request *request, hf_request *next, hf__beside *beside);

/* The same for a list, break or check, whose name ends with NUL. It sets the deadline: one server timeout from now.
 * Returns the request's status, or HF_ECLOSED. */
[[nodiscard]] int hf__call_admin(hf_client *client, hf_request *request, hf_error *err);

#endif
