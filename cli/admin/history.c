/* SPDX-License-Identifier: MIT */
/* See history.h. */
#include "admin/history.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/cells.h"
#include "common/duration.h"

#define GAPS_MAX 256

static const struct table_column columns[] = {
    {"PERIOD", TABLE_TEXT}, {"HOST", TABLE_TEXT},   {"PID", TABLE_NUMBER},
    {"START", TABLE_TEXT},  {"TOOK", TABLE_NUMBER}, {"OUTCOME", TABLE_TEXT},
};

static const struct table_column keys[] = {
    {"period", TABLE_TEXT},      {"host", TABLE_TEXT},      {"pid", TABLE_NUMBER},
    {"start_ms", TABLE_NUMBER},  {"took_ms", TABLE_NUMBER}, {"state", TABLE_TEXT},
    {"exit_code", TABLE_NUMBER}, {"signal", TABLE_NUMBER},  {"max_hold_ms", TABLE_NUMBER},
};

static const struct table_column missed_keys[] = {
    {"first_period", TABLE_TEXT},
    {"last_period", TABLE_TEXT},
    {"start_ms", TABLE_NUMBER},
    {"end_ms", TABLE_NUMBER},
};

static const char *const states[] = {
    [HF_RUN_RUNNING] = "running", [HF_RUN_SUCCEEDED] = "done", [HF_RUN_FAILED] = "failed",
    [HF_RUN_LOST] = "lost",       [HF_RUN_DIED] = "died",
};

/* The gaps wait here until the runs that are newer have their rows. */
struct reading {
    struct history *history;
    hf_gap          gaps[GAPS_MAX];
    size_t          count, added;
};

char *history_outcome(const hf_run *run)
{
    const char *state = run->state == HF_RUN_LOST ? "lost its lock" : states[run->state];
    char        limit[64] = "", detail[64] = "", time[32], *text;

    if (run->max_hold_ms > 0)
        snprintf(limit, sizeof(limit), " at its --max-hold of %s",
                 duration_format(run->max_hold_ms, time, sizeof(time)));
    if (run->signal_number > 0)
        snprintf(detail, sizeof(detail), ", signal %d (%s)", run->signal_number, strsignal(run->signal_number));
    else if (run->exit_code > 0)
        snprintf(detail, sizeof(detail), ", exit code %d", run->exit_code);
    else if (run->state == HF_RUN_DIED)
        snprintf(detail, sizeof(detail), ", or was cut off from the store");
    return asprintf(&text, "%s%s%s", state, limit, detail) < 0 ? NULL : text;
}

static void add_text_row(struct table *table, const hf_run *run)
{
    char *cells[COUNT(columns)] = {
        strdup(run->period),
        cell_text(run->host, strnlen(run->host, sizeof(run->host)), false),
        cell_positive(run->pid),
        cell_time(run->start_ms),
        cell_duration(run->took_ms, false),
        history_outcome(run),
    };

    table_row(table, cells);
}

static void add_json_row(struct table *table, const hf_run *run)
{
    char *cells[COUNT(keys)] = {
        strdup(run->period),
        cell_text(run->host, strnlen(run->host, sizeof(run->host)), true),
        cell_positive(run->pid),
        cell_positive(run->start_ms),
        cell_duration(run->took_ms, true),
        strdup(states[run->state]),
        run->exit_code >= 0 ? cell_number(run->exit_code) : NULL,
        cell_positive(run->signal_number),
        cell_positive(run->max_hold_ms),
    };

    table_row(table, cells);
}

static void add_text_gap(struct table *table, const hf_gap *gap)
{
    bool  single = strcmp(gap->first, gap->last) == 0;
    char *cells[COUNT(columns)] = {strdup(gap->last)}, outcome[80] = "missed";

    if (!single)
        snprintf(outcome, sizeof(outcome), "missed, as were those from %s on", gap->first);
    cells[COUNT(columns) - 1] = strdup(outcome);
    table_row(table, cells);
}

static void add_json_gap(struct table *table, const hf_gap *gap)
{
    char *cells[COUNT(missed_keys)] = {
        strdup(gap->first),
        strdup(gap->last),
        cell_number(gap->start_ms),
        cell_number(gap->end_ms),
    };

    table_row(table, cells);
}

static void add_gaps_after(struct reading *reading, int64_t after_ms)
{
    struct history *history = reading->history;

    for (; reading->added < reading->count && reading->gaps[reading->added].start_ms > after_ms; reading->added++) {
        if (history->json)
            add_json_gap(&history->missed, &reading->gaps[reading->added]);
        else
            add_text_gap(&history->runs, &reading->gaps[reading->added]);
    }
}

static bool add_run(const hf_run *run, void *arg)
{
    struct reading *reading = arg;

    add_gaps_after(reading, run->start_ms);
    (reading->history->json ? add_json_row : add_text_row)(&reading->history->runs, run);
    return true;
}

/* Two lines of the schedule may report the same gap. */
static bool keep_gap(const hf_gap *gap, void *arg)
{
    struct reading *reading = arg;

    for (size_t i = 0; i < reading->count; i++)
        if (reading->gaps[i].start_ms <= gap->start_ms && gap->end_ms <= reading->gaps[i].end_ms)
            return true;
    if (reading->count == GAPS_MAX)
        return false;
    reading->gaps[reading->count++] = *gap;
    return true;
}

static int newest_first(const void *a, const void *b)
{
    const hf_gap *x = a, *y = b;

    return (x->start_ms < y->start_ms) - (x->start_ms > y->start_ms);
}

static int read_gaps(struct reading *reading, hf_client *client, const char *job, const struct schedule *schedule,
                     hf_error *err)
{
    int status = schedule->count == 0 ? hf_list_gaps(client, job, NULL, keep_gap, reading, err) : HF_OK;

    for (size_t i = 0; i < schedule->count && status == HF_OK; i++)
        if (strcmp(schedule->entries[i].job, job) == 0)
            status = hf_list_gaps(client, job, schedule->entries[i].timetable, keep_gap, reading, err);
    qsort(reading->gaps, reading->count, sizeof(reading->gaps[0]), newest_first);
    return status;
}

void history_begin(struct history *history, bool json)
{
    history->json = json;
    table_begin(&history->runs, "runs", json ? keys : columns, json ? COUNT(keys) : COUNT(columns), json);
    table_begin(&history->missed, "missed", missed_keys, COUNT(missed_keys), true);
}

void history_end(struct history *history)
{
    table_end(&history->runs);
    table_end(&history->missed);
}

int history_read(struct history *history, hf_client *client, const char *job, const struct schedule *schedule,
                 hf_error *err)
{
    struct reading reading = {.history = history};
    int            status = read_gaps(&reading, client, job, schedule, err);

    if (status == HF_OK)
        status = hf_list_runs(client, job, add_run, &reading, err);
    add_gaps_after(&reading, INT64_MIN);
    return status;
}
