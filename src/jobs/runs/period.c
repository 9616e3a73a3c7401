/* SPDX-License-Identifier: MIT */
/* See period.h. */
#include "jobs/runs/period.h"

#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "jobs/runs/entry.h"
#include "jobs/runs/record.h"
#include "jobs/values/job.h"

/* The acquire may have waited for the handle, and its period is that of the call. */
void hf__job_acquire_init(hf__job_acquire *job, hf_lock *lock, int64_t begun_us)
{
    hf__job_handle *handle = hf__job_handle_of(lock);
    int64_t         begun_wall_us = hf__wall_us() - (hf__now_us() - begun_us);
    bool            is_named = handle->named.label[0] != '\0';

    *job = (hf__job_acquire){.lock = lock, .handle = handle};
    job->called_ms = MIN(handle->begun_ms > 0 ? handle->begun_ms : INT64_MAX, begun_wall_us / HF_US_PER_MS);
    job->period = handle->period = is_named ? handle->named : hf__job_period(handle->calendar, job->called_ms);
    job->end_us = begun_us + (job->period.end_ms * HF_US_PER_MS - begun_wall_us);
    job->undone_us = INT64_MIN; /* the period may have ended before this host booted */
    if (is_named)
        job->undone_us = begun_us; /* the caller knows that it is late */
}

/* The claim is held while the caller waits for the name. So it gets a long lease only with the confirmation. */
hf__held_grant *hf__job_acquire_claim(const hf__job_acquire *job, int64_t now_us)
{
    hf_lock        *lock = job->lock;
    hf_once_terms   terms = lock->terms;
    int64_t         keep_ms = hf__ms_until(job->end_us, now_us) + hf__job_grace_ms(job->handle->calendar, &job->period);
    hf_period       period;
    hf__held_grant *held;

    if (terms.keep_ms < keep_ms)
        terms.keep_ms = keep_ms;
    hf__job_describe_period(&period, lock->name, &job->period);
    held = hf__held_grant_new_derived(lock, period.name, &terms, lock->note);
    if (held != NULL)
        held->claim.lease_ms = MIN(held->claim.lease_ms, lock->client->watchdog_ms);
    return held;
}

/* The other half of the grace allows for the clocks of other hosts. */
int hf__job_acquire_saw_undone(hf__job_acquire *job, int64_t sent_us, int64_t now_us, hf_error *err)
{
    int64_t from_us = job->undone_us > job->end_us ? job->undone_us : job->end_us;

    if (now_us - from_us > hf__job_grace_ms(job->handle->calendar, &job->period) / 2 * HF_US_PER_MS)
        return hf__fail(err, HF_EUNREACHABLE,
                        "the period %s ended while this waiter was paused or cut off from the store, so it may be done "
                        "already; call again for the current period",
                        job->period.label);
    job->undone_us = sent_us;
    return HF_OK;
}

int64_t hf__job_acquire_optional_deadline(const hf__job_acquire *job, int64_t deadline_us, int64_t now_us)
{
    return MIN(now_us + (deadline_us - now_us) / 2, hf__after_ms(now_us, job->verdict.lease_ms / 4));
}

bool hf__job_acquire_record(hf__job_acquire *job, hf_request *request, int64_t deadline_us, bool later)
{
    int64_t         now_us = hf__now_us();
    hf__held_grant *next;

    next = job->recorded ? hf__job_entry_start(job->handle->entry) : hf__job_record_of_run(job->lock, &job->period);
    job->recorded = true; /* the renewer repeats a failed write */
    if (next != NULL && next->optional)
        deadline_us = hf__job_acquire_optional_deadline(job, deadline_us, now_us);
    job->record = hf__job_record_begin(next, request, deadline_us, later);
    return job->record != NULL;
}

void hf__job_acquire_confirm(hf__job_acquire *job, hf__held_grant *grant, hf_request *request, int64_t deadline_us,
                             int64_t now_us)
{
    hf__held_grant_fill_attempt(grant, request, deadline_us, now_us);
    job->claim = grant->claim;
    job->claim.lease_ms = hf__lock_lease_ms(job->lock);
    hf__held_grant_note_request(grant, job->claim.lease_ms, deadline_us);
    job->sent_us = now_us;
    request->claim = &job->claim;
}

bool hf__job_acquire_confirmed(hf__job_acquire *job, hf__held_grant *grant, const hf_request *request, int64_t now_us)
{
    const hf_verdict *verdict = &request->verdict;
    hf_renewal        renewal = {
        .answer = verdict->answer == HF_GRANTED ? HF_RENEWAL_RENEWED : HF_RENEWAL_GONE,
        .lease_ms = MIN(verdict->lease_ms, job->claim.lease_ms),
        .again_ms = verdict->again_ms,
    };

    grant->claim.cookie = job->claim.cookie; /* after a break, the store may have granted the claim anew */
    if (request->status != HF_OK) {
        if (request->not_after_us > grant->not_after_us)
            grant->not_after_us = request->not_after_us;
        return false;
    }
    if (verdict->answer == HF_GRANTED) {
        grant->claim.fence = verdict->fence;
        grant->claim.lease_ms = job->claim.lease_ms;
    }
    hf__held_grant_renewed(grant, &renewal, job->sent_us, now_us);
    return grant->state == HF__GRANT_HELD;
}
