/* SPDX-License-Identifier: MIT */
/* See edit.h. */
#include "jobs/runs/edit.h"

#include <sys/param.h>

#include "base/time/clock.h"
#include "core/grants/pending_release.h"
#include "jobs/runs/record.h"
#include "jobs/runs/zone.h"
#include "jobs/values/job.h"

#define ENTRIES 6 /* so many are read, since a call that may not wait has one server timeout for all requests */

void hf__job_edit_begin(hf__job_acquire *job)
{
    const hf__period *period = &job->period;
    bool    is_explicit = job->handle->named.label[0] != '\0' || job->handle->forgotten_ms == period->start_ms;
    bool    is_cron = hf__every_is_cron(period->every);
    int64_t due_ms = is_cron ? period->scheduled_ms : period->start_ms;
    bool    is_late =
        (is_cron || hf__calendar_is_local(job->handle->calendar)) && job->called_ms - due_ms > HF_JOB_ON_TIME_MS;

    job->probe = (hf__job_probe){.step = is_late && !is_explicit ? HF__PROBE_RECORD : HF__PROBE_NONE};
}

static hf__held_grant *probe_period(hf_lock *lock, hf__period period)
{
    hf_period target;

    hf__job_describe_period(&target, lock->name, &period);
    return hf__job_probe_new(lock, target.name, true);
}

hf__held_grant *hf__job_edit_probe(const hf__job_acquire *job)
{
    const hf__job_probe *probe = &job->probe;
    hf_lock             *lock = job->lock;
    char                 name[HF_NAME_MAX + 1];

    if (probe->step == HF__PROBE_BEFORE)
        return probe_period(lock, hf__job_period_before(&job->period));
    if (probe->step == HF__PROBE_PERIOD)
        return probe_period(lock, probe->period);
    if (probe->step == HF__PROBE_ENTRY)
        hf__history_name(name, lock->name, false, probe->number);
    else if (probe->step == HF__PROBE_SEEN)
        hf__job_record_name(name, lock->name, HF_JOB_SEEN);
    else
        hf__job_record_name(name, lock->name, probe->of_success ? HF_JOB_DONE : HF_JOB_BEGUN);
    return hf__job_probe_new(lock, name, false);
}

static void choose_next_record(hf__job_probe *probe)
{
    probe->step = probe->of_success ? HF__PROBE_NONE : HF__PROBE_RECORD;
    probe->of_success = true;
    probe->is_first_sight = false;
}

/* Of the writer's clock and the store's, the earlier one counts, so that one wrong clock skips nothing. */
static int64_t run_start_ms(const hf_holder *writer, int64_t clock_ms)
{
    int64_t written_ms = clock_ms != 0 ? MIN(clock_ms, writer->since_ms) : writer->since_ms;

    return written_ms - MAX(hf__job_note_duration_ms(writer->note), 0);
}

static bool has_same_time(const hf__job_acquire *job)
{
    return hf__every_is_cron(job->period.every) && job->probe.period.scheduled_ms == job->period.scheduled_ms;
}

static void begin_history(hf__job_acquire *job)
{
    hf__job_probe *probe = &job->probe;
    bool           may_take_turns = hf__every_is_cron(probe->period.every) && hf__every_is_cron(job->period.every);

    probe->step = probe->runs > 1 && may_take_turns ? HF__PROBE_ENTRY : HF__PROBE_PERIOD;
    probe->number = probe->runs;
    probe->turns = (hf__job_turns){0};
}

static void take_entry(hf__job_acquire *job, const hf_holder *writer)
{
    hf__job_probe    *probe = &job->probe;
    hf__history_entry entry;
    bool              is_found = hf__history_parse(&entry, writer) && entry.number == probe->number;

    probe->number--;
    if (is_found && hf__job_turns_add(&probe->turns, &entry, &job->period, &probe->period))
        probe->step = HF__PROBE_NONE;
    else if (probe->number > MAX(probe->runs - ENTRIES, 0))
        probe->step = HF__PROBE_ENTRY;
    else if (probe->number > 0 && hf__job_turns_need_mark(&probe->turns, &job->period, &probe->period))
        probe->step = HF__PROBE_BEFORE;
    else
        probe->step = HF__PROBE_PERIOD;
}

static void take_sight(hf__job_acquire *job, const hf_holder *writer)
{
    hf__period seen;
    int64_t    clock_ms;
    bool is_known = hf__job_note_parse(&seen, &clock_ms, writer->note) && strcmp(seen.every, job->period.every) == 0;

    job->probe.is_first_sight = !is_known || seen.scheduled_ms != job->period.scheduled_ms;
    if (is_known && seen.end_ms == job->period.start_ms)
        job->probe.step = HF__PROBE_NONE;
    else
        begin_history(job);
}

/* A run that began after the call has a wrong clock, or ran during the caller's wait. */
static void compare_with_run(hf__job_acquire *job, int64_t run_ms)
{
    hf__job_probe *probe = &job->probe;
    bool           is_earlier = run_ms <= job->called_ms + HF_JOB_ON_TIME_MS;

    if (is_earlier && hf__job_run_covers(&probe->period, run_ms, &job->period))
        begin_history(job);
    else if (is_earlier && hf__job_was_moved_later(&probe->period, &job->period, &job->handle->calendar->zone))
        probe->step = HF__PROBE_SEEN;
    else
        choose_next_record(probe);
}

/* Two lengths are two schedules of the job, and neither is an edit of the other. */
static bool is_edit(const hf__period *ran, const hf__period *wanted)
{
    return strcmp(ran->every, wanted->every) != 0 &&
           (hf__every_is_cron(ran->every) || hf__every_is_cron(wanted->every));
}

/* The periods of one schedule may run in any order. A run that repeats a success was forced, and may be retried. */
static void take_record(hf__job_acquire *job, const hf_holder *writer)
{
    hf__job_probe *probe = &job->probe;
    bool           was_repeated = has_same_time(job) && probe->writer.since_ms > writer->since_ms;
    int64_t        clock_ms;

    probe->writer = *writer;
    if (!hf__job_note_parse(&probe->period, &clock_ms, writer->note) || !is_edit(&probe->period, &job->period) ||
        was_repeated)
        probe->step = HF__PROBE_NONE;
    else if (has_same_time(job))
        probe->step = HF__PROBE_PERIOD;
    else
        compare_with_run(job, run_start_ms(writer, clock_ms));
}

/* A success outlives its mark, though without its result. A mark that is gone sooner was removed on purpose. */
static void restore_expired_mark(const hf__job_probe *probe, int64_t keep_ms, hf__mark *mark)
{
    int64_t now_ms = hf__wall_us() / HF_US_PER_MS;
    bool has_expired = now_ms >= hf__job_mark_expiry_ms(&probe->period) && now_ms - probe->writer.since_ms >= keep_ms;

    if (!mark->done && probe->of_success && has_expired)
        hf__mark_restore(mark, &probe->writer);
}

static int take_period(hf__job_acquire *job, hf__mark *mark)
{
    hf__held_grant *sight;

    restore_expired_mark(&job->probe, job->lock->terms.keep_ms, mark);
    if (!mark->done) {
        choose_next_record(&job->probe);
        return HF_OK;
    }
    job->handle->period = job->probe.period;
    if (job->probe.is_first_sight && (sight = hf__job_record_of_sight(job->lock, &job->period)) != NULL)
        hf__pending_release_add_attempt(sight, hf__now_us());
    return HF_DONE;
}

static int take_record_of_run_or_success(hf__job_acquire *job, hf__mark *mark, hf_error *err)
{
    hf__job_probe *probe = &job->probe;

    if (!probe->of_success) {
        probe->runs = mark->tries;
        if (hf__job_zone_check(job, &mark->holder, err) != HF_OK)
            return HF_EINVALID;
    }
    take_record(job, &mark->holder);
    if (probe->step != HF__PROBE_PERIOD || !has_same_time(job))
        return HF_OK;
    mark->done = false; /* the caller holds this very period, so it needs no probe */
    return take_period(job, mark);
}

int hf__job_edit_take(hf__job_acquire *job, hf__mark *mark, hf_error *err)
{
    switch (job->probe.step) {
    case HF__PROBE_ZONE:
        return hf__job_zone_check(job, &mark->holder, err);
    case HF__PROBE_RECORD:
        return take_record_of_run_or_success(job, mark, err);
    case HF__PROBE_SEEN:
        take_sight(job, &mark->holder);
        return HF_OK;
    case HF__PROBE_ENTRY:
        take_entry(job, &mark->holder);
        return HF_OK;
    case HF__PROBE_BEFORE:
        job->probe.step = mark->done ? HF__PROBE_NONE : HF__PROBE_PERIOD;
        return HF_OK;
    default:
        return take_period(job, mark);
    }
}
