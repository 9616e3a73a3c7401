/* SPDX-License-Identifier: MIT */
/* See job_entry.h. */
#include "core/grants/job_entry.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "core/client/lock.h"
#include "core/client/once.h"

#define LEASE_MS 2000 /* needs to outlast only the attempt */

hf__held_grant *hf__job_entry_new(hf_lock *lock, const hf__period *period, hf__held_grant *record)
{
    char            name[HF_NAME_MAX + 1];
    hf__job_run    *run = calloc(1, sizeof *run);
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
    held->once->run = run;
    record->once->entry = hf__held_grant_ref(held);
    return held;
}

/* No store has seen the claim yet, so its name may still change. */
static void set_number(hf__held_grant *entry, bool other, int64_t number)
{
    hf__job_run *run = entry->once->run;
    char         name[HF_NAME_MAX + 1];

    hf__history_name(name, strchr(entry->claim.name, ':') + 1, other, number);
    memcpy(entry->key + (entry->claim.name - entry->key), name, entry->claim.name_len);
    run->entry.number = number;
    run->step = HF__ENTRY_NUMBERED;
    hf__history_format(entry->once->note, &run->entry);
    hf__history_format(run->last_note, &run->entry);
}

bool hf__job_entry_on_attempt(hf__held_grant *held, const hf_request *attempt)
{
    hf__job_run *run = held->once->run;

    if (attempt->status != HF_OK || attempt->verdict.answer != HF_GRANTED)
        return false;
    if (held->once->entry != NULL && attempt->tries > 0)
        set_number(held->once->entry, held->optional, attempt->tries);
    if (run == NULL)
        return false;
    held->once->terms.counted = true; /* so the release writes the note */
    run->step = HF__ENTRY_WRITTEN;
    return run->entry.run.state == HF_RUN_RUNNING;
}

hf__held_grant *hf__job_entry_start(hf__held_grant *entry)
{
    if (entry == NULL || entry->once->run->step != HF__ENTRY_NUMBERED)
        return NULL;
    entry->once->run->step = HF__ENTRY_SENT;
    return hf__held_grant_ref(entry);
}

bool hf__job_entry_end(hf__held_grant *entry, int state, int64_t took_ms)
{
    hf__job_run *run = entry->once->run;

    run->entry.run.state = state;
    run->entry.run.took_ms = took_ms;
    hf__history_format(run->last_note, &run->entry);
    return run->step == HF__ENTRY_WRITTEN;
}
