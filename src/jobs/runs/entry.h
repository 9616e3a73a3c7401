/* SPDX-License-Identifier: MIT */
/*
 * The claim that writes a run's entry in the history (values/history.h). Its attempt writes the start, and its release
 * the end (contract 32). Nothing renews it in between, so a run that dies leaves an entry without an end.
 *
 * These functions only keep the state; record.c and the renewer send the requests. All run under the mutex.
 */
#ifndef HF_JOBS_ENTRY_H
#define HF_JOBS_ENTRY_H

#include "core/grants/held_grant.h"
#include "jobs/values/history.h"

/* Returns an entry that will get its number from this record, or NULL if out of memory. */
hf__held_grant *hf__job_entry_new(hf_lock *lock, const hf__period *period, hf__held_grant *record);

/* Returns the run that the entry will describe at its end. */
hf_run *hf__job_entry_run(hf__held_grant *entry);

/* Takes the last attempt of any record or entry. Returns true if its release must wait for the end of the run. */
bool hf__job_entry_on_attempt(hf__held_grant *held, const hf_request *attempt);

/* Returns a further reference if the entry's attempt is to be sent now, and otherwise NULL. `entry` may be NULL. */
hf__held_grant *hf__job_entry_start(hf__held_grant *entry);

/* Takes an enum hf_run_state. Returns true if the caller must send the release. Otherwise it follows the attempt. */
bool hf__job_entry_end(hf__held_grant *entry, int state);

#endif
