/* SPDX-License-Identifier: MIT */
/*
 * A record is a mark that is never done. Each counted grant replaces its note atomically (contract 16), so an attempt
 * and a release write it. A failure to write one fails no call.
 * Nor may it use up a call's time: the renewer repeats a failed write, and with `later` makes the first one too.
 *
 * All functions run under the mutex. Those with a request return a claim if the caller must send *request and then call
 * hf__job_record_on_reply(), and otherwise NULL.
 */
#ifndef HF_JOBS_RECORD_H
#define HF_JOBS_RECORD_H

#include "core/client/once.h"
#include "core/grants/held_grant.h"
#include "jobs/runs/state.h"

/* These return a new record or NULL. The first also sets the handle's entry (entry.h). */
hf__held_grant *hf__job_record_of_run(hf_lock *lock, const hf__period *period);
hf__held_grant *hf__job_record_of_success(hf_lock *lock, int64_t took_ms);
hf__held_grant *hf__job_record_of_sight(hf_lock *lock, const hf__period *period);

/* A state machine cannot list marks, so it reads one by a probe: a claim that counts no try, and is released if it is
 * granted. The store answers a probe of a record with that record, because their digests differ (contract 15). A probe
 * of a period has the handle's digest instead, and waits for a run in progress. Returns NULL if out of memory. */
hf__held_grant *hf__job_probe_new(hf_lock *lock, const char *name, bool is_of_period);

/* Replaces a probe's mark by that of a success which only the job's records still know. It has no result. */
void hf__mark_restore(hf__mark *mark, const hf_holder *writer);

/* Takes over a record or an entry, which may be NULL. */
hf__held_grant *hf__job_record_begin(hf__held_grant *record, hf_request *request, int64_t deadline_us, bool later);
hf__held_grant *hf__job_record_on_reply(hf__held_grant *record, hf_request *request);

/* The first takes over a record whose *request is ready, so that it leaves beside the caller's next request. The second
 * takes the replies of those records, and leaves any further step to the renewer. */
hf__beside *hf__job_record_put_beside(hf_lock *lock, hf__held_grant *record, const hf_request *request);
void        hf__job_records_on_replies(hf_lock *lock);

/* Takes over *entry, which may be NULL, and writes the end of its run. The request keeps its deadline. Without one, the
 * renewer does the writing. */
hf__held_grant *hf__job_record_end(hf__held_grant **entry, int state, hf_request *request);

#endif
