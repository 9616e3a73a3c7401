/* SPDX-License-Identifier: MIT */
/* See release.h. */
#include "jobs/runs/release.h"

#include <sys/param.h>

#include "base/time/clock.h"
#include "core/client/client.h"
#include "jobs/runs/entry.h"
#include "jobs/runs/record.h"

#define DRIFT_DIVISOR 100  /* a deadline is early by this fraction of the lease */
#define MARGIN_DIVISOR 10  /* a holder stops up to this fraction of max_hold_ms before its deadline, */
#define MARGIN_MAX_MS 1000 /* but no more than this */

static bool completes(const hf__release *release)
{
    return release->kind == HF__RELEASE_COMPLETION;
}

/* A holder stops one grace before its limit. A grant that was lost earlier has not reached it. */
static bool has_reached_max_hold(const hf__release *release, int64_t now_us)
{
    const hf__held_grant *held = release->held;
    int64_t               limit_ms = release->lock->max_hold_ms;
    int64_t               margin_ms =
        MIN(limit_ms / MARGIN_DIVISOR, MARGIN_MAX_MS) + hf__lock_lease_ms(release->lock) / DRIFT_DIVISOR;

    if (completes(release) || (release->was_lost && hf__ms_until(held->hold_until_us, held->deadline_us) > margin_ms))
        return false;
    return hf__ms_until(held->hold_until_us, now_us) <= margin_ms + MIN(held->client->grace_ms, limit_ms / 3);
}

void hf__job_on_end(hf__release *release, int64_t now_us)
{
    hf__job_handle *job = hf__job_handle_of(release->lock);
    int64_t         took_ms = (now_us - release->held->granted_us) / HF_US_PER_MS;

    release->epilogue = (hf__epilogue){
        .entry = job->entry,
        .took_ms = completes(release) && hf__has_lost_output(release->result->note) ? -1 : took_ms,
    };
    job->entry = NULL;
    if (release->epilogue.entry == NULL)
        return;
    hf_run *run = hf__job_entry_run(release->epilogue.entry);
    run->took_ms = took_ms;
    if (has_reached_max_hold(release, now_us))
        run->max_hold_ms = release->lock->max_hold_ms;
}

/* A job's record takes up to three times as long as the request before it. */
static bool time_is_short(const hf__release *release)
{
    return hf__ms_until(release->request.deadline_us, hf__now_us()) < release->lock->client->server_timeout_ms / 4 * 3;
}

static int run_state(const hf__release *release)
{
    if (release->was_lost || release->status == HF_LOST)
        return HF_RUN_LOST;
    return completes(release) ? HF_RUN_SUCCEEDED : HF_RUN_FAILED;
}

/* The success is written. The release of its record and the end of the entry do not depend on each other. */
static void send_end_beside(hf__release *release, const hf_request *request)
{
    hf_request      end = {.deadline_us = request->deadline_us};
    hf__held_grant *entry = hf__job_record_end(&release->epilogue.entry, run_state(release), &end);

    if (entry != NULL)
        release->beside = hf__job_record_put_beside(release->lock, entry, &end);
}

static void on_record_reply(hf__release *release, hf_request *request)
{
    if (release->beside != NULL)
        hf__job_records_on_replies(release->lock);
    release->beside = NULL;
    release->epilogue.record = hf__job_record_on_reply(release->epilogue.record, request);
    if (release->epilogue.record != NULL && hf__client_can(release->lock->client, HF_CAP_NONBLOCKING))
        send_end_beside(release, request);
}

bool hf__job_on_released(hf__release *release, hf_request *request)
{
    hf__epilogue *epilogue = &release->epilogue;

    if (epilogue->record != NULL)
        on_record_reply(release, request);
    else if (request != NULL && request->release.complete && release->status == HF_OK)
        epilogue->record = hf__job_record_begin(hf__job_record_of_success(release->lock, epilogue->took_ms), request,
                                                request->deadline_us, time_is_short(release));
    if (epilogue->record == NULL)
        epilogue->record = hf__job_record_end(&epilogue->entry, run_state(release), request);
    return epilogue->record != NULL;
}
