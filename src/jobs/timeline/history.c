/* SPDX-License-Identifier: MIT */
/* Reads a job's two rings (values/history.h), and decides what has become of the runs that have no end. */
#include "jobs/timeline/history.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "jobs/values/history.h"

/* A run writes its end a few requests after its release. The reader allows that much time. */
#define END_MS 200
#define END_ROUND_TRIPS 6

typedef struct ring {
    hf__series       *series;
    const char       *job;
    bool              other;
    hf__job_record    counter;
    hf__history_entry entries[HF_HISTORY_RING + 1]; /* the newest first */
    size_t            count, reported;
} ring;

static bool read_entry(const ring *r, int64_t number, hf__history_entry *entry)
{
    return hf__series_entry(r->series, r->job, r->other, number, entry);
}

static bool is_process_of(const hf_holder *holder, const hf_run *run)
{
    return holder->pid == run->pid && strcmp(holder->host, run->host) == 0;
}

static bool is_running(const ring *r, const hf_run *run)
{
    hf_entry claim = hf__series_holder(r->series, r->job);

    return claim.held && is_process_of(&claim.holder, run);
}

/* The period's mark may have expired, and the record knows only the last success. */
static bool has_succeeded(const ring *r, const hf__history_entry *entry)
{
    hf__period     period = {0};
    hf_period      described;
    hf__job_record done;
    hf_mark        mark;

    memcpy(period.every, entry->every, sizeof period.every);
    memcpy(period.label, entry->run.period, sizeof period.label);
    hf__job_describe_period(&described, r->job, &period);
    mark = hf__series_mark(r->series, described.name);
    hf__series_ignore_refusal(r->series);
    if (mark.done)
        return is_process_of(&mark.holder, &entry->run);
    return hf__series_record(r->series, r->job, HF_JOB_DONE, &done) && is_process_of(&done.mark.holder, &entry->run) &&
           strcmp(done.period.label, period.label) == 0 &&
           (entry->by_store_clock ? done.mark.holder.since_ms : done.clock_ms) >= entry->run.start_ms;
}

/* Only the last run can be the holder, although each run in a container may have the same host and id. */
static void judge_last(const ring *r, hf__history_entry *entry, int otherwise)
{
    int64_t           asked_us = hf__now_us();
    hf__history_entry again;

    if (is_running(r, &entry->run) || r->series->status != HF_OK)
        return;
    if (otherwise == HF_RUN_DIED)
        poll(NULL, 0, END_MS + END_ROUND_TRIPS * (int)((hf__now_us() - asked_us) / HF_US_PER_MS));
    if (read_entry(r, entry->number, &again) && again.number == entry->number && again.run.state != HF_RUN_RUNNING)
        *entry = again;
    else
        entry->run.state = otherwise;
}

/* An earlier client writes only the record. */
static void add_from_record(ring *r, const hf__job_record *record)
{
    const hf_holder   *writer = &record->mark.holder;
    hf__history_entry *entry = &r->entries[r->count++];

    entry->number = record->mark.tries;
    entry->by_store_clock = true;
    entry->other = r->other;
    entry->run = (hf_run){
        .pid = writer->pid, .start_ms = writer->since_ms, .took_ms = -1, .state = HF_RUN_RUNNING, .exit_code = -1};
    memcpy(entry->run.host, writer->host, sizeof writer->host);
    memcpy(entry->run.period, record->period.label, sizeof entry->run.period);
    memcpy(entry->every, record->period.every, sizeof entry->every);
    judge_last(r, entry, HF_RUN_FAILED);
    if (entry->run.state == HF_RUN_FAILED && has_succeeded(r, entry))
        entry->run.state = HF_RUN_SUCCEEDED;
}

/* A higher number is that of a run which has begun meanwhile, or is left from a job that was forgotten. */
static void add_entry(ring *r, int64_t number, int64_t last)
{
    hf__history_entry *entry = &r->entries[r->count];

    if (!read_entry(r, number, entry) || entry->number > number)
        return;
    r->count++;
    if (entry->run.state == HF_RUN_RUNNING && entry->number == last)
        judge_last(r, entry, HF_RUN_DIED);
    else if (entry->run.state == HF_RUN_RUNNING)
        entry->run.state = HF_RUN_DIED;
}

static int newest_first(const void *a, const void *b)
{
    const hf__history_entry *x = a, *y = b;

    return (x->number < y->number) - (x->number > y->number);
}

static void read_ring(ring *r, const char *counter)
{
    int64_t last;

    if (!hf__series_record(r->series, r->job, counter, &r->counter))
        return;
    last = r->counter.mark.tries;
    for (int64_t number = last; number > 0 && last - number < HF_HISTORY_RING; number--)
        add_entry(r, number, last);
    if (r->count == 0 || r->entries[0].number != last)
        add_from_record(r, &r->counter);
    qsort(r->entries, r->count, sizeof r->entries[0], newest_first);
}

static hf__history_entry *peek(ring *r)
{
    while (r->reported < r->count && r->entries[r->reported].run.state == HF_RUN_UNUSED)
        r->reported++;
    return r->reported < r->count ? &r->entries[r->reported] : NULL;
}

static hf__history_entry *take_newest(ring *a, ring *b)
{
    hf__history_entry *of_a = peek(a), *of_b = peek(b);
    bool               takes_a = of_b == NULL || (of_a != NULL && of_a->run.start_ms >= of_b->run.start_ms);

    (takes_a ? a : b)->reported++;
    return takes_a ? of_a : of_b;
}

/* A period's success belongs to its last run, even if an earlier one had the same host and id. */
static bool was_repeated(const hf_run *run, const hf__history *newer)
{
    for (int i = 0; i < newer->count; i++)
        if (strcmp(newer->entries[i].run.period, run->period) == 0)
            return true;
    return false;
}

/* The ring overwrites old entries, and an earlier client leaves its number out. */
static int64_t whole_since_ms(const ring *r)
{
    const hf__history_entry *oldest = r->entries;

    while (oldest + 1 < r->entries + r->count && oldest[1].number == oldest->number - 1)
        oldest++;
    return r->count > 0 && oldest->number > 1 ? oldest->run.start_ms : 0;
}

void hf__job_history_read(hf__series *s, const char *job, int limit, hf__history *history)
{
    ring               current = {.series = s, .job = job}, other = {.series = s, .job = job, .other = true};
    hf__history_entry *entry;

    read_ring(&current, HF_JOB_BEGUN);
    read_ring(&other, HF_HISTORY_OTHER);
    history->count = 0;
    history->whole_since_ms = whole_since_ms(current.count > 0 ? &current : &other);
    while (history->count < limit && (entry = take_newest(&current, &other)) != NULL) {
        if (entry->run.state == HF_RUN_DIED && !was_repeated(&entry->run, history) && has_succeeded(&current, entry))
            entry->run.state = HF_RUN_SUCCEEDED;
        history->entries[history->count++] = *entry;
    }
}

int hf__job_history(hf_client *client, const char *job, hf_run_fn *each, void *arg, hf_error *err)
{
    hf__series  s = {.client = client};
    hf__history history;

    hf__job_history_read(&s, job, HF_RUNS_MAX, &history);
    for (int i = 0; i < history.count && s.status == HF_OK; i++)
        if (!each(&history.entries[i].run, arg))
            break;
    return hf__series_end(&s, err);
}
