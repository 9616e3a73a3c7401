/* SPDX-License-Identifier: MIT */
/* The requests that write a record, or an entry of the history. */
#include "jobs/runs/record.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/grants/pending_release.h"
#include "jobs/runs/entry.h"
#include "jobs/values/job.h"

#define PROBE_LEASE_MS 2000 /* needs to outlast only the attempt */

/* A period that is made up would move the job's last success back, and a future one would silence its alert. */
static bool is_recorded(const hf_lock *lock, const hf__period *period)
{
    const hf__job_handle *job = hf__job_handle_of(lock);

    return job->named.label[0] == '\0' || period->start_ms == hf__job_period(job->calendar, job->begun_ms).start_ms;
}

static bool on_written_by_renewer(hf__held_grant *record, const hf_request *attempt)
{
    bool            stays = hf__job_entry_on_attempt(record, attempt);
    hf__held_grant *entry = hf__job_entry_start(record->once->follower);

    if (entry != NULL)
        hf__pending_release_add_attempt(entry, hf__now_us());
    return stays;
}

static hf__held_grant *record_new(hf_lock *lock, const char *prefix, const hf__period *period)
{
    hf_once_terms   terms = {.keep_ms = hf__job_record_keep_ms(period), .counted = true};
    char            name[HF_NAME_MAX + 1], note[HF_JOB_NOTE_SIZE];
    hf__held_grant *record;

    hf__job_note_format(note, period);
    record = hf__held_grant_new_derived(lock, hf__job_record_name(name, lock->name, prefix), &terms, note);
    if (record == NULL) {
        lock->client->stats.unrecorded++;
        return NULL;
    }
    record->once->on_settled = on_written_by_renewer;
    record->momentary = true;
    record->claim.fair = false;
    if (record->claim.lease_ms > HF_JOB_RECORD_LEASE_MS)
        record->claim.lease_ms = HF_JOB_RECORD_LEASE_MS;
    return record;
}

hf__held_grant *hf__job_record_of_run(hf_lock *lock, const hf__period *period)
{
    bool            other = !is_recorded(lock, period);
    hf__held_grant *record = record_new(lock, other ? HF_HISTORY_OTHER : HF_JOB_BEGUN, period);

    if (record == NULL)
        return NULL;
    record->optional = other;
    hf__job_handle_of(lock)->entry = hf__job_entry_new(lock, period, record);
    return record;
}

hf__held_grant *hf__job_record_of_success(hf_lock *lock, int64_t took_ms)
{
    const hf__period *period = &hf__job_handle_of(lock)->period;
    hf__held_grant   *record = is_recorded(lock, period) ? record_new(lock, HF_JOB_DONE, period) : NULL;

    if (record != NULL)
        hf__job_note_add_duration(record->once->note, took_ms);
    return record;
}

hf__held_grant *hf__job_record_of_sight(hf_lock *lock, const hf__period *period)
{
    hf__held_grant *record = record_new(lock, HF_JOB_SEEN, period);

    if (record != NULL)
        record->optional = true;
    return record;
}

hf__held_grant *hf__job_probe_new(hf_lock *lock, const char *name, bool is_of_period)
{
    hf_once_terms   terms = {.keep_ms = lock->terms.keep_ms, .digest = {1}};
    hf__held_grant *held;

    if (is_of_period)
        memcpy(terms.digest, lock->terms.digest, sizeof terms.digest);
    if ((held = hf__held_grant_new_derived(lock, name, &terms, lock->note)) == NULL)
        return NULL;
    held->momentary = !is_of_period;
    held->claim.fair = false;
    held->claim.lease_ms = MIN(held->claim.lease_ms, PROBE_LEASE_MS);
    return held;
}

void hf__mark_restore(hf__mark *mark, const hf_holder *writer)
{
    free(mark->result);
    *mark = (hf__mark){.status = HF_DONE, .done = true, .holder = *writer, .result = hf__result_new(NULL, 0)};
    mark->holder.note[0] = '\0';
}

hf__held_grant *hf__job_record_begin(hf__held_grant *record, hf_request *request, int64_t deadline_us, bool later)
{
    int64_t now_us = hf__now_us();

    if (record == NULL)
        return NULL;
    if (later || now_us >= deadline_us) {
        hf__pending_release_add_attempt(record, now_us);
        return NULL;
    }
    hf__held_grant_fill_mark(record, request, deadline_us, now_us);
    return record;
}

hf__held_grant *hf__job_record_on_reply(hf__held_grant *record, hf_request *request)
{
    int64_t now_us = hf__now_us();

    record->client->stats.server_errors += request->status != HF_OK;
    if (request->verb == HF_VERB_ATTEMPT) {
        if (!hf__held_grant_settle_mark(record, request)) {
            hf__pending_release_add_attempt(record, now_us);
            return NULL;
        }
        if (hf__job_entry_on_attempt(record, request) || request->attempt.released) {
            hf__held_grant_unref(record);
            return NULL;
        }
        hf__held_grant_fill_release(record, request, request->deadline_us);
        if (now_us < request->deadline_us)
            return record;
        request->status = HF_EUNREACHABLE;
    }
    if (request->status == HF_OK)
        hf__held_grant_unref(record);
    else
        hf__pending_release_add(record, request, now_us);
    return NULL;
}

hf__beside *hf__job_record_put_beside(hf_lock *lock, hf__held_grant *record, const hf_request *request)
{
    hf__job_handle *job = hf__job_handle_of(lock);

    HF_ASSERT(lock->occupied && job->beside.count < 2,
              "only the handle's occupant sends records beside, and two at most");
    job->beside_records[job->beside.count] = record;
    job->beside.requests[job->beside.count++] = *request;
    return &job->beside;
}

void hf__job_records_on_replies(hf_lock *lock)
{
    hf__job_handle *job = hf__job_handle_of(lock);

    for (size_t i = 0; i < job->beside.count; i++)
        if (hf__job_record_on_reply(job->beside_records[i], &job->beside.requests[i]) != NULL)
            hf__pending_release_add_unsent(job->beside_records[i], 0, hf__now_us());
    job->beside.count = 0;
}

hf__held_grant *hf__job_record_end(hf__held_grant **entry, int state, hf_request *request)
{
    hf__held_grant *held = *entry;
    int64_t         now_us = hf__now_us();

    *entry = NULL;
    if (held == NULL)
        return NULL;
    if (!hf__job_entry_end(held, state)) {
        hf__held_grant_unref(held);
        return NULL;
    }
    hf__held_grant_note_request(held, HF_JOB_RECORD_LEASE_MS, now_us); /* so the release is retried that long */
    if (request == NULL || now_us >= request->deadline_us) {
        hf__pending_release_add_unsent(held, 0, now_us);
        return NULL;
    }
    hf__held_grant_fill_release(held, request, request->deadline_us);
    return held;
}
