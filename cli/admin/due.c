/* SPDX-License-Identifier: MIT */
/* See due.h. */
#include "admin/due.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/cells.h"
#include "admin/history.h"

static const struct table_column columns[] = {
    {"NAME", TABLE_TEXT},  {"SCHEDULED", TABLE_TEXT}, {"PERIOD", TABLE_TEXT},
    {"STATE", TABLE_TEXT}, {"REASON", TABLE_PROSE},
};

static const struct table_column keys[] = {
    {"name", TABLE_TEXT},      {"name_hex", TABLE_TEXT},       {"line", TABLE_NUMBER},    {"within_ms", TABLE_NUMBER},
    {"scheduled", TABLE_TEXT}, {"scheduled_ms", TABLE_NUMBER}, {"period", TABLE_TEXT},    {"late", TABLE_BOOLEAN},
    {"state", TABLE_TEXT},     {"reason", TABLE_TEXT},         {"leftovers", TABLE_TEXT}, {"unpaired", TABLE_TEXT},
};

static const struct {
    const char *name, *reason;
} states[] = {
    [HF_DUE_NOT_YET] = {"not due", NULL},
    [HF_DUE_DONE] = {"done", NULL},
    [HF_DUE_UNKNOWN] = {"unknown", "the store does not know this job; check the name and the store, or, if the job is "
                                   "new or has paused for long, add 'since DATE' of its next run to its line"},
    [HF_DUE_MISSED] = {"missed", "no run of this period began"},
    [HF_DUE_RUNNING] = {"running", "the run has not ended, and may hang"},
    [HF_DUE_BLOCKED] = {"blocked", "no run of this period began, and another run or a lock holds the job's name"},
    [HF_DUE_FAILED] = {"failed", NULL},
    [HF_DUE_LOST_OUTPUT] = {"output lost", "the run succeeded, but its output could not be written"},
};

static char *describe_state(const hf_due *due, bool json)
{
    if (due->state == HF_DUE_MISSED && due->pairing == HF_PAIRING_SKIPPED)
        return strdup("no run for this time began");
    if (due->state != HF_DUE_FAILED)
        return states[due->state].reason != NULL ? strdup(states[due->state].reason) : NULL;
    char *host = cell_text(due->run.host, strnlen(due->run.host, sizeof(due->run.host)), json);
    char *outcome = history_outcome(&due->run), *text;
    if (outcome == NULL || asprintf(&text, "the last run, on %s: %s", host != NULL ? host : "?", outcome) < 0)
        text = NULL;
    free(host);
    free(outcome);
    return text;
}

/* Takes over the reason, which may be NULL. */
static char *add_remark(char *reason, const char *before, const char *subject, const char *after)
{
    char *text;

    if (asprintf(&text, "%s%s%s%s%s", reason != NULL ? reason : "", reason != NULL ? "; " : "", before, subject,
                 after) < 0)
        text = NULL;
    free(reason);
    return text;
}

static char *cell_reason(const hf_due *due, bool json)
{
    char *reason = describe_state(due, json);

    if (reason != NULL && !due->late)
        reason = add_remark(reason, "the line tolerates that", "", "");
    if (due->pairing == HF_PAIRING_SKIPPED)
        return add_remark(reason, "UNPAIRED: the call of ", due->unpaired,
                          " is skipped, because it shares a period with the one before; unless it is a retry, give "
                          "the job all its times as --every, and its scheduler's zone as --zone");
    if (due->pairing == HF_PAIRING_EXTRA)
        return add_remark(reason, "HOSTS DISAGREE: the job also ran for ", due->unpaired,
                          ", with another --zone or --every; 'holdfast jobs NAME' shows that host; give all hosts and "
                          "this line the same schedule and zone");
    if (due->pairing == HF_PAIRING_UNLISTED)
        return add_remark(reason, "UNPAIRED: the job's --every has the time ", due->unpaired,
                          ", but this line does not; give both the same schedule and zone");
    return reason;
}

static char *cell_reason_with(const hf_due *due, const char *leftovers)
{
    char *reason = cell_reason(due, false);

    return leftovers != NULL ? add_remark(reason, "LEFTOVERS: ", leftovers, "") : reason;
}

static void add_text_row(struct table *table, const struct schedule_entry *entry, const hf_due *due,
                         const char *leftovers)
{
    char *cells[COUNT(columns)] = {
        cell_text(entry->job, strlen(entry->job), false),
        cell_text(due->scheduled, strlen(due->scheduled), false),
        cell_text(due->period, strlen(due->period), false),
        strdup(due->late ? "LATE" : states[due->state].name),
        cell_reason_with(due, leftovers),
    };

    table_row(table, cells);
}

static void add_json_row(struct table *table, const struct schedule_entry *entry, const hf_due *due,
                         const char *leftovers)
{
    char *cells[COUNT(keys)] = {
        cell_text(entry->job, strlen(entry->job), true),
        cell_name_hex(entry->job, strlen(entry->job)),
        cell_number(entry->line),
        cell_number(entry->within_ms),
        cell_text(due->scheduled, strlen(due->scheduled), true),
        cell_positive(due->scheduled_ms),
        cell_text(due->period, strlen(due->period), true),
        cell_number(due->late),
        strdup(states[due->state].name),
        cell_reason(due, true),
        leftovers != NULL ? strdup(leftovers) : NULL,
        due->pairing != HF_PAIRING_FINE ? strdup(due->unpaired) : NULL,
    };

    table_row(table, cells);
}

void due_begin(struct table *table, bool json)
{
    table_begin(table, "jobs", json ? keys : columns, json ? COUNT(keys) : COUNT(columns), json);
}

void due_add_row(struct table *table, bool json, const struct schedule_entry *entry, const hf_due *due,
                 const char *leftovers)
{
    (json ? add_json_row : add_text_row)(table, entry, due, leftovers);
}
