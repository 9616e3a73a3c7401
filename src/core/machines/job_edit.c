/* SPDX-License-Identifier: MIT */
/* See job_edit.h. */
#include "core/machines/job_edit.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "core/client/lock.h"
#include "core/grants/held_grant.h"
#include "core/values/job.h"

#define LEASE_MS 2000 /* needs to outlast only the attempt */
#define ENTRIES 6     /* so many are read, since a call that may not wait has one server timeout for all requests */

void hf__job_edit_begin(hf__job_acquire *job)
{
    const hf_lock    *lock = job->lock;
    const hf__period *period = &job->period;
    bool              is_explicit = lock->named.label[0] != '\0' || lock->forgotten_ms == period->start_ms;
    bool is_late = hf__every_is_cron(period->every) && job->called_ms - period->scheduled_ms > HF_JOB_ON_TIME_MS;

    job->probe = (hf__job_probe){.step = is_late && !is_explicit ? HF__PROBE_RECORD : HF__PROBE_NONE};
}

hf__held_grant *hf__job_edit_probe(const hf__job_acquire *job)
{
    hf_lock        *lock = job->lock;
    hf_once_terms   terms = {.keep_ms = lock->terms.keep_ms, .digest = {1}};
    hf_period       target;
    hf__held_grant *held;

    if (job->probe.step == HF__PROBE_RECORD) {
        hf__job_record_name(target.name, lock->name, job->probe.of_success ? HF_JOB_DONE : HF_JOB_BEGUN);
    } else if (job->probe.step == HF__PROBE_ENTRY) {
        hf__history_name(target.name, lock->name, false, job->probe.number);
    } else {
        bool       is_own = job->probe.step == HF__PROBE_BEFORE;
        hf__period period = is_own ? hf__job_period_before(&job->period) : job->probe.period;
        hf__job_describe_period(&target, lock->name, &period);
        memcpy(terms.digest, lock->terms.digest, sizeof terms.digest);
    }
    if ((held = hf__held_grant_new_derived(lock, target.name, &terms, lock->note)) == NULL)
        return NULL;
    held->claim.fair = false;
    held->claim.lease_ms = MIN(held->claim.lease_ms, LEASE_MS);
    return held;
}

static void choose_next_record(hf__job_probe *probe)
{
    probe->step = probe->of_success ? HF__PROBE_NONE : HF__PROBE_RECORD;
    probe->of_success = true;
}

/* Of the writer's clock and the store's, the earlier one counts, so that one wrong clock skips nothing. */
static int64_t run_start_ms(const hf_holder *writer, int64_t clock_ms)
{
    int64_t written_ms = clock_ms != 0 ? MIN(clock_ms, writer->since_ms) : writer->since_ms;

    return written_ms - MAX(hf__job_note_duration_ms(writer->note), 0);
}

static bool has_same_time(const hf__job_acquire *job)
{
    return job->probe.period.scheduled_ms == job->period.scheduled_ms;
}

static void begin_history(hf__job_probe *probe)
{
    probe->step = probe->runs > 1 && hf__every_is_cron(probe->period.every) ? HF__PROBE_ENTRY : HF__PROBE_PERIOD;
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

/* The periods of one schedule may run in any order. A run that repeats a success was forced, and may be retried. */
static void take_record(hf__job_acquire *job, const hf_holder *writer)
{
    hf__job_probe *probe = &job->probe;
    bool           was_repeated = has_same_time(job) && probe->writer.since_ms > writer->since_ms;
    int64_t        clock_ms;

    probe->writer = *writer;
    if (!hf__job_note_parse(&probe->period, &clock_ms, writer->note) ||
        strcmp(probe->period.every, job->period.every) == 0 || was_repeated)
        probe->step = HF__PROBE_NONE;
    else if (has_same_time(job))
        probe->step = HF__PROBE_PERIOD;
    else if (hf__job_run_covers(&probe->period, run_start_ms(writer, clock_ms), &job->period, job->called_ms))
        begin_history(probe);
    else
        choose_next_record(probe);
}

/* A success outlives its mark, though without its result. A mark that is gone sooner was removed on purpose. */
static void restore_expired_mark(const hf__job_probe *probe, int64_t keep_ms, hf__mark *mark)
{
    int64_t now_ms = hf__wall_us() / HF_US_PER_MS;
    bool has_expired = now_ms >= hf__job_mark_expiry_ms(&probe->period) && now_ms - probe->writer.since_ms >= keep_ms;

    if (mark->done || !probe->of_success || !has_expired)
        return;
    free(mark->result);
    *mark = (hf__mark){.status = HF_DONE, .done = true, .holder = probe->writer, .result = hf__result_new(NULL, 0)};
    mark->holder.note[0] = '\0';
}

bool hf__job_edit_finds_done(hf__job_acquire *job, hf__mark *mark)
{
    if (job->probe.step == HF__PROBE_ENTRY) {
        take_entry(job, &mark->holder);
        return false;
    }
    if (job->probe.step == HF__PROBE_BEFORE) {
        job->probe.step = mark->done ? HF__PROBE_NONE : HF__PROBE_PERIOD;
        return false;
    }
    if (job->probe.step == HF__PROBE_RECORD) {
        if (!job->probe.of_success)
            job->probe.runs = mark->tries;
        take_record(job, &mark->holder);
        if (job->probe.step != HF__PROBE_PERIOD || !has_same_time(job))
            return false;
        mark->done = false; /* the caller holds this very period, so it needs no probe */
    }
    restore_expired_mark(&job->probe, job->lock->terms.keep_ms, mark);
    if (mark->done)
        job->lock->period = job->probe.period;
    else
        choose_next_record(&job->probe);
    return mark->done;
}
