/* SPDX-License-Identifier: MIT */
/* See entry.h. */
#include "jobs/runs/entry.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "core/client/lock.h"
#include "core/client/once.h"

#define LEASE_MS 2000 /* needs to outlast only the attempt */

/* A run on its way into the job's history. */
typedef struct entry_state {
    enum { ENTRY_NEW, ENTRY_NUMBERED, ENTRY_SENT, ENTRY_WRITTEN } step;
    hf__history_entry entry;
    char              last_note[HF_JOB_NOTE_SIZE]; /* for the release, because an attempt may still read the claim's */
} entry_state;

static entry_state *state_of(const hf__held_grant *entry)
{
    return entry->once->state;
}

hf_run *hf__job_entry_run(hf__held_grant *entry)
{
    return &state_of(entry)->entry.run;
}

hf__held_grant *hf__job_entry_new(hf_lock *lock, const hf__period *period, hf__held_grant *record)
{
    char            name[HF_NAME_MAX + 1];
    entry_state    *run = calloc(1, sizeof *run);
    hf__held_grant *held = NULL;

    if (run != NULL)
        held = hf__held_grant_new_derived(lock, hf__history_name(name, lock->name, false, 0), &record->once->terms, "");
    if (held == NULL) {
        free(run);
        return NULL;
    }
    run->entry.run =
        (hf_run){.start_ms = hf__wall_us() / HF_US_PER_MS, .took_ms = -1, .state = HF_RUN_RUNNING, .exit_code = -1};
    memcpy(run->entry.run.period, period->label, sizeof period->label);
    memcpy(run->entry.every, period->every, sizeof period->every);
    run->entry.tries = lock->terms.tries <= HF_TRIES_SHOWN_MAX ? (int)lock->terms.tries : 0;
    held->claim.fair = false;
    held->claim.lease_ms = MIN(held->claim.lease_ms, LEASE_MS);
    held->optional = held->once->entered = true;
    held->once->state = run;
    held->once->last_note = run->last_note;
    held->once->on_settled = hf__job_entry_on_attempt;
    record->once->follower = hf__held_grant_ref(held);
    return held;
}

/* No store has seen the claim yet, so its name may still change. */
static void set_number(hf__held_grant *entry, bool other, int64_t number)
{
    entry_state *run = state_of(entry);
    char         name[HF_NAME_MAX + 1];

    hf__history_name(name, strchr(entry->claim.name, ':') + 1, other, number);
    memcpy(entry->key + (entry->claim.name - entry->key), name, entry->claim.name_len);
    run->entry.number = number;
    run->step = ENTRY_NUMBERED;
    hf__history_format(entry->once->note, &run->entry);
    hf__history_format(run->last_note, &run->entry);
}

bool hf__job_entry_on_attempt(hf__held_grant *held, const hf_request *attempt)
{
    entry_state *run = state_of(held);

    if (attempt->status != HF_OK || attempt->verdict.answer != HF_GRANTED)
        return false;
    if (held->once->follower != NULL && attempt->attempt.tries > 0)
        set_number(held->once->follower, held->optional, attempt->attempt.tries);
    if (run == NULL)
        return false;
    held->once->terms.counted = true; /* so the release writes the note */
    run->step = ENTRY_WRITTEN;
    return run->entry.run.state == HF_RUN_RUNNING;
}

hf__held_grant *hf__job_entry_start(hf__held_grant *entry)
{
    if (entry == NULL || state_of(entry)->step != ENTRY_NUMBERED)
        return NULL;
    state_of(entry)->step = ENTRY_SENT;
    return hf__held_grant_ref(entry);
}

bool hf__job_entry_end(hf__held_grant *entry, int state)
{
    entry_state *run = state_of(entry);

    run->entry.run.state = state;
    hf__history_format(run->last_note, &run->entry);
    return run->step == ENTRY_WRITTEN;
}
