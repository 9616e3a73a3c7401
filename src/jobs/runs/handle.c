/* SPDX-License-Identifier: MIT */
/* See handle.h. */
#include "jobs/runs/handle.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "jobs/runs/acquire.h"
#include "jobs/runs/release.h"
#include "jobs/runs/state.h"

static int fail_label(const hf__job_handle *job, const char *shown, hf_error *err)
{
    bool is_cron = hf__every_is_cron(job->calendar->every);

    return hf__fail(err, HF_EINVALID, "\"%s\" is not the label of a period of this job; the current one is %s%s", shown,
                    hf__job_period(job->calendar, 0).label,
                    is_cron ? "; give a scheduled time, and add an offset such as +02:00 if the clock shows it twice"
                            : "");
}

static int name_period(hf__job_handle *job, const char *label, hf_error *err)
{
    char shown[60];

    hf__name_show(label, strlen(label), shown, sizeof shown);
    if (!hf__calendar_find(job->calendar, label, &job->named))
        return fail_label(job, shown, err);
    if (job->named.start_ms - hf__wall_us() / HF_US_PER_MS > HF_LEASE_MAX_MS)
        return hf__fail(err, HF_EINVALID, "the period %s begins in more than 366 days; the current one is %s", shown,
                        hf__job_period(job->calendar, 0).label);
    return HF_OK;
}

/* Behind a run that hangs, the calls of all later periods would otherwise wait, each with a connection. */
static int64_t default_wait_ms(const hf_lock *lock)
{
    const hf__job_handle *job = hf__job_handle_of(lock);

    if (job->named.label[0] != '\0')
        return HF_FOREVER;
    return hf__ms_until(hf__job_current_period(job).end_ms * HF_US_PER_MS, hf__wall_us());
}

static void free_job(void *state)
{
    hf__job_handle *job = state;

    hf__calendar_free(job->calendar);
    free(job);
}

static const hf__extension extension = {
    .default_wait_ms = default_wait_ms,
    .begin = hf__job_acquire_begin,
    .on_reply = hf__job_acquire_on_reply,
    .on_failure = hf__job_acquire_on_failure,
    .on_end = hf__job_on_end,
    .on_released = hf__job_on_released,
    .free = free_job,
};

int hf__job_apply_options(hf_lock *lock, const hf_once_options *once, hf_error *err)
{
    hf__job_handle *job;
    int             status;

    if (once->every == NULL && once->period != NULL)
        return hf__fail(err, HF_EINVALID, "the label of a period needs its length; give `every` too");
    if (once->every == NULL && (once->zone != NULL || once->offset_ms != 0))
        return hf__fail(err, HF_EINVALID, "a time zone or an offset needs a period; give `every` too");
    if (once->begun_ms < 0 || (once->begun_ms > 0 && once->every == NULL))
        return hf__fail(err, HF_EINVALID, "begun_ms is a time since 1970, and needs `every`");
    if (once->every == NULL)
        return HF_OK;
    if (lock->name_len > HF_JOB_NAME_MAX)
        return hf__fail(err, HF_EINVALID, "a name with a period has at most %d bytes, this one has %zu",
                        HF_JOB_NAME_MAX, lock->name_len);
    if ((job = calloc(1, sizeof *job)) == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a job");
    lock->extension = &extension;
    lock->extension_state = job;
    job->begun_ms = once->begun_ms;
    status = hf__calendar_new(&job->calendar, once->every, once->zone, once->offset_ms, err);
    return status == HF_OK && once->period != NULL ? name_period(job, once->period, err) : status;
}
