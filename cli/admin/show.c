/* SPDX-License-Identifier: MIT */
/* `holdfast show NAME`: one row per claim, holders first, then the queue, and one for the mark. A job also
 * gets its last success. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/cells.h"
#include "admin/follow.h"
#include "admin/marks.h"
#include "common/clock.h"
#include "common/deadlock.h"
#include "common/duration.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/holder.h"
#include "common/job.h"
#include "common/leftovers.h"
#include "common/log.h"
#include "common/lost_output.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/table.h"
#include "common/text.h"

#define DEADLOCK_SEARCH_MS 2000

static const struct table_column columns[] = {
    {"CLAIM", TABLE_TEXT},    {"STATE", TABLE_TEXT},   {"MODE", TABLE_TEXT},
    {"WEIGHT", TABLE_NUMBER}, {"FENCE", TABLE_NUMBER}, HOLDER_COLUMNS,
};

static const struct table_column keys[] = {
    {"claim", TABLE_TEXT}, {"state", TABLE_TEXT},       {"place", TABLE_NUMBER}, {"kind", TABLE_TEXT},
    {"mode", TABLE_TEXT},  {"weight", TABLE_NUMBER},    {"limit", TABLE_NUMBER}, {"fence", TABLE_NUMBER},
    HOLDER_KEYS,           {"detached", TABLE_BOOLEAN},
};

static const struct table_column job_keys[] = {
    {"every", TABLE_TEXT},
    {"last_run_period", TABLE_TEXT},
    {"last_success_period", TABLE_TEXT},
    {"last_success_ms", TABLE_NUMBER},
    {"last_success_host", TABLE_TEXT},
    {"due_ms", TABLE_NUMBER},
    {"missed", TABLE_BOOLEAN},
    {"output_lost", TABLE_BOOLEAN},
    {"skewed_host", TABLE_TEXT},
    {"skew_ms", TABLE_NUMBER},
};

static const struct table_column deadlock_keys[] = {{"text", TABLE_TEXT}};

static const struct table_column leftovers_keys[] = {
    {"host", TABLE_TEXT},
    {"holder_pid", TABLE_NUMBER},
    {"processes", TABLE_TEXT},
};

struct listing {
    bool         json, output_lost;
    int64_t      seen, waiters;
    struct table table;
    struct table marks, jobs, deadlocks, leftovers; /* used for JSON only */
    char        *leftovers_text;                    /* a line for each holder, or NULL */
    hf_job       job;
};

static char *state(const hf_entry *entry)
{
    char *text;

    if (entry->held)
        return strdup("held");
    return asprintf(&text, "waits (%lld)", (long long)entry->place) < 0 ? NULL : text;
}

static void add_text_row(struct listing *listing, const hf_entry *entry)
{
    char *cells[COUNT(columns)] = {
        cell_text(entry->claim, strnlen(entry->claim, sizeof(entry->claim)), listing->json),
        state(entry),
        strdup(mode_name(entry->mode)),
        entry->mode == HF_MODE_COUNTED ? cell_number(entry->weight) : NULL,
        entry->held && entry->fence > 0 ? cell_number(entry->fence) : NULL,
    };

    cells_holder_text(cells + COUNT(columns) - HOLDER_CELLS, &entry->holder, entry->detached);
    table_row(&listing->table, cells);
}

static void add_json_row(struct listing *listing, const hf_entry *entry)
{
    char *cells[COUNT(keys)] = {
        cell_text(entry->claim, strnlen(entry->claim, sizeof(entry->claim)), listing->json),
        strdup(entry->held ? "held" : "waiting"),
        entry->held ? NULL : cell_number(entry->place),
        strdup(kind_name(entry->kind)),
        strdup(mode_name(entry->mode)),
        cell_number(entry->weight),
        entry->kind == HF_KIND_SEMAPHORE ? cell_number(entry->limit) : NULL,
        entry->held && entry->fence > 0 ? cell_number(entry->fence) : NULL,
        [COUNT(keys) - 1] = cell_number(entry->detached),
    };

    cells_holder_json(cells + COUNT(keys) - 1 - HOLDER_CELLS, &entry->holder);
    table_row(&listing->table, cells);
}

static bool add(const hf_entry *entry, void *arg)
{
    struct listing *listing = arg;

    listing->seen++;
    listing->waiters += !entry->held;
    if (listing->json)
        add_json_row(listing, entry);
    else
        add_text_row(listing, entry);
    return true;
}

static void add_mark_row(struct listing *listing, const hf_mark *mark)
{
    char text[40] = "done";

    if (!mark->done)
        snprintf(text, sizeof(text), "tried (%lld)", (long long)mark->tries);
    char *cells[COUNT(columns)] = {strdup("-"), strdup(text), strdup("once"), NULL, cell_positive(mark->fence)};
    cells_holder_text(cells + COUNT(columns) - HOLDER_CELLS, &mark->holder, false);
    table_row(&listing->table, cells);
}

static bool add_mark(const hf_mark *mark, void *arg)
{
    struct listing *listing = arg;

    listing->seen++;
    listing->output_lost = listing->output_lost || lost_output(&mark->holder);
    if (listing->json)
        marks_add_json(&listing->marks, mark);
    else
        add_mark_row(listing, mark);
    return true;
}

/* The holder of a period already has a row for the job's own name, unless it died without that claim. */
static bool add_period_claim(const hf_entry *entry, void *arg)
{
    const struct listing *listing = arg;

    return (entry->held && listing->seen > 0) || add(entry, arg);
}

static void add_leftovers_row(const hf_holder *holder, void *arg)
{
    struct listing *listing = arg;
    char           *cells[COUNT(leftovers_keys)] = {
        cell_text(holder->host, strnlen(holder->host, sizeof(holder->host)), true),
        cell_positive(holder->pid),
        cell_text(holder->note, strnlen(holder->note, sizeof(holder->note)), true),
    };

    table_row(&listing->leftovers, cells);
}

static void add_leftovers_line(const hf_holder *holder, void *arg)
{
    struct listing *listing = arg;
    char           *before = listing->leftovers_text, *processes = leftovers_describe(holder);

    if (asprintf(&listing->leftovers_text, "%sLEFTOVERS: the command has ended, and the lock waits for %s\n",
                 before != NULL ? before : "", processes != NULL ? processes : "its processes") < 0)
        listing->leftovers_text = NULL;
    free(before);
    free(processes);
}

static bool has_missed(const hf_job *job)
{
    return clock_epoch_ms() > job->due_ms;
}

static void add_job_row(struct table *table, const hf_job *job, bool output_lost)
{
    char *cells[COUNT(job_keys)] = {
        strdup(job_every(job)),
        cell_text(job->begun.label, strlen(job->begun.label), true),
        cell_text(job->done.label, strlen(job->done.label), true),
        cell_positive(job->success.since_ms),
        cell_text(job->success.host, strnlen(job->success.host, sizeof(job->success.host)), true),
        cell_number(job->due_ms),
        cell_number(has_missed(job)),
        cell_number(output_lost),
        cell_text(job->skewed_host, strlen(job->skewed_host), true),
        cell_number(job->skew_ms),
    };

    table_row(table, cells);
}

static void print_skew(const hf_job *job)
{
    char *host = text_escape(job->skewed_host, strlen(job->skewed_host)), skew[32];

    duration_format(llabs(job->skew_ms), skew, sizeof(skew));
    printf("wrong clock:  %s was %s %s the store; synchronise both clocks\n", host != NULL ? host : "a host", skew,
           job->skew_ms > 0 ? "ahead of" : "behind");
    free(host);
}

static void print_job(const hf_job *job)
{
    char *holder = holder_format_at(&job->success), due[40];

    printf("\nruns every:   %s\nlast run:     %s%s\n", job_every(job), job->begun.label[0] != '\0' ? "period " : "none",
           job->begun.label);
    if (job->done.label[0] != '\0')
        printf("last success: period %s, %s\n", job->done.label, holder != NULL ? holder : "");
    else
        printf("last success: none\n");
    printf("next success: %s by %s\n", has_missed(job) ? "MISSED, was due" : "due",
           holder_time(job->due_ms, due, sizeof(due)));
    if (job->skew_ms != 0)
        print_skew(job);
    free(holder);
}

static void print_idle(hf_client *client, const char *name)
{
    char *escaped_name = text_escape(name, strlen(name)), *store = store_describe(client);

    if (escaped_name != NULL)
        hf_redact(escaped_name, strlen(escaped_name) + 1);
    printf("%s is idle in store %s\n", escaped_name != NULL ? escaped_name : "it", store != NULL ? store : "?");
    free(escaped_name);
    free(store);
}

/* Returns -1 to continue, or an exit code. */
static int collect(hf_client *client, const char *name, struct listing *listing)
{
    hf_job  *job = &listing->job;
    hf_error err;

    if (hf_list(client, name, add, listing, &err) != HF_OK || job_find(client, name, job, &err) != HF_OK)
        return log_error(&err);
    if (job->begun.name[0] != '\0' && (hf_list(client, job->begun.name, add_period_claim, listing, &err) != HF_OK ||
                                       hf_list_marks(client, job->begun.name, add_mark, listing, &err) != HF_OK))
        return log_error(&err);
    if (lost_output_of(client, job->done.name, &listing->output_lost, &err) != HF_OK)
        return log_error(&err);
    if (listing->seen > 0 &&
        leftovers_list(client, name, listing->json ? add_leftovers_row : add_leftovers_line, listing, &err) != HF_OK)
        return log_error(&err);
    if (job->name_len > 0 && listing->json)
        add_job_row(&listing->jobs, job, listing->output_lost);
    return marks_outcome(hf_list_marks(client, name, add_mark, listing, &err), &err);
}

static int print(hf_client *client, const char *name, struct listing *listing, const char *deadlock)
{
    struct table *const extras[] = {&listing->marks, &listing->jobs, &listing->deadlocks, &listing->leftovers, NULL};

    if (deadlock != NULL && listing->json)
        table_row(&listing->deadlocks, (char *[]){strdup(deadlock)});
    if (listing->seen == 0 && !listing->json)
        print_idle(client, name);
    else if (!table_print_all(&listing->table, extras))
        return log_errno("cannot print the claims");
    if (listing->job.name_len > 0 && !listing->json)
        print_job(&listing->job);
    if (listing->output_lost && !listing->json)
        printf("\nOUTPUT LOST: the work is done, but its output is incomplete; " LOST_OUTPUT_REMEDY "\n");
    if (listing->leftovers_text != NULL)
        printf("\n%s", listing->leftovers_text);
    if (deadlock != NULL && !listing->json)
        printf("\n%s\n", deadlock);
    if (listing->seen > 0 && listing->job.name_len == 0 && !listing->json)
        store_note_hidden_waiters(client);
    return CODE_OK;
}

static int list(hf_client *client, const char *name, struct listing *listing)
{
    char *deadlock = NULL;
    int   code = collect(client, name, listing);

    if (code >= 0)
        return code;
    if (listing->waiters > 0) /* the listing is whole without this hint */
        (void)deadlock_find(&deadlock, client, name, DEADLOCK_SEARCH_MS, NULL);
    code = print(client, name, listing, deadlock);
    free(deadlock);
    return code;
}

static int show(hf_client *client, const struct admin_options *options)
{
    bool           json = options->json;
    struct listing listing = {.json = json};

    if (options->follow)
        return follow(client, options);
    table_begin(&listing.deadlocks, "deadlocks", deadlock_keys, COUNT(deadlock_keys), true);
    table_begin(&listing.leftovers, "leftovers", leftovers_keys, COUNT(leftovers_keys), true);
    table_begin(&listing.table, "claims", json ? keys : columns, json ? COUNT(keys) : COUNT(columns), json);
    marks_begin_json(&listing.marks);
    table_begin(&listing.jobs, "jobs", job_keys, COUNT(job_keys), true);
    int code = list(client, options->operand, &listing);
    table_end(&listing.table);
    table_end(&listing.marks);
    table_end(&listing.jobs);
    table_end(&listing.deadlocks);
    table_end(&listing.leftovers);
    free(listing.leftovers_text);
    return code;
}

static int check(struct admin_options *options)
{
    return options->operand != NULL ? -1 : log_usage("show", "missing lock NAME");
}

int show_main(int argc, char **argv)
{
    return admin_main(&(struct admin_command){"jF", help_show, check, show, STORE_OR_LOCAL}, argc, argv);
}
