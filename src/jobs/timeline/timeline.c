/* SPDX-License-Identifier: MIT */
/* See timeline.h. The labels of a calendar sort by time. */
#include "jobs/timeline/timeline.h"

#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "jobs/timetables/timetable.h"

#define LAG_MAX 100

bool hf__job_records_read(hf__series *s, const char *job, hf__job_records *records)
{
    *records = (hf__job_records){0};
    if (hf__series_record(s, job, HF_JOB_BEGUN, &records->begun))
        hf__series_record(s, job, HF_JOB_DONE, &records->done);
    if (s->status != HF_OK)
        return false;
    hf__series_record(s, job, HF_JOB_AWAITED, &records->expected);
    hf__series_record(s, job, HF_HISTORY_OTHER, &records->other);
    hf__series_ignore_refusal(s);
    return records->begun.found || records->expected.found || records->other.found;
}

/* Returns the number of periods from the one that a run has named to the one in which it began, or else 0. */
static int lag_of(const hf__timeline *line, const hf__history_entry *entry)
{
    hf__period period = hf__timeline_period_of_call(line, entry->run.start_ms);
    int        lag = 0;

    for (; lag < LAG_MAX && strcmp(period.label, entry->run.period) > 0; lag++)
        period = hf__timeline_period(line, period.start_ms - 1);
    return strcmp(entry->every, period.every) == 0 && strcmp(entry->run.period, period.label) == 0 ? lag : 0;
}

/* A time before the timetable's since_ms counts too. */
static bool was_scheduled(const hf__timeline *line, const hf_run *run, int64_t within_ms)
{
    const hf_timetable *timetable = line->timetable;
    int64_t             at_ms = run->start_ms + hf__job_tolerance_ms(line->known);

    return timetable == NULL || run->start_ms - hf__cron_latest(&timetable->cron, &timetable->zone, at_ms) <= within_ms;
}

/* Only the smallest lag can be the job's own, because a period is made up after its call. */
static int find_lag(const hf__timeline *line, int64_t within_ms)
{
    const hf__history *history = &line->history;
    const char        *label = "";
    int                least = LAG_MAX + 1;
    bool               repeated = false;

    for (const hf__history_entry *entry = history->entries; entry < history->entries + history->count; entry++) {
        int lag = was_scheduled(line, &entry->run, within_ms) ? lag_of(line, entry) : 0;
        if (lag == 0 || lag > least)
            continue;
        repeated = lag == least && (repeated || strcmp(label, entry->run.period) != 0);
        least = lag;
        label = entry->run.period;
    }
    return repeated ? least : 0;
}

void hf__timeline_init(hf__timeline *line, hf__series *s, const char *job, const hf__job_records *records,
                       const hf_timetable *timetable, int64_t within_ms)
{
    const hf__job_record *last = records->other.found ? &records->other : &records->expected;

    *line = (hf__timeline){.series = s, .job = job, .records = records, .timetable = timetable};
    line->known = records->begun.found ? &records->begun.period : &last->period;
    if (line->known == &records->other.period) {
        hf__timeline_read_history(line);
        line->lag = find_lag(line, within_ms);
    }
}

static hf__period period_at(const hf__timeline *line, int64_t at_ms)
{
    hf__series     *s = line->series;
    const hf__zone *zone = line->timetable != NULL ? &line->timetable->zone : NULL;
    hf__period      period;
    char            name[100];

    if (!hf__calendar_extend(&period, line->known, zone, at_ms) && s->status == HF_OK)
        s->status = hf__fail(&s->err, HF_EINVALID, "the record of the job \"%s\" is damaged; forget the job",
                             hf__name_show(line->job, strlen(line->job), name, sizeof name));
    return period;
}

hf__period hf__timeline_named(const hf__timeline *line, const hf__period *period)
{
    hf__period named = *period;

    for (int i = 0; i < line->lag && named.start_ms > 0; i++)
        named = period_at(line, named.start_ms - 1);
    return named;
}

hf__period hf__timeline_period(const hf__timeline *line, int64_t at_ms)
{
    hf__period period = period_at(line, at_ms), named = hf__timeline_named(line, &period);

    memcpy(period.label, named.label, sizeof period.label);
    return period;
}

hf__period hf__timeline_period_of_call(const hf__timeline *line, int64_t at_ms)
{
    return hf__timeline_period(line, at_ms + hf__job_tolerance_ms(line->known));
}

hf__period hf__timeline_find(const hf__timeline *line, const char *label, const hf__period *latest)
{
    hf__period found = *latest;
    int64_t    low_ms = 0;

    while (low_ms < found.start_ms && strcmp(found.label, label) != 0 && line->series->status == HF_OK) {
        hf__period middle = hf__timeline_period(line, low_ms + (found.start_ms - low_ms) / 2);
        if (strcmp(middle.label, label) >= 0)
            found = middle;
        else
            low_ms = middle.end_ms;
    }
    return found;
}

/* A job has moved to, from or between cron expressions. A run from before that stands for the period whose start is
 * nearest, so that the move raises no alarm for the time before it. A scheduled time that has stayed keeps its runs. */
static void place_earlier_entry(hf__timeline *line, int index)
{
    const hf__history_entry *entry = &line->history.entries[index];
    int64_t                  at_ms = entry->run.start_ms;
    hf__period               period = hf__timeline_period_of_call(line, at_ms);

    if (entry->other || strcmp(period.label, entry->run.period) == 0) {
        if (hf__every_is_cron(entry->every) && hf__every_is_cron(period.every))
            memcpy(line->counts_for[index], entry->run.period, sizeof entry->run.period);
        return;
    }
    if (period.end_ms - at_ms < at_ms - period.start_ms && period.end_ms < line->known->start_ms)
        period = hf__timeline_period(line, period.end_ms);
    if (period.start_ms < line->known->start_ms)
        memcpy(line->counts_for[index], period.label, sizeof period.label);
}

static void place_entry(hf__timeline *line, int index)
{
    const hf__history_entry *entry = &line->history.entries[index];

    if (strcmp(entry->every, line->known->every) == 0) {
        memcpy(line->counts_for[index], entry->run.period, sizeof entry->run.period);
        return;
    }
    if (hf__every_is_cron(entry->every) || hf__every_is_cron(line->known->every))
        place_earlier_entry(line, index);
    if (!entry->other) /* the periods before it had another length */
        line->history.whole_since_ms = MAX(line->history.whole_since_ms, entry->run.start_ms);
}

void hf__timeline_read_history(hf__timeline *line)
{
    if (line->has_history)
        return;
    line->has_history = true;
    hf__job_history_read(line->series, line->job, HF_HISTORY_MAX, &line->history);
    for (int i = 0; i < line->history.count; i++)
        place_entry(line, i);
}

const hf_run *hf__timeline_last_run(hf__timeline *line, const char *label)
{
    hf__timeline_read_history(line);
    for (int i = 0; i < line->history.count; i++)
        if (strcmp(line->counts_for[i], label) == 0)
            return &line->history.entries[i].run;
    return NULL;
}

const hf_run *hf__timeline_latest(hf__timeline *line, bool succeeded, hf__period *period)
{
    hf__period    current = hf__timeline_period_of_call(line, hf__wall_us() / HF_US_PER_MS);
    const hf_run *latest = NULL;

    hf__timeline_read_history(line);
    for (int i = 0; i < line->history.count; i++) {
        const char   *label = line->counts_for[i];
        const hf_run *run = hf__timeline_last_run(line, label);
        if (strcmp(label, latest != NULL ? latest->period : "") > 0 && strcmp(label, current.label) <= 0 &&
            (!succeeded || run->state == HF_RUN_SUCCEEDED))
            latest = run;
    }
    if (latest != NULL)
        *period = hf__timeline_find(line, latest->period, &current);
    return latest;
}
