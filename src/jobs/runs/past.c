/* SPDX-License-Identifier: MIT */
/* See past.h. */
#include "jobs/runs/past.h"

#include <sys/param.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "jobs/runs/record.h"
#include "jobs/values/job.h"

#define SHOWN_JOB 100

static int64_t age_ms(int64_t at_ms)
{
    return hf__wall_us() / HF_US_PER_MS - at_ms;
}

static bool is_beyond_grace(const hf__job_acquire *job, int64_t at_ms)
{
    return age_ms(at_ms) > hf__job_grace_ms(job->handle->calendar, &job->period);
}

void hf__job_past_begin(hf__job_acquire *job)
{
    const hf__period *period = &job->period;

    if (job->handle->named.label[0] != '\0' && job->handle->forgotten_ms != period->start_ms &&
        is_beyond_grace(job, period->end_ms))
        job->probe = (hf__job_probe){.step = HF__PROBE_OLD_COUNT,
                                     .has_gap = age_ms(period->start_ms) > hf__job_record_keep_ms(period)};
}

hf__held_grant *hf__job_past_probe(const hf__job_acquire *job)
{
    const hf__job_probe *probe = &job->probe;
    char                 name[HF_NAME_MAX + 1];

    if (probe->step == HF__PROBE_OLD_COUNT)
        hf__job_record_name(name, job->lock->name, probe->in_other_ring ? HF_HISTORY_OTHER : HF_JOB_BEGUN);
    else
        hf__history_name(name, job->lock->name, probe->in_other_ring, probe->number);
    return hf__job_probe_new(job->lock, name, false);
}

static bool is_of_period(const hf__history_entry *entry, const hf__period *period)
{
    bool share_marks =
        hf__every_is_cron(period->every) ? hf__every_is_cron(entry->every) : strcmp(entry->every, period->every) == 0;

    return share_marks && strcmp(entry->run.period, period->label) == 0;
}

/* Returns true if the older entries of this ring do not matter. The other ring is read to its end, because a period may
 * have run in advance. */
static bool take_entry(hf__job_acquire *job, const hf_holder *writer)
{
    hf__job_probe    *probe = &job->probe;
    hf__history_entry entry;

    if (!hf__history_parse(&entry, writer) || entry.number != probe->number || entry.run.state == HF_RUN_UNUSED)
        return false;
    if (!is_of_period(&entry, &job->period))
        return entry.run.start_ms < job->period.start_ms - HF_JOB_ON_TIME_MS &&
               (!probe->in_other_ring || probe->number == probe->runs - HF_HISTORY_RING + 1);
    if (entry.run.start_ms >= probe->latest.start_ms) {
        probe->latest = entry.run;
        probe->writer = *writer;
    }
    return true;
}

static int refuse(const hf__job_acquire *job, hf_error *err)
{
    char name[SHOWN_JOB];

    return hf__fail(
        err, HF_EINVALID,
        "the period %s of \"%s\" is older than the job's marks and history, so it may be done already; to "
        "run it anyway, force it (--force), or give the job a `keep` of the period's age, or 366 days at most",
        job->period.label, hf__name_show(job->lock->name, job->lock->name_len, name, sizeof name));
}

/* The mark of a recent success cannot have expired, so it was removed on purpose. */
static int decide(hf__job_acquire *job, hf__mark *mark, hf_error *err)
{
    hf__job_probe *probe = &job->probe;

    probe->step = HF__PROBE_NONE;
    if (probe->latest.state == HF_RUN_SUCCEEDED && is_beyond_grace(job, probe->latest.start_ms)) {
        hf__mark_restore(mark, &probe->writer);
        return HF_DONE;
    }
    bool was_made_up = probe->latest.start_ms > job->period.end_ms;
    if (!probe->has_gap || was_made_up ||
        MIN(age_ms(job->period.start_ms), HF_LEASE_MAX_MS) <= job->lock->terms.keep_ms)
        return HF_OK;
    return refuse(job, err);
}

int hf__job_past_take(hf__job_acquire *job, hf__mark *mark, bool was_denied, hf_error *err)
{
    hf__job_probe *probe = &job->probe;
    bool           suffices = false;

    if (probe->step == HF__PROBE_OLD_COUNT) {
        probe->runs = probe->number = mark->tries;
    } else {
        suffices = take_entry(job, &mark->holder);
        probe->number--;
    }
    probe->has_gap = probe->has_gap || was_denied;
    probe->step = HF__PROBE_OLD_ENTRY;
    if (!suffices && probe->number > MAX(probe->runs - HF_HISTORY_RING, 0))
        return HF_OK;
    probe->has_gap = probe->has_gap || (!suffices && probe->number > 0);
    if (probe->in_other_ring)
        return decide(job, mark, err);
    probe->in_other_ring = true;
    probe->step = HF__PROBE_OLD_COUNT;
    return HF_OK;
}
