/* SPDX-License-Identifier: MIT */
/*
 * Three things can tell whether a period is done: its mark, the record of the last success, and the history. The mark
 * expires soon after the period, and the record is replaced by the next success. The history costs the most requests,
 * so it is read last.
 */
#include "core/drivers/job_due.h"

#include <stddef.h>
#include <string.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "core/drivers/job_timeline.h"
#include "core/values/job_pairing.h"
#include "core/values/timetable.h"

#define LOST_OUTPUT_CODE 71 /* the exit code in the entry of a success whose output `holdfast once` has lost */

/* A success under an earlier length of period counts only until the new length has begun. */
static bool is_last_success(const hf__timeline *line, int64_t scheduled_ms)
{
    const hf__job_record *done = &line->records->done;
    int64_t               at_ms = scheduled_ms + hf__job_tolerance_ms(&done->period);

    if (done->found && hf__every_is_cron(done->period.every) && strcmp(done->period.every, line->known->every) == 0)
        return strcmp(done->period.label, hf__timeline_period_of_call(line, scheduled_ms).label) == 0;
    return done->found && done->times.start_ms <= at_ms && at_ms < done->times.end_ms &&
           (strcmp(done->period.every, line->known->every) == 0 || at_ms < line->known->start_ms);
}

/* Whether the last success has lost no output, and no run for any period has begun after it. */
static bool has_ended_well(const hf__job_records *records)
{
    const hf_holder *start = &records->begun.mark.holder, *end = &records->done.mark.holder;

    if (records->other.found && records->other.mark.holder.since_ms >= end->since_ms)
        return false;
    return hf__job_note_duration_ms(end->note) >= 0 && end->since_ms > start->since_ms && end->pid == start->pid;
}

/* Returns 0 unless the period is done or has a caller. A monitor's account may read only the records. */
static int read_period(const hf__timeline *line, const hf__period *period)
{
    hf_period described;
    hf_entry  caller;
    hf_mark   mark;
    bool      runs;

    hf__job_describe_period(&described, line->job, period);
    caller = hf__series_holder(line->series, described.name);
    runs = caller.held && hf__series_holder(line->series, line->job).holder.pid == caller.holder.pid;
    mark = hf__series_mark(line->series, described.name); /* last, because the caller may just have succeeded */
    hf__series_ignore_refusal(line->series);
    if (mark.done)
        return hf__has_lost_output(mark.holder.note) ? HF_DUE_LOST_OUTPUT : HF_DUE_DONE;
    if (caller.held)
        return runs ? HF_DUE_RUNNING : HF_DUE_BLOCKED;
    return 0;
}

static int state_without_run(const hf__timeline *line)
{
    bool held = hf__series_holder(line->series, line->job).held;

    hf__series_ignore_refusal(line->series);
    return held ? HF_DUE_BLOCKED : HF_DUE_MISSED;
}

/* The success of a client up to 0.3 has only the record. */
static int read_history(hf__timeline *line, hf_due *due)
{
    const hf_run *run = hf__timeline_last_run(line, due->period);

    if (run != NULL)
        due->run = *run;
    if (due->run.state == HF_RUN_SUCCEEDED)
        return due->run.exit_code == LOST_OUTPUT_CODE ? HF_DUE_LOST_OUTPUT : HF_DUE_DONE;
    if (is_last_success(line, due->scheduled_ms) && line->records->done.mark.holder.since_ms > due->run.start_ms)
        return HF_DUE_DONE;
    if (run == NULL)
        return state_without_run(line);
    return run->state == HF_RUN_RUNNING ? HF_DUE_RUNNING : HF_DUE_FAILED;
}

/* For a period that shows no success. Its mark may have expired, and the run that decides may have left the history. */
static bool is_forgotten(const hf__timeline *line, const hf__period *period, const hf_run *last)
{
    hf__period named = hf__timeline_named(line, period);
    int64_t    since_ms = last->state != 0 ? last->start_ms : period->start_ms - hf__job_tolerance_ms(period) - 1;

    return hf__wall_us() / HF_US_PER_MS >= hf__job_mark_expiry_ms(&named) && since_ms < line->history.whole_since_ms;
}

/* Fills the state, the period and the run. Returns false if the store may have forgotten the period's success. */
static bool judge(hf__timeline *line, int64_t scheduled_ms, hf_due *due)
{
    hf__period period = hf__timeline_period_of_call(line, scheduled_ms);

    *due = (hf_due){.scheduled_ms = scheduled_ms, .state = HF_DUE_DONE};
    memcpy(due->period, period.label, sizeof due->period);
    if (is_last_success(line, scheduled_ms) && has_ended_well(line->records))
        return true;
    if ((due->state = read_period(line, &period)) != 0)
        return true;
    due->state = read_history(line, due);
    return due->state == HF_DUE_DONE || due->state == HF_DUE_LOST_OUTPUT || !is_forgotten(line, &period, &due->run);
}

/* Returns an instant in the period for which the last success counts, or 0. */
static int64_t last_success_ms(hf__timeline *line)
{
    hf__period period;

    if (line->records->done.found)
        return line->records->done.times.start_ms;
    return line->lag > 0 && hf__timeline_latest(line, true, &period) != NULL ? period.start_ms : 0;
}

/* Each period still comes up for judgement, though earlier than within_ms would have it. A period after the last
 * success needs no history: it is not done. */
static void judge_oldest_remembered(hf__timeline *line, const hf_timetable *timetable, hf_due *due)
{
    int64_t    tolerance_ms = hf__job_tolerance_ms(line->known);
    hf__period success = hf__timeline_period_of_call(line, last_success_ms(line));
    hf__period oldest = hf__timeline_period_of_call(line, line->history.whole_since_ms);
    int64_t    scheduled_ms;

    if (strcmp(success.label, due->period) <= 0)
        return;
    scheduled_ms = hf__timetable_first(timetable, oldest.end_ms - tolerance_ms, success.start_ms - tolerance_ms);
    if (scheduled_ms != 0) {
        judge(line, scheduled_ms, due);
    } else {
        *due = (hf_due){.scheduled_ms = due->scheduled_ms, .state = HF_DUE_DONE};
        memcpy(due->period, success.label, sizeof due->period);
    }
}

/* Returns the nearest scheduled time in an earlier or a later period, or 0. */
static int64_t neighbour_ms(const hf__timeline *line, int64_t scheduled_ms, bool later)
{
    hf__period period = hf__timeline_period_of_call(line, scheduled_ms);
    int64_t    tolerance_ms = hf__job_tolerance_ms(line->known);

    if (later)
        return hf__timetable_first(line->timetable, period.end_ms - tolerance_ms, INT64_MAX);
    return hf_timetable_latest(line->timetable, period.start_ms - tolerance_ms - 1);
}

/* Whether one of the `misses` scheduled periods before this one is done. If the store has forgotten them, those after
 * it stand in. */
static bool is_tolerated(hf__timeline *line, int64_t scheduled_ms, int misses)
{
    int64_t at_ms = scheduled_ms;
    bool    later = false;
    hf_due  due;

    while (misses > 0 && line->series->status == HF_OK) {
        if ((at_ms = neighbour_ms(line, at_ms, later)) == 0)
            return true;
        bool is_remembered = judge(line, at_ms, &due);
        if (due.state == HF_DUE_DONE)
            return true;
        if (is_remembered || later) {
            misses--;
        } else {
            later = true;
            at_ms = scheduled_ms;
        }
    }
    return false;
}

static hf__period period_of_call(const hf__job_record *record, const hf_timetable *timetable, int64_t at_ms)
{
    hf__period period;

    hf__calendar_extend(&period, &record->period, &timetable->zone, at_ms + hf__job_tolerance_ms(&record->period));
    return period;
}

/* Whether an announcement after the last run asks for more at a scheduled time than the schedule of that run does.
 * A repeated announcement is written again, but keeps its period. */
static bool was_rescheduled(const hf__job_records *records, const hf_timetable *timetable, int64_t scheduled_ms)
{
    const hf__job_record *expected = &records->expected,
                         *last = records->begun.found ? &records->begun : &records->other;
    int64_t    announced_ms = expected->mark.holder.since_ms;
    hf__period before, after;

    if (!expected->found || !last->found || announced_ms <= last->mark.holder.since_ms ||
        scheduled_ms < MIN(announced_ms, expected->times.end_ms))
        return false;
    before = period_of_call(last, timetable, scheduled_ms);
    after = period_of_call(expected, timetable, scheduled_ms);
    return strcmp(after.every, before.every) != 0 || strcmp(after.label, before.label) > 0;
}

/* Returns a period of the options that the job's next run should have. */
static const hf__period *coming_schedule(const hf__timeline *line)
{
    const hf__job_record *expected = &line->records->expected, *begun = &line->records->begun;
    bool is_announced = expected->found && expected->mark.holder.since_ms > begun->mark.holder.since_ms;

    return is_announced ? &expected->period : line->known;
}

int hf__job_check(hf_client *client, const char *job, const hf_timetable *timetable, int64_t within_ms, int misses,
                  hf_due *due, hf_error *err)
{
    int64_t         scheduled_ms = hf_timetable_latest(timetable, hf__wall_us() / HF_US_PER_MS - within_ms);
    hf__series      s = {.client = client};
    bool            wants_pairing = due->size > offsetof(hf_due, pairing);
    hf__job_records records;
    hf__timeline    line;
    bool            tolerated = false;

    *due = (hf_due){.scheduled_ms = scheduled_ms, .state = scheduled_ms != 0 ? HF_DUE_UNKNOWN : HF_DUE_NOT_YET};
    if (scheduled_ms == 0)
        return HF_OK;
    if (hf__job_records_read(&s, job, &records)) {
        if (was_rescheduled(&records, timetable, scheduled_ms))
            records = (hf__job_records){.expected = records.expected};
        hf__timeline_init(&line, &s, job, &records, timetable, within_ms);
        if (!judge(&line, scheduled_ms, due))
            judge_oldest_remembered(&line, timetable, due);
        tolerated = due->state != HF_DUE_DONE && due->state != HF_DUE_LOST_OUTPUT &&
                    is_tolerated(&line, due->scheduled_ms, misses);
        if (wants_pairing)
            hf__job_pair(coming_schedule(&line), timetable, due);
    }
    due->late = due->state != HF_DUE_DONE && !tolerated;
    hf__timetable_format(timetable, due->scheduled_ms, due->scheduled, sizeof due->scheduled);
    return hf__series_end(&s, err);
}
