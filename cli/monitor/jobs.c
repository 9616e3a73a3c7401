/* SPDX-License-Identifier: MIT */
/* Copies and prints the entries of hf_list_jobs(), and what hf_check_job() says of each job of the schedule. */
#include "monitor/jobs.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/exposition.h"
#include "common/log.h"
#include "common/lost_output.h"

enum job_gauge { SUCCESS, DUE, OUTPUT_LOST, GAUGES };

struct job_sample {
    char   *label, *host_label;
    char   *mark; /* the name of the last success's; empty if that is known to have lost no output */
    double  values[GAUGES];
    int64_t skew_ms;
};

struct due_sample {
    char   *label;
    bool    late;
    int64_t scheduled_ms;
};

/* During its period, a run that has lost output does not count as succeeded. */
static bool has_kept_output(const hf_job *job)
{
    return job->state == HF_JOB_SUCCEEDED && clock_epoch_ms() < job->begun.end_ms &&
           strcmp(job->begun.name, job->done.name) == 0;
}

static bool add_job(const hf_job *job, void *arg)
{
    struct jobs       *jobs = arg;
    struct job_sample *all = reallocarray(jobs->all, jobs->count + 1, sizeof(*all));

    jobs->exhausted = all == NULL;
    if (jobs->exhausted)
        return false;
    struct job_sample sample = {
        .label = exposition_label(job->name, job->name_len),
        .host_label = exposition_label(job->skewed_host, strlen(job->skewed_host)),
        .mark = strdup(has_kept_output(job) ? "" : job->done.name),
        .values = {[SUCCESS] = (double)job->success.since_ms / 1000, [DUE] = (double)job->due_ms / 1000},
        .skew_ms = job->skew_ms,
    };
    jobs->all = all;
    all[jobs->count++] = sample;
    jobs->exhausted = sample.label == NULL || sample.host_label == NULL || sample.mark == NULL;
    return !jobs->exhausted;
}

static int find_lost_output(struct jobs *jobs, hf_client *client, hf_error *err)
{
    int status = HF_OK;

    for (size_t i = 0; i < jobs->count && status == HF_OK; i++) {
        bool lost;
        status = lost_output_of(client, jobs->all[i].mark, &lost, err);
        jobs->all[i].values[OUTPUT_LOST] = lost;
    }
    return status;
}

/* A job may have several lines, but only one series. Returns NULL if out of memory. */
static struct due_sample *sample_of(struct jobs *jobs, const struct schedule_entry *entry)
{
    struct due_sample *sample = &jobs->scheduled[entry->job_index];

    if (entry->job_index == jobs->scheduled_count) {
        sample->label = exposition_label(entry->job, strlen(entry->job));
        jobs->scheduled_count++;
    }
    return sample->label != NULL ? sample : NULL;
}

/* Among a job's lines, one that is late counts first, and then the latest time. */
static int check_schedule(struct jobs *jobs, hf_client *client, const struct schedule *schedule, hf_error *err)
{
    if (schedule->count > 0 && (jobs->scheduled = calloc(schedule->job_count, sizeof(*jobs->scheduled))) == NULL)
        return HF_EEXHAUSTED;
    for (size_t i = 0; i < schedule->count; i++) {
        const struct schedule_entry *entry = &schedule->entries[i];
        struct due_sample           *sample = sample_of(jobs, entry);
        hf_due                       due = {.size = offsetof(hf_due, pairing)}; /* which costs time */
        if (sample == NULL)
            return HF_EEXHAUSTED;
        int status =
            hf_check_job_tolerating(client, entry->job, entry->timetable, entry->within_ms, entry->misses, &due, err);
        if (status != HF_OK)
            return status;
        if (due.late != sample->late ? due.late : due.scheduled_ms > sample->scheduled_ms) {
            sample->late = due.late;
            sample->scheduled_ms = due.scheduled_ms;
        }
    }
    return HF_OK;
}

bool jobs_list(struct jobs *jobs, hf_client *client, const struct schedule *schedule)
{
    hf_error err = {.text = "out of memory"};

    if (hf_list_jobs(client, NULL, add_job, jobs, &err) == HF_OK && !jobs->exhausted &&
        find_lost_output(jobs, client, &err) == HF_OK && check_schedule(jobs, client, schedule, &err) == HF_OK)
        return true;
    log_message("periodic jobs are not listed (--no-jobs leaves them out): %s", err.text);
    return false;
}

static void print_skews(FILE *out, const struct jobs *jobs, const char *store_label)
{
    static const char name[] = "holdfast_job_clock_skew_seconds";

    exposition_family(out, name, "How far the clock of a job's last host was ahead of the store's, if it was wrong.");
    for (size_t i = 0; i < jobs->count; i++)
        if (jobs->all[i].skew_ms != 0)
            fprintf(out, "%s{store=\"%s\",name=\"%s\",host=\"%s\"} " EXPOSITION_NUMBER "\n", name, store_label,
                    jobs->all[i].label, jobs->all[i].host_label, (double)jobs->all[i].skew_ms / 1000);
}

static void print_scheduled(FILE *out, const struct jobs *jobs, const char *store_label)
{
    static const char late[] = "holdfast_job_late", time[] = "holdfast_job_scheduled_timestamp_seconds";

    exposition_family(out, late, "1 if a job of the schedule file has not done the period of its scheduled time.");
    for (size_t i = 0; i < jobs->scheduled_count; i++)
        fprintf(out, "%s{store=\"%s\",name=\"%s\"} %d\n", late, store_label, jobs->scheduled[i].label,
                jobs->scheduled[i].late);
    exposition_family(out, time, "That scheduled time, or 0 if none is due yet.");
    for (size_t i = 0; i < jobs->scheduled_count; i++)
        fprintf(out, "%s{store=\"%s\",name=\"%s\"} " EXPOSITION_NUMBER "\n", time, store_label,
                jobs->scheduled[i].label, (double)jobs->scheduled[i].scheduled_ms / 1000);
}

void jobs_print(FILE *out, const struct jobs *jobs, const char *store_label)
{
    static const struct {
        const char *name, *help;
    } families[GAUGES] = {
        [SUCCESS] = {"holdfast_job_last_success_timestamp_seconds", "Last success of a periodic job, or 0."},
        [DUE] = {"holdfast_job_due_timestamp_seconds", "Without another success by then, a period is missed."},
        [OUTPUT_LOST] = {"holdfast_job_output_lost", "1 if the output of the last success could not be written."},
    };

    for (int which = 0; which < GAUGES; which++) {
        exposition_family(out, families[which].name, families[which].help);
        for (size_t i = 0; i < jobs->count; i++)
            fprintf(out, "%s{store=\"%s\",name=\"%s\"} " EXPOSITION_NUMBER "\n", families[which].name, store_label,
                    jobs->all[i].label, jobs->all[i].values[which]);
    }
    print_skews(out, jobs, store_label);
    if (jobs->scheduled_count > 0)
        print_scheduled(out, jobs, store_label);
}

void jobs_finish(struct jobs *jobs)
{
    for (size_t i = 0; i < jobs->count; i++) {
        free(jobs->all[i].label);
        free(jobs->all[i].host_label);
        free(jobs->all[i].mark);
    }
    free(jobs->all);
    for (size_t i = 0; i < jobs->scheduled_count; i++)
        free(jobs->scheduled[i].label);
    free(jobs->scheduled);
}
