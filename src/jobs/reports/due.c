/* SPDX-License-Identifier: MIT */
/*
 * Three things can tell whether a period is done: its mark, the record of the last success, and the history. The mark
 * expires soon after the period, and the record is replaced by the next success. The history costs the most requests,
 * so it is read last.
 */
#include "jobs/reports/due.h"

#include <stddef.h>
#include <string.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "jobs/calendar/cron_period.h"
#include "jobs/reports/hosts.h"
#include "jobs/timeline/timeline.h"
#include "jobs/timetables/pairing.h"
#include "jobs/timetables/timetable.h"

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

static int state_of_run(const hf_run *run)
{
    if (run->state == HF_RUN_SUCCEEDED)
        return run->exit_code == LOST_OUTPUT_CODE ? HF_DUE_LOST_OUTPUT : HF_DUE_DONE;
    return run->state == HF_RUN_RUNNING ? HF_DUE_RUNNING : HF_DUE_FAILED;
}

/* The success of a client up to 0.3 has only the record. */
static int read_history(hf__timeline *line, hf_due *due)
{
    const hf_run *run = hf__timeline_last_run(line, due->period);

    if (run != NULL)
        due->run = *run;
    if (due->run.state == HF_RUN_SUCCEEDED)
        return state_of_run(&due->run);
    if (is_last_success(line, due->scheduled_ms) && line->records->done.mark.holder.since_ms > due->run.start_ms)
        return HF_DUE_DONE;
    return run != NULL ? state_of_run(run) : state_without_run(line);
}

/* For a period that shows no success. Its mark may have expired, and the run that decides may have left the history. */
static bool is_forgotten(const hf__timeline *line, const hf__period *period, const hf_run *last)
{
    hf__period named = hf__timeline_named(line, period);
    int64_t    since_ms = last->state != 0 ? last->start_ms : period->start_ms - hf__job_tolerance_ms(period) - 1;

    return hf__wall_us() / HF_US_PER_MS >= hf__job_mark_expiry_ms(&named) && since_ms < line->history.whole_since_ms;
}

/* Fills the state, the period and the run. Returns false if the store may have forgotten the period's success. */
static bool judge_period(hf__timeline *line, int64_t scheduled_ms, hf_due *due)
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

/* A run belongs to the time of the timetable that is its label, or else to the one after which it began. */
static const hf_run *find_own_run(hf__timeline *line, int64_t scheduled_ms)
{
    int64_t next_ms = hf__timetables_after(line->timetable, scheduled_ms);

    hf__timeline_read_history(line);
    for (int i = 0; i < line->history.count; i++) {
        const hf__history_entry *entry = &line->history.entries[i];
        int64_t                  label_ms = hf__every_is_cron(entry->every) ? hf__cron_label_ms(entry->run.period) : 0;
        int64_t                  start_ms = entry->run.start_ms + hf__job_tolerance_ms(line->known);
        bool                     follows = !entry->other && scheduled_ms <= start_ms && start_ms < next_ms;
        if (label_ms == scheduled_ms || (follows && !hf__timetables_have(line->timetable, label_ms)))
            return &entry->run;
    }
    return NULL;
}

/* For a time that the schedule of the job's last run lacks. Returns false if it has neither a mark nor a run. */
static bool judge_own_run(hf__timeline *line, int64_t scheduled_ms, hf_due *due)
{
    hf__period    period = hf__cron_period(&line->timetable->cron, &line->timetable->zone, 0, scheduled_ms);
    const hf_run *run;

    *due = (hf_due){.scheduled_ms = scheduled_ms, .state = read_period(line, &period)};
    memcpy(due->period, period.label, sizeof due->period);
    if (due->state == 0 && (run = find_own_run(line, scheduled_ms)) != NULL) {
        due->run = *run;
        due->state = state_of_run(run);
        memcpy(due->period, run->period, sizeof due->period);
    }
    return due->state != 0;
}

/* Only a caller that names a period can run it before it begins. */
static bool was_run_in_advance(const hf__timeline *line, const hf_run *run)
{
    return !hf__every_is_cron(line->known->every) &&
           strcmp(hf__timeline_period_of_call(line, run->start_ms).label, run->period) < 0;
}

/* Whether the period's run was that of an earlier time. If an edit has moved the time by a little, it was not. */
static bool was_done_too_early(hf__timeline *line, const hf_due *due)
{
    const hf_run *run = hf__timeline_last_run(line, due->period);
    int64_t       gap_ms = due->scheduled_ms - hf__timetables_before(line->timetable, due->scheduled_ms);
    int64_t       slack_ms = line->timetable->strict ? MIN(gap_ms / 2, HF_JOB_ON_TIME_MS) : gap_ms / 2;

    return run != NULL && run->start_ms < due->scheduled_ms - slack_ms && !was_run_in_advance(line, run);
}

/* Whether a time of this line has had a period of its own under another expression. If all such runs came before the
 * first one of the present expression, that was an edit. */
static bool has_own_expression(hf__timeline *line, int64_t scheduled_ms)
{
    bool has_run = false;

    hf__timeline_read_history(line);
    for (int i = 0; i < line->history.count; i++) {
        const hf__history_entry *entry = &line->history.entries[i];
        int64_t                  label_ms = hf__every_is_cron(entry->every) ? hf__cron_label_ms(entry->run.period) : 0;
        if (label_ms == scheduled_ms || (has_run && strcmp(entry->every, line->known->every) == 0))
            return true;
        if (label_ms != 0 && hf_timetable_latest(line->timetable, label_ms) == label_ms)
            has_run |= hf__timeline_period(line, label_ms).scheduled_ms != label_ms;
    }
    return false;
}

static enum hf__time_fit fit_time(hf__timeline *line, int64_t scheduled_ms)
{
    enum hf__time_fit fit = hf__job_fit_time(line->known, line->timetable, scheduled_ms);

    if (fit != HF__TIME_UNCLEAR)
        return fit;
    return has_own_expression(line, scheduled_ms) ? HF__TIME_SHARES : HF__TIME_FITS;
}

/* Like judge_period(), but no success counts for two times, unless the second is a retry. */
static bool judge(hf__timeline *line, int64_t scheduled_ms, hf_due *due)
{
    enum hf__time_fit fit = fit_time(line, scheduled_ms);
    bool              has_run = fit != HF__TIME_FITS && line->lag == 0 && judge_own_run(line, scheduled_ms, due);
    bool              is_remembered;

    if (has_run && (due->state != HF_DUE_FAILED || fit == HF__TIME_SHARES))
        return true;
    is_remembered = judge_period(line, scheduled_ms, due);
    if (due->state == HF_DUE_DONE && fit != HF__TIME_FITS &&
        (fit == HF__TIME_SHARES || was_done_too_early(line, due))) {
        due->state = HF_DUE_MISSED;
        due->pairing = HF_PAIRING_SKIPPED;
        hf__timetable_format(line->timetable, scheduled_ms, due->unpaired, sizeof due->unpaired);
    }
    return is_remembered || fit == HF__TIME_SHARES;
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

static void check_hosts(const hf__timeline *line, hf_due *due)
{
    int64_t extra_ms = hf__job_find_extra_time(line, due->scheduled_ms);

    if (extra_ms == 0)
        return;
    due->pairing = HF_PAIRING_EXTRA;
    hf__timetable_format(line->timetable, extra_ms, due->unpaired, sizeof due->unpaired);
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
        check_hosts(&line, due);
        if (wants_pairing && due->pairing == HF_PAIRING_FINE)
            hf__job_pair(coming_schedule(&line), timetable, due);
    }
    due->late = (due->state != HF_DUE_DONE && !tolerated) || due->pairing == HF_PAIRING_EXTRA;
    hf__timetable_format(timetable, due->scheduled_ms, due->scheduled, sizeof due->scheduled);
    return hf__series_end(&s, err);
}
