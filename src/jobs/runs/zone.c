/* SPDX-License-Identifier: MIT */
/* See zone.h. */
#include "jobs/runs/zone.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/name.h"
#include "jobs/values/job.h"

#define OFFSET_SIZE 32
#define SHOWN_JOB 100
#define SHOWN_HOST 64

bool hf__job_zone_is_unchecked(const hf__job_acquire *job)
{
    const hf__calendar *calendar = job->handle->calendar;

    return !job->knows_zone &&
           (hf__every_is_cron(job->period.every) ? calendar->zone_is_default : calendar->zone_is_of_cron);
}

static const char *show_offset(char text[OFFSET_SIZE], const hf__zone *zone, int64_t at_ms)
{
    int minutes = (int)((hf__zone_local_ms(zone, at_ms) - at_ms) / 60000);

    snprintf(text, OFFSET_SIZE, "UTC%c%02d:%02d", minutes < 0 ? '-' : '+', abs(minutes) / 60, abs(minutes) % 60);
    return text;
}

static int refuse(const hf_lock *lock, const hf__period *ran, const hf_holder *writer, hf_error *err)
{
    char              name[SHOWN_JOB], host[SHOWN_HOST], theirs[OFFSET_SIZE], ours[OFFSET_SIZE];
    hf__cron_schedule schedule;

    hf__cron_decode(&schedule, ran->code);
    return hf__fail(err, HF_EINVALID,
                    "\"%s\" last ran on %s in the time zone %s, but this caller's default zone is %s, so it would run "
                    "at both times; give all its callers the same zone (--zone, or the option zone)",
                    hf__name_show(lock->name, lock->name_len, name, sizeof name),
                    hf__name_show(writer->host, strnlen(writer->host, sizeof writer->host), host, sizeof host),
                    show_offset(theirs, &(hf__zone){.rule = schedule.rule}, ran->scheduled_ms),
                    show_offset(ours, &hf__job_handle_of(lock)->calendar->zone, ran->scheduled_ms));
}

static int refuse_length(const hf_lock *lock, const hf_holder *writer, hf_error *err)
{
    char name[SHOWN_JOB], host[SHOWN_HOST];

    return hf__fail(
        err, HF_EINVALID,
        "\"%s\" last ran on %s with another time zone or offset than this caller, whose zone is $CRON_TZ, so "
        "a run could be lost or repeated; give all its callers the zone of that run (--zone, or the option "
        "zone), which is \"local\" if it was the host's",
        hf__name_show(lock->name, lock->name_len, name, sizeof name),
        hf__name_show(writer->host, strnlen(writer->host, sizeof writer->host), host, sizeof host));
}

int hf__job_zone_check(hf__job_acquire *job, const hf_holder *writer, hf_error *err)
{
    hf__period ran;
    int64_t    clock_ms;

    if (!hf__job_zone_is_unchecked(job) || !hf__job_note_parse(&ran, &clock_ms, writer->note))
        return HF_OK;
    if (!hf__every_is_cron(job->period.every)) {
        job->knows_zone = true;
        return hf__job_bounds_differ(&ran, job->handle->calendar) ? refuse_length(job->lock, writer, err) : HF_OK;
    }
    job->knows_zone = hf__every_is_cron(ran.every);
    return hf__job_zone_differs(&ran, &job->period, job->handle->calendar) ? refuse(job->lock, &ran, writer, err)
                                                                           : HF_OK;
}
