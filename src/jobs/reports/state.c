/* SPDX-License-Identifier: MIT */
/* See state.h. */
#include "jobs/reports/state.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "jobs/values/job.h"

#define START_MAX_MS INT64_C(3600000) /* a scheduler may start a job this late, but within half of its period */

static bool has_same_length(const hf__job_record *a, const hf__job_record *b)
{
    return strcmp(a->period.every, b->period.every) == 0;
}

static bool covers(const hf__job_record *done, const hf__job_record *begun)
{
    return done->found && has_same_length(done, begun) && done->times.end_ms >= begun->times.end_ms;
}

static bool is_of_same_process(const hf__job_record *done, const hf__job_record *begun)
{
    const hf_holder *end = &done->mark.holder, *start = &begun->mark.holder;

    return covers(done, begun) && end->pid == start->pid && strcmp(end->host, start->host) == 0;
}

static bool is_of_same_run(const hf__job_record *done, const hf__job_record *begun)
{
    return is_of_same_process(done, begun) && done->mark.holder.since_ms > begun->mark.holder.since_ms;
}

/* An earlier client leaves the bound of its tries out of the mark. The newest entry of the history stands in. */
static size_t read_bound(hf__series *s, const hf_job *job, int64_t runs)
{
    hf__history_entry entry;

    for (int64_t number = runs; number > 0 && runs - number < HF_HISTORY_RING; number--)
        if (hf__series_entry(s, job->name, false, number, &entry) && entry.number == number)
            return entry.tries > 0 ? (size_t)entry.tries : 0;
    hf__series_ignore_refusal(s);
    return 0;
}

/* A try that begins between two of the reads must not look given up, so the holder is then read again. */
static int read_last_run(hf__series *s, const hf_job *job, int64_t runs, hf_mark *mark)
{
    bool   held = hf__series_holder(s, job->begun.name).held;
    size_t bound;

    *mark = hf__series_mark(s, job->begun.name);
    if (!held && !mark->done && mark->tries > 0 && mark->result_len == 0)
        mark->result_len = read_bound(s, job, runs);
    if (!held && hf__mark_has_no_try_left(mark)) {
        bound = mark->result_len;
        held = hf__series_holder(s, job->begun.name).held;
        *mark = hf__series_mark(s, job->begun.name);
        mark->result_len = mark->result_len > 0 ? mark->result_len : bound;
    }
    if (mark->done)
        return hf__has_lost_output(mark->holder.note) ? HF_JOB_GAVE_UP : HF_JOB_SUCCEEDED;
    if (held)
        return HF_JOB_RUNNING;
    return hf__mark_has_no_try_left(mark) ? HF_JOB_GAVE_UP : HF_JOB_FAILED;
}

/* The period's own mark stands in for a record that its writer did not get to. A monitor's account may read only the
 * records. */
static int state_of_last_run(hf__series *s, const hf_job *job, const hf__job_record *begun, hf__job_record *done)
{
    hf_mark mark;
    int     state;

    if (is_of_same_run(done, begun) && hf__job_note_duration_ms(done->mark.holder.note) >= 0)
        return HF_JOB_SUCCEEDED;
    state = read_last_run(s, job, begun->mark.tries, &mark);
    if (covers(done, begun)) {
        hf__series_ignore_refusal(s);
    } else if (mark.done) {
        mark.holder.note[0] = '\0';
        *done = (hf__job_record){true, begun->period, mark, 0, begun->times};
    }
    return state == HF_JOB_FAILED && is_of_same_run(done, begun) ? HF_JOB_SUCCEEDED : state;
}

bool hf__job_awaits_change(const hf__job_record *expected, const hf__job_record *begun)
{
    return expected->found && begun->found && !has_same_length(expected, begun) &&
           expected->mark.holder.since_ms > begun->mark.holder.since_ms;
}

/* A success under an earlier schedule counts for the period of the new one in which it happened. */
static int64_t due_after_change(const hf_job *job, const hf__job_record *record)
{
    const hf__job_times *begun = &record->times;
    hf__period           before = {.start_ms = begun->start_ms - (begun->end_ms - begun->start_ms)};

    if (hf__every_is_cron(record->period.every))
        hf__calendar_extend(&before, &record->period, NULL, begun->start_ms - 1);
    return job->success.since_ms >= before.start_ms || job->state == HF_JOB_RUNNING ? begun->end_ms : begun->start_ms;
}

/* Once the first run has left the history, the job counts as older. */
static bool is_in_first_period(hf__series *s, const hf_job *job, const hf__job_record *begun)
{
    hf__history_entry first;
    bool              found;

    if (begun->mark.tries <= 1)
        return true;
    found = hf__series_entry(s, job->name, false, 1, &first);
    hf__series_ignore_refusal(s);
    return found && first.number == 1 && strcmp(first.run.period, begun->period.label) == 0;
}

static int64_t due_ms(hf__series *s, const hf_job *job, const hf__job_records *records)
{
    const hf__job_record *begun = &records->begun, *done = &records->done, *expected = &records->expected;
    int64_t               ms;

    if (done->found)
        ms = has_same_length(done, begun) ? done->times.next_end_ms : due_after_change(job, begun);
    else /* otherwise a job that fails in every period would never be due */
        ms = is_in_first_period(s, job, begun) ? begun->times.end_ms : begun->times.start_ms;
    if (!done->found && expected->found && expected->times.next_end_ms < ms)
        ms = expected->times.next_end_ms;
    return ms;
}

static bool was_done_by(hf__series *s, const hf_job *job, const hf__period *period, int64_t by_ms)
{
    hf_period described;
    hf_mark   mark;

    hf__job_describe_period(&described, job->name, period);
    mark = hf__series_mark(s, described.name);
    return mark.done && mark.holder.since_ms < by_ms && !hf__has_lost_output(mark.holder.note);
}

/* A success has only its mark if it was done in advance, or if that of an older period has replaced its record. Just
 * the period at at_ms and the one before it can help the job. A period that is made up afterwards was missed all the
 * same. */
static void count_unrecorded_successes(hf__series *s, hf_job *job, const hf__job_record *schedule, int64_t at_ms)
{
    const hf__period *known = &schedule->period;
    hf__job_record    other;
    hf__period        period;

    hf__series_record(s, job->name, HF_HISTORY_OTHER, &other);
    hf__series_ignore_refusal(s);
    for (int i = 0; i < 2 && hf__calendar_extend(&period, known, NULL, at_ms); i++) {
        if (period.next_end_ms > job->due_ms && strcmp(period.label, job->done.label) != 0 &&
            was_done_by(s, job, &period, other.found ? period.end_ms : INT64_MAX))
            job->due_ms = period.next_end_ms;
        at_ms = period.start_ms - 1;
    }
}

static void postpone(hf__series *s, hf_job *job, const hf__job_record *schedule, int64_t now_ms)
{
    const hf__job_times *begun = &schedule->times;
    bool                 runs = job->state == HF_JOB_RUNNING;

    if (now_ms > job->due_ms && s->status == HF_OK) {
        count_unrecorded_successes(s, job, schedule, runs ? (begun->start_ms + begun->end_ms) / 2 : now_ms);
        hf__series_ignore_refusal(s);
    }
    if (runs && job->due_ms > begun->start_ms && job->due_ms <= begun->end_ms)
        job->due_ms = begun->next_end_ms; /* a run may outlast its period */
}

static void note_skew(hf_job *job, const hf__job_record *written)
{
    if (written->times.skew_ms == 0)
        return;
    job->skew_ms = written->times.skew_ms;
    snprintf(job->skewed_host, sizeof job->skewed_host, "%s", written->mark.holder.host);
}

static void describe_success(hf_job *job, const hf__job_record *begun, const hf__job_record *done)
{
    note_skew(job, done);
    hf__job_describe_period(&job->done, job->name, &done->period);
    job->success = done->mark.holder;
    job->success.note[0] = '\0';
    job->took_ms = hf__job_note_duration_ms(done->mark.holder.note);
    if (job->took_ms < 0 && is_of_same_run(done, begun))
        job->took_ms = done->mark.holder.since_ms - begun->mark.holder.since_ms;
}

/* A cron expression tells when the next run should have begun. That period may have been done in advance. */
static bool has_missed_its_time(hf__series *s, const hf_job *job, const hf__job_record *begun, int64_t now_ms)
{
    const hf__job_times *times = &begun->times;
    hf__period           current;
    bool                 is_done;

    if (!hf__every_is_cron(begun->period.every) ||
        now_ms <= times->end_ms + MIN((times->next_end_ms - times->end_ms) / 2, START_MAX_MS) ||
        !hf__calendar_extend(&current, &begun->period, NULL, now_ms))
        return false;
    is_done = was_done_by(s, job, &current, INT64_MAX);
    hf__series_ignore_refusal(s);
    return !is_done && job->due_ms <= current.end_ms;
}

/* The next period has new tries, and the mark of a success may have expired. */
static int state_after_period(const hf_job *job, const hf__job_records *records, int64_t now_ms)
{
    if (now_ms > job->due_ms)
        return HF_JOB_MISSED;
    if (!records->begun.found)
        return HF_JOB_EXPECTED;
    return job->state == HF_JOB_SUCCEEDED || is_of_same_process(&records->done, &records->begun) ? HF_JOB_SUCCEEDED
                                                                                                 : HF_JOB_FAILED;
}

void hf__job_describe(hf__series *s, hf_job *job, hf__job_records *records)
{
    const hf__job_record *last = records->begun.found ? &records->begun : &records->expected;
    const hf__job_record *schedule =
        hf__job_awaits_change(&records->expected, &records->begun) ? &records->expected : last;
    int64_t now_ms = hf__wall_us() / HF_US_PER_MS;

    hf__job_describe_schedule(job, &schedule->period);
    note_skew(job, last);
    job->took_ms = -1;
    job->state = HF_JOB_EXPECTED;
    job->due_ms = schedule->times.next_end_ms;
    if (records->begun.found) {
        hf__job_describe_period(&job->begun, job->name, &last->period);
        job->state = state_of_last_run(s, job, last, &records->done);
        if (records->done.found)
            describe_success(job, last, &records->done);
        if (schedule == last)
            job->due_ms = due_ms(s, job, records);
    }
    postpone(s, job, schedule, now_ms);
    if (job->state == HF_JOB_RUNNING || now_ms <= schedule->times.end_ms)
        return;
    job->state = state_after_period(job, records, now_ms);
    if (job->state != HF_JOB_MISSED && has_missed_its_time(s, job, schedule, now_ms))
        job->state = HF_JOB_MISSED;
}
