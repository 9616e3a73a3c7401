/* SPDX-License-Identifier: MIT */
/* `holdfast jobs`: lists, checks, expects and forgets periodic jobs. */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/cells.h"
#include "admin/due.h"
#include "admin/history.h"
#include "admin/progress.h"
#include "common/clock.h"
#include "common/help.h"
#include "common/holder.h"
#include "common/job.h"
#include "common/leftovers.h"
#include "common/log.h"
#include "common/schedule_file.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/text.h"

static const struct table_column columns[] = {
    {"NAME", TABLE_TEXT}, {"EVERY", TABLE_TEXT},  {"STATE", TABLE_TEXT},  {"LAST SUCCESS", TABLE_TEXT},
    {"HOST", TABLE_TEXT}, {"TOOK", TABLE_NUMBER}, {"DUE BY", TABLE_TEXT},
};

static const struct table_column keys[] = {
    {"name", TABLE_TEXT},
    {"name_hex", TABLE_TEXT},
    {"every", TABLE_TEXT},
    {"state", TABLE_TEXT},
    {"last_run_period", TABLE_TEXT},
    {"last_success_period", TABLE_TEXT},
    {"last_success_ms", TABLE_NUMBER},
    {"last_success_host", TABLE_TEXT},
    {"took_ms", TABLE_NUMBER},
    {"due_ms", TABLE_NUMBER},
    {"overdue", TABLE_BOOLEAN},
    {"leftovers", TABLE_TEXT},
};

static const char *const states[] = {
    [HF_JOB_EXPECTED] = "expected", [HF_JOB_RUNNING] = "running",  [HF_JOB_SUCCEEDED] = "done",
    [HF_JOB_FAILED] = "failed",     [HF_JOB_GAVE_UP] = "given up", [HF_JOB_MISSED] = "missed",
};

struct listing {
    hf_client      *client;
    hf_error       *err;
    int             status;   /* of the search for leftovers */
    const char     *operand;  /* NULL: all jobs */
    struct schedule schedule; /* without entries unless --schedule is given */
    bool            json, checks, troubled;
    int64_t         began_ms, examined;
    struct table    jobs;
    struct history  history;
    struct progress progress;
};

/* The warnings stand in the last column, so that scripts find the others in their place. */
static char *cell_due(const hf_job *job, bool overdue, const char *leftovers)
{
    char due[40], *text;
    int  length =
        asprintf(&text, "%s%s%s%s", holder_time(job->due_ms, due, sizeof(due)), leftovers != NULL ? " LEFTOVERS: " : "",
                 leftovers != NULL ? leftovers : "", overdue ? " OVERDUE" : "");

    return length < 0 ? NULL : text;
}

static void add_text_row(struct table *table, const hf_job *job, bool overdue, const char *leftovers)
{
    char *cells[COUNT(columns)] = {
        cell_text(job->name, job->name_len, false),
        strdup(job_every(job)),
        strdup(states[job->state]),
        job->done.label[0] != '\0' ? cell_time(job->success.since_ms) : strdup("never"),
        cell_text(job->success.host, strnlen(job->success.host, sizeof(job->success.host)), false),
        cell_duration(job->took_ms, false),
        cell_due(job, overdue, leftovers),
    };

    table_row(table, cells);
}

static void add_json_row(struct table *table, const hf_job *job, bool overdue, const char *leftovers)
{
    char *cells[COUNT(keys)] = {
        cell_text(job->name, job->name_len, true),
        cell_name_hex(job->name, job->name_len),
        strdup(job_every(job)),
        strdup(states[job->state]),
        cell_text(job->begun.label, strlen(job->begun.label), true),
        cell_text(job->done.label, strlen(job->done.label), true),
        cell_positive(job->success.since_ms),
        cell_text(job->success.host, strnlen(job->success.host, sizeof(job->success.host)), true),
        cell_duration(job->took_ms, true),
        cell_number(job->due_ms),
        cell_number(overdue),
        leftovers != NULL ? strdup(leftovers) : NULL,
    };

    table_row(table, cells);
}

/* The name of a job may look like a pattern, so it counts as both. */
static bool is_selected(const struct listing *listing, const char *name)
{
    return listing->operand == NULL || fnmatch(listing->operand, name, 0) == 0 || strcmp(listing->operand, name) == 0;
}

static void copy_leftovers(const hf_holder *holder, void *arg)
{
    char **text = arg;

    if (*text == NULL)
        *text = leftovers_describe(holder);
}

/* Returns what the job's lock waits for, or NULL. The caller frees it. A failure sets listing->status. */
static char *find_leftovers(struct listing *listing, const char *name)
{
    char *text = NULL;

    listing->status = leftovers_list(listing->client, name, copy_leftovers, &text, listing->err);
    return text;
}

static bool copy_gap(const hf_gap *gap, void *copy)
{
    *(hf_gap *)copy = *gap;
    return false;
}

/* A length has no scheduled time, so a period is missed only at its end. The next success may follow at once, and a
 * monitor would never see that the job was overdue. Returns true if it has reported one. A failure sets
 * listing->status. */
static bool report_missed_last_period(struct listing *listing, const hf_job *job, const char *name)
{
    hf_gap gap = {0};

    if (job->cron[0] != '\0' || job->begun.end_ms < listing->began_ms)
        return false;
    listing->status = hf_list_gaps(listing->client, name, NULL, copy_gap, &gap, listing->err);
    if (gap.end_ms != job->begun.start_ms)
        return false;
    char *escaped = text_escape(name, strlen(name));
    progress_clear(&listing->progress);
    log_message("%s has missed the period %s; make it up with --period, or, if the job has pauses, give it a cron "
                "expression as --every",
                escaped != NULL ? escaped : "a job", gap.last);
    free(escaped);
    return true;
}

static bool add_job(const hf_job *job, void *arg)
{
    struct listing *listing = arg;
    bool            overdue = job->state == HF_JOB_MISSED || listing->began_ms > job->due_ms;
    char            name[HF_NAME_MAX + 1];

    progress_show(&listing->progress, "jobs", ++listing->examined);
    snprintf(name, sizeof(name), "%.*s", (int)job->name_len, job->name);
    if (!is_selected(listing, name))
        return true;
    if (overdue || job->state == HF_JOB_FAILED || job->state == HF_JOB_GAVE_UP ||
        (listing->checks && report_missed_last_period(listing, job, name)))
        listing->troubled = true;
    if (listing->status != HF_OK)
        return false;
    bool  may_run = job->state == HF_JOB_RUNNING || job->state == HF_JOB_MISSED;
    char *leftovers = may_run ? find_leftovers(listing, name) : NULL;
    (listing->json ? add_json_row : add_text_row)(&listing->jobs, job, overdue, leftovers);
    free(leftovers);
    return listing->status == HF_OK;
}

static int collect_stored(hf_client *client, struct listing *listing, hf_error *err)
{
    bool is_pattern = listing->operand != NULL && strpbrk(listing->operand, "*?[\\") != NULL;

    return hf_list_jobs(client, is_pattern ? NULL : listing->operand, add_job, listing, err);
}

static int collect_scheduled(hf_client *client, struct listing *listing, hf_error *err)
{
    for (size_t i = 0; i < listing->schedule.count && listing->status == HF_OK; i++) {
        const struct schedule_entry *entry = &listing->schedule.entries[i];
        hf_due                       due = {.size = sizeof(due)};
        if (!is_selected(listing, entry->job))
            continue;
        progress_show(&listing->progress, "jobs", ++listing->examined);
        int status =
            hf_check_job_tolerating(client, entry->job, entry->timetable, entry->within_ms, entry->misses, &due, err);
        if (status != HF_OK)
            return status;
        listing->troubled = listing->troubled || due.late;
        char *leftovers = find_leftovers(listing, entry->job);
        due_add_row(&listing->jobs, listing->json, entry, &due, leftovers);
        free(leftovers);
    }
    return HF_OK;
}

static int collect(hf_client *client, struct listing *listing, hf_error *err)
{
    listing->client = client;
    listing->err = err;
    int status = (listing->schedule.count > 0 ? collect_scheduled : collect_stored)(client, listing, err);
    if (status == HF_OK)
        status = listing->status;
    if (status != HF_OK || listing->operand == NULL)
        return status;
    return history_read(&listing->history, client, listing->operand, &listing->schedule, err);
}

static void log_none(const hf_client *client, const char *operand)
{
    char *name = operand != NULL ? text_escape(operand, strlen(operand)) : NULL, *store = store_describe(client);

    log_message("store %s has no periodic job%s%s", store != NULL ? store : "?", name != NULL ? " " : "s",
                name != NULL ? name : "");
    free(name);
    free(store);
}

static void log_unscheduled(const char *operand)
{
    char *name = text_escape(operand, strlen(operand));

    log_message("the schedule file has no job %s", name != NULL ? name : "of that name");
    free(name);
}

static bool print(struct listing *listing)
{
    struct table *runs = &listing->history.runs;

    if (listing->json)
        return table_print_all(&listing->jobs, (struct table *const[]){runs, &listing->history.missed, NULL});
    return table_print(&listing->jobs) && (runs->rows == 0 || (puts("") >= 0 && table_print(runs)));
}

/* A monitor must not be content without a job: the store may have been emptied, or be the wrong one. */
static int report(hf_client *client, const struct admin_options *options, struct listing *listing)
{
    hf_error err;

    progress_begin(&listing->progress);
    int status = collect(client, listing, &err);
    progress_clear(&listing->progress);
    if (status != HF_OK)
        return log_error(&err);
    bool none = listing->jobs.rows == 0;
    if (none && listing->schedule.count > 0 && options->operand != NULL)
        log_unscheduled(options->operand);
    else if (none && (listing->history.runs.rows == 0 || options->check) && !listing->json)
        log_none(client, options->operand);
    if (!print(listing))
        return log_errno("cannot print the jobs");
    return options->check && (listing->troubled || none) ? CODE_OVERDUE : CODE_OK;
}

static int list(hf_client *client, const struct admin_options *options)
{
    bool           json = options->json;
    struct listing listing = {
        .operand = options->operand, .json = json, .checks = options->check, .began_ms = clock_epoch_ms()};
    int code = schedule_load(&listing.schedule, options->schedule);

    if (options->schedule != NULL)
        due_begin(&listing.jobs, json);
    else
        table_begin(&listing.jobs, "jobs", json ? keys : columns, json ? COUNT(keys) : COUNT(columns), json);
    history_begin(&listing.history, json);
    if (code < 0)
        code = report(client, options, &listing);
    table_end(&listing.jobs);
    history_end(&listing.history);
    schedule_finish(&listing.schedule);
    return code;
}

static int forget(hf_client *client, const char *job)
{
    char     name[HF_NAME_MAX + sizeof(HF_JOB_INFIX)];
    int64_t  removed;
    hf_error err;

    snprintf(name, sizeof(name), "%s" HF_JOB_INFIX, job);
    if (hf_break(client, name, NULL, &removed, &err) != HF_OK)
        return log_error(&err);
    if (removed == 0)
        log_none(client, job);
    return CODE_OK;
}

/* A store without marks would list no jobs, but it refuses the handle and says why. */
static int jobs(hf_client *client, const struct admin_options *options)
{
    const hf_once_options *schedule = HF_ONCE_OPTIONS(.keep_ms = HF_LEASE_MIN_MS, .every = options->every,
                                                      .zone = options->zone, .offset_ms = options->offset_ms);
    hf_lock               *job;
    hf_error               err;
    int status = hf_once(&job, client, options->operand != NULL ? options->operand : "*", schedule, NULL, &err);

    if (status == HF_OK && options->expect)
        status = hf_once_expect(job, &err);
    hf_free(job);
    if (status != HF_OK)
        return log_error(&err);
    if (options->expect)
        return CODE_OK;
    return options->forget ? forget(client, options->operand) : list(client, options);
}

static int check(struct admin_options *options)
{
    if (options->expect + options->forget + (options->check || options->json || options->schedule != NULL) > 1)
        return log_usage("jobs", "--expect and --forget exclude each other, --check, --schedule and --json");
    if ((options->expect || options->forget) && options->operand == NULL)
        return log_usage("jobs", "missing NAME of the job");
    if (options->expect && strchr(options->operand, '*') != NULL)
        return log_usage("jobs", "--expect takes the name of one job, and no pattern");
    if (options->expect && options->every == NULL)
        return log_usage("jobs", "--expect requires the job's schedule, such as --every day");
    if (!options->expect && (options->every != NULL || options->zone != NULL || options->offset_ms != 0))
        return log_usage("jobs", "--every, --zone and --offset require --expect");
    return -1;
}

int jobs_main(int argc, char **argv)
{
    return admin_main(&(struct admin_command){"jCxgezou", help_jobs, check, jobs, STORE_NAMED}, argc, argv);
}
