/* SPDX-License-Identifier: MIT */
/* See trailing.h. The rules are those of state.c, for the periods in which the calls were due. */
#include "jobs/reports/trailing.h"

#include <string.h>

#include "base/time/clock.h"

static void describe_success(hf__timeline *line, hf_job *job)
{
    hf__period    called, named;
    const hf_run *run = hf__timeline_latest(line, true, &called);

    if (run == NULL)
        return;
    named = hf__timeline_named(line, &called);
    hf__job_describe_period(&job->done, job->name, &named);
    job->success = (hf_holder){.pid = run->pid, .since_ms = run->start_ms + (run->took_ms > 0 ? run->took_ms : 0)};
    memcpy(job->success.host, run->host, sizeof run->host);
    job->took_ms = run->took_ms;
    job->due_ms = called.next_end_ms;
}

/* For a last run that has ended, and was due in the current period. */
static bool has_given_up(hf__series *s, const hf_job *job)
{
    hf_mark mark = hf__series_mark(s, job->begun.name);

    hf__series_ignore_refusal(s);
    return mark.done ? hf__has_lost_output(mark.holder.note) : hf__mark_has_no_try_left(&mark);
}

static void describe_last_run(hf__timeline *line, hf_job *job)
{
    hf__period    called, named;
    const hf_run *run = hf__timeline_latest(line, false, &called);
    int64_t       now_ms = hf__wall_us() / HF_US_PER_MS;

    if (run == NULL)
        return;
    named = hf__timeline_named(line, &called);
    hf__job_describe_period(&job->begun, job->name, &named);
    job->state = run->state == HF_RUN_SUCCEEDED ? HF_JOB_SUCCEEDED : HF_JOB_FAILED;
    if (run->state == HF_RUN_RUNNING) {
        job->state = HF_JOB_RUNNING;
        job->due_ms = job->due_ms == called.end_ms ? called.next_end_ms : job->due_ms;
    } else if (now_ms > called.end_ms) {
        job->state = now_ms > job->due_ms ? HF_JOB_MISSED : job->state;
    } else if (has_given_up(line->series, job)) {
        job->state = HF_JOB_GAVE_UP;
    }
}

bool hf__job_describe_trailing(hf__series *s, hf_job *job, const hf__job_records *records)
{
    hf__timeline       line;
    const hf__history *history = &line.history;

    hf__timeline_init(&line, s, job->name, records, NULL, 0);
    if (line.lag == 0 || (line.lag > 1 && !records->expected.found))
        return false;
    hf__job_describe_schedule(job, line.known);
    job->state = HF_JOB_EXPECTED;
    job->took_ms = -1;
    job->due_ms = hf__timeline_period_of_call(&line, history->entries[history->count - 1].run.start_ms).end_ms;
    describe_success(&line, job);
    describe_last_run(&line, job);
    return true;
}
