/* SPDX-License-Identifier: MIT */
/* See history.h. */
#include "admin/history.h"

#include <stdio.h>
#include <string.h>

#include "admin/cells.h"

static const struct table_column columns[] = {
    {"PERIOD", TABLE_TEXT}, {"HOST", TABLE_TEXT},   {"PID", TABLE_NUMBER},
    {"START", TABLE_TEXT},  {"TOOK", TABLE_NUMBER}, {"OUTCOME", TABLE_TEXT},
};

static const struct table_column keys[] = {
    {"period", TABLE_TEXT},    {"host", TABLE_TEXT},  {"pid", TABLE_NUMBER},       {"start_ms", TABLE_NUMBER},
    {"took_ms", TABLE_NUMBER}, {"state", TABLE_TEXT}, {"exit_code", TABLE_NUMBER}, {"signal", TABLE_NUMBER},
};

static const char *const states[] = {
    [HF_RUN_RUNNING] = "running", [HF_RUN_SUCCEEDED] = "done", [HF_RUN_FAILED] = "failed",
    [HF_RUN_LOST] = "lost",       [HF_RUN_DIED] = "died",
};

static char *outcome(const hf_run *run)
{
    const char *state = run->state == HF_RUN_LOST ? "lost its lock" : states[run->state];
    char        text[100];

    if (run->signal_number > 0)
        snprintf(text, sizeof(text), "%s, signal %d (%s)", state, run->signal_number, strsignal(run->signal_number));
    else if (run->exit_code > 0)
        snprintf(text, sizeof(text), "%s, exit code %d", state, run->exit_code);
    else
        snprintf(text, sizeof(text), "%s%s", state, run->state == HF_RUN_DIED ? ", or was cut off from the store" : "");
    return strdup(text);
}

static bool add_text_row(const hf_run *run, void *table)
{
    char *cells[COUNT(columns)] = {
        strdup(run->period),
        cell_text(run->host, strnlen(run->host, sizeof(run->host)), false),
        cell_positive(run->pid),
        cell_time(run->start_ms),
        cell_duration(run->took_ms, false),
        outcome(run),
    };

    table_row(table, cells);
    return true;
}

static bool add_json_row(const hf_run *run, void *table)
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
    };

    table_row(table, cells);
    return true;
}

void history_begin(struct table *table, bool json)
{
    table_begin(table, "runs", json ? keys : columns, json ? COUNT(keys) : COUNT(columns), json);
}

int history_read(struct table *table, bool json, hf_client *client, const char *job, hf_error *err)
{
    return hf_list_runs(client, job, json ? add_json_row : add_text_row, table, err);
}
