/* SPDX-License-Identifier: MIT */
/*
 * An entry of the history has a hash of its expression and zone. An edit changes that hash too, but towards the
 * timetable, and only once. So hosts disagree if the hash changes away from the timetable, or changes back.
 *
 * A length as `every` names no times. Such a host shows by a second success for one time of a strict timetable.
 */
#include "jobs/reports/hosts.h"

#include <sys/param.h>

#include "jobs/calendar/cron_period.h"
#include "jobs/timetables/pairing.h"
#include "jobs/timetables/timetable.h"

typedef struct runs {
    hf__history_entry entries[HF_HISTORY_RING]; /* the newest first */
    int               count;
} runs;

static int64_t time_of(const hf__history_entry *entry)
{
    return hf__cron_label_ms(entry->run.period);
}

/* Each check pays for this, so it reads only a part of the history. */
static void read_runs(const hf__timeline *line, int64_t from_ms, runs *recent)
{
    int64_t last = line->records->begun.mark.tries;

    for (int64_t number = last; number > MAX(last - HF_HISTORY_RING, 0); number--) {
        hf__history_entry *entry = &recent->entries[recent->count];
        if (!hf__series_entry(line->series, line->job, false, number, entry) || entry->number != number)
            continue;
        if (entry->run.start_ms < from_ms || !(line->timetable->strict || hf__every_is_cron(entry->every)))
            break;
        recent->count += entry->run.state != HF_RUN_UNUSED;
    }
    hf__series_ignore_refusal(line->series);
}

/* `before` is an earlier run with another hash. A timetable with retries may have the times of both. */
static bool is_extra(const hf__timeline *line, const hf__history_entry *entry, const hf__history_entry *before)
{
    int64_t at_ms = time_of(entry);
    bool    is_listed = hf__timetables_have(line->timetable, at_ms);

    if (!is_listed && hf__timetables_have(line->timetable, time_of(before)))
        return true;
    if (strcmp(before->every, line->known->every) != 0 || hf__timeline_period(line, at_ms).scheduled_ms == at_ms)
        return false;
    return !is_listed || hf__job_has_many_retries(line->known, line->timetable, at_ms);
}

static int64_t horizon_ms(const hf__timeline *line, int64_t scheduled_ms)
{
    hf__period period = hf__timeline_period_of_call(line, scheduled_ms);
    hf__period before = hf__timeline_period(line, period.start_ms - 1);

    return MAX(before.start_ms - HF_JOB_ON_TIME_MS, line->timetable->since_ms);
}

static int64_t find_other_expression(const hf__timeline *line, const runs *recent)
{
    const hf__history_entry *before = NULL; /* the last run with another hash than the one at hand */
    int                      count = 0;

    while (count < recent->count && hf__every_is_cron(recent->entries[count].every))
        count++;
    for (int i = count - 2; i >= 0; i--) {
        const hf__history_entry *entry = &recent->entries[i];
        if (strcmp(entry[0].every, entry[1].every) != 0)
            before = entry + 1;
        if (before != NULL && is_extra(line, entry, before))
            return time_of(entry);
    }
    return 0;
}

/* Returns the time of the timetable to which a run belongs. */
static int64_t listed_time_of(const hf__timeline *line, const hf__history_entry *entry)
{
    int64_t start_ms = entry->run.start_ms + hf__job_tolerance_ms(line->known);

    return hf__timetables_before(line->timetable, (hf__every_is_cron(entry->every) ? time_of(entry) : start_ms) + 1);
}

static bool share_marks(const hf__history_entry *a, const hf__history_entry *b)
{
    return strcmp(a->every, b->every) == 0 || (hf__every_is_cron(a->every) && hf__every_is_cron(b->every));
}

static int64_t find_second_success(const hf__timeline *line, const runs *recent)
{
    const hf__history_entry *later = NULL;

    for (const hf__history_entry *entry = recent->entries; entry < recent->entries + recent->count; entry++) {
        if (entry->run.state != HF_RUN_SUCCEEDED)
            continue;
        if (later != NULL && !share_marks(entry, later) && listed_time_of(line, entry) == listed_time_of(line, later))
            return listed_time_of(line, entry);
        later = entry;
    }
    return 0;
}

int64_t hf__job_find_extra_time(const hf__timeline *line, int64_t scheduled_ms)
{
    runs    recent = {0};
    int64_t extra_ms;

    if (line->timetable->strict || hf__every_is_cron(line->known->every))
        read_runs(line, horizon_ms(line, scheduled_ms), &recent);
    extra_ms = find_other_expression(line, &recent);
    return extra_ms != 0 ? extra_ms : find_second_success(line, &recent);
}
