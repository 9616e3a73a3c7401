/* SPDX-License-Identifier: MIT */
/* Walks back from the current period. A gap is crossed in one step, because it may have millions of periods. */
#include "jobs/reports/gaps.h"

#include <string.h>

#include "base/time/clock.h"
#include "jobs/timeline/timeline.h"
#include "jobs/timetables/timetable.h"

static bool is_regular(const hf__timeline *line, const hf__history_entry *entry)
{
    hf__period called = hf__timeline_period_of_call(line, entry->run.start_ms);

    return !entry->other || (line->lag > 0 && strcmp(called.label, entry->run.period) == 0);
}

/* Returns the label after which the listed runs are all that there were, or NULL if there is none. A period that was
 * made up says nothing about the time between it and the job's first run. */
static const char *oldest_label(const hf__timeline *line)
{
    const hf__history    *history = &line->history;
    const hf__job_record *expected = &line->records->expected;
    const char           *oldest = NULL;

    if (expected->found && strcmp(expected->period.every, line->known->every) == 0 && history->whole_since_ms == 0 &&
        history->count <= HF_RUNS_MAX)
        oldest = expected->period.label;
    for (int i = 0; i < history->count && i < HF_RUNS_MAX; i++) {
        const char *label = line->counts_for[i];
        if (strcmp(history->entries[i].every, line->known->every) == 0 && is_regular(line, &history->entries[i]) &&
            history->entries[i].run.start_ms >= history->whole_since_ms &&
            (oldest == NULL || strcmp(label, oldest) < 0))
            oldest = label;
    }
    return oldest;
}

/* Returns the latest label up to `last` that has a run, or else `oldest`. */
static const char *latest_run_until(const hf__timeline *line, const char *last, const char *oldest)
{
    const char *latest = oldest;

    for (int i = 0; i < line->history.count; i++)
        if (strcmp(line->counts_for[i], last) <= 0 && strcmp(line->counts_for[i], latest) > 0)
            latest = line->counts_for[i];
    return latest;
}

/* These two pass over periods without a scheduled time. */
static hf__period last_before(const hf__timeline *line, const hf_timetable *timetable, int64_t end_ms)
{
    if (timetable == NULL)
        return hf__timeline_period(line, end_ms - 1);
    return hf__timeline_period_of_call(line,
                                       hf_timetable_latest(timetable, end_ms - hf__job_tolerance_ms(line->known) - 1));
}

static hf__period first_from(const hf__timeline *line, const hf_timetable *timetable, int64_t start_ms, int64_t end_ms)
{
    if (timetable == NULL)
        return hf__timeline_period(line, start_ms);
    return hf__timeline_period_of_call(
        line, hf__timetable_first(timetable, start_ms - hf__job_tolerance_ms(line->known), end_ms));
}

static bool report(const hf__timeline *line, const hf__period *first, const hf__period *last, hf_gap_fn *each,
                   void *arg)
{
    hf_gap gap = {.start_ms = hf__timeline_named(line, first).start_ms,
                  .end_ms = hf__timeline_named(line, last).end_ms};

    memcpy(gap.first, first->label, sizeof gap.first);
    memcpy(gap.last, last->label, sizeof gap.last);
    return each(&gap, arg);
}

static void walk(const hf__timeline *line, const hf_timetable *timetable, hf_gap_fn *each, void *arg)
{
    const char *oldest = oldest_label(line);
    hf__period  period = hf__timeline_period(line, hf__wall_us() / HF_US_PER_MS);

    while (oldest != NULL) {
        hf__period last = last_before(line, timetable, period.start_ms);
        if (strcmp(last.label, oldest) <= 0 || line->series->status != HF_OK)
            return;
        period = hf__timeline_find(line, latest_run_until(line, last.label, oldest), &last);
        if (period.start_ms == last.start_ms)
            continue;
        period = first_from(line, timetable, period.end_ms, last.end_ms);
        if (line->series->status != HF_OK || !report(line, &period, &last, each, arg))
            return;
    }
}

int hf__job_gaps(hf_client *client, const char *job, const hf_timetable *timetable, hf_gap_fn *each, void *arg,
                 hf_error *err)
{
    hf__series      s = {.client = client};
    hf__job_records records;
    hf__timeline    line;

    if (hf__job_records_read(&s, job, &records)) {
        hf__timeline_init(&line, &s, job, &records, timetable, INT64_MAX);
        hf__timeline_read_history(&line);
        walk(&line, timetable, each, arg);
    }
    return hf__series_end(&s, err);
}
