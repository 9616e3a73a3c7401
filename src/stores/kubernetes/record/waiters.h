/* SPDX-License-Identifier: MIT */
/*
 * Notifications. A thread follows a record's versions, and wakes the waiters that a version concerns. A version decides
 * nothing: the waiter's next attempt does. The first few names have a stream each. If a client waits for more, one
 * stream of all records serves the rest.
 *
 * The cookie of a refused claim is the time of hf__now_us() at which its verdict says to try again. If the claim
 * polls (crowd.h), the cookie is negative instead: minus the since_ms of its arrival.
 */
#ifndef HF_RECORD_WAITERS_H
#define HF_RECORD_WAITERS_H

#include "stores/kubernetes/record/state.h"

void hf__record_watch(hf_store *store, hf_claim *claim, bool dozes);
void hf__record_unwatch(hf_store *store, hf_claim *claim);

/* Joins the threads and drops the waiters. The backend's calls must fail by now. */
void hf__record_waiters_finish(hf__record_store *store);

#endif
