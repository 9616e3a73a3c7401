/* SPDX-License-Identifier: MIT */
/*
 * An entry of the history has a hash of its expression and zone. An edit changes that hash too, but towards the
 * timetable, and only once. So hosts disagree if the hash changes away from the timetable, or changes back.
 */
#include "core/drivers/job_hosts.h"

#include <sys/param.h>

#include "base/time/cron_period.h"
#include "core/values/job_pairing.h"
#include "core/values/timetable.h"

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
        if (entry->run.start_ms < from_ms || !hf__every_is_cron(entry->every))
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

int64_t hf__job_find_extra_time(const hf__timeline *line, int64_t scheduled_ms)
{
    runs                     recent = {0};
    const hf__history_entry *before = NULL; /* the last run with another hash than the one at hand */

    if (hf__every_is_cron(line->known->every))
        read_runs(line, horizon_ms(line, scheduled_ms), &recent);
    for (int i = recent.count - 2; i >= 0; i--) {
        const hf__history_entry *entry = &recent.entries[i];
        if (strcmp(entry[0].every, entry[1].every) != 0)
            before = entry + 1;
        if (before != NULL && is_extra(line, entry, before))
            return time_of(entry);
    }
    return 0;
}
