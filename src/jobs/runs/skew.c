/* SPDX-License-Identifier: MIT */
/* See skew.h. */
#include "jobs/runs/skew.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/once.h"
#include "jobs/values/job.h"

#define EARLY_MAX_MS 300000

/* The first reply counts, because a later one may have the time at which the claim came. */
void hf__job_skew_note(hf__job_acquire *job, const hf_request *attempt, int64_t now_us)
{
    if (attempt->status == HF_OK && attempt->attempt.clock_ms > 0 && !job->knows_store_clock) {
        job->knows_store_clock = true;
        job->store_boot_ms = attempt->attempt.clock_ms - now_us / HF_US_PER_MS;
    }
}

/* A run may begin early by half of its period, but by no less than a minute and no more than five. */
static bool is_too_early(const hf__period *period, int64_t store_ms)
{
    int64_t half_ms = (period->end_ms - period->start_ms) / 2;

    return period->start_ms - store_ms > MIN(MAX(half_ms, HF_JOB_ON_TIME_MS), EARLY_MAX_MS);
}

/* The other half of the grace allows for a pause of the caller. */
static bool is_too_late(const hf__job_acquire *job, int64_t ahead_ms)
{
    return job->called_ms - ahead_ms - job->period.end_ms > hf__job_grace_ms(job->handle->calendar, &job->period) / 2;
}

static int refuse(const hf__job_acquire *job, int64_t ahead_ms, hf_error *err)
{
    return hf__fail(err, HF_EINVALID,
                    "this host's clock is %" PRId64 " s %s the store's, so a run could %s the period %s; correct the "
                    "wrong clock, or name the period (--period, or the option period)",
                    (int64_t)llabs(ahead_ms) / 1000, ahead_ms > 0 ? "ahead of" : "behind",
                    ahead_ms > 0 ? "use up" : "repeat", job->period.label);
}

int hf__job_skew_check(const hf__job_acquire *job, hf__held_grant *claim, int64_t now_us, hf_error *err)
{
    if (!job->knows_store_clock || job->handle->named.label[0] != '\0')
        return HF_OK;
    int64_t        store_ms = job->store_boot_ms + now_us / HF_US_PER_MS;
    int64_t        ahead_ms = job->period.boot_ms - job->store_boot_ms;
    int64_t        keep_ms = job->period.end_ms - store_ms + hf__job_grace_ms(job->handle->calendar, &job->period);
    hf_once_terms *terms = &claim->once->terms;

    if (is_too_early(&job->period, store_ms) || is_too_late(job, ahead_ms))
        return refuse(job, ahead_ms, err);
    terms->keep_ms = MAX(terms->keep_ms, keep_ms);
    return HF_OK;
}
