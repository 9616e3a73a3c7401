/* SPDX-License-Identifier: MIT */
/*
 * A record that somebody has deleted or replaced. Its holders learn that only at their next renewals. So a waiter that
 * was in its queue writes them into the new record as ousted, and everybody waits for their release, expiry or break.
 * Pure computation.
 *
 * Waiting them out in the waiter's own memory would not stop other callers, and a break could not end that wait.
 */
#ifndef HF_RECORD_ERASED_H
#define HF_RECORD_ERASED_H

#include "stores/kubernetes/record/record.h"

/* Call before `next` replaces `last` as the newest version of a name. `erased` keeps the claims that were erased and
 * have not come back. This may empty `last`. */
void hf__erased_update(hf__record *erased, hf__record *last, const hf__record *next);

/* Puts the erased holders into `record`, if `waiter` was erased with them. Returns how many, or -1 if memory has run
 * out. */
int hf__erased_restore(const hf__record *erased, const hf_id *waiter, hf__record *record, const hf__moment *at);

#endif
