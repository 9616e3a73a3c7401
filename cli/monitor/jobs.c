/* SPDX-License-Identifier: MIT */
/* Copies and prints the entries of hf_list_jobs(). */
#include "monitor/jobs.h"

#include <stdlib.h>
#include <string.h>

#include "common/exposition.h"
#include "common/log.h"
#include "common/lost_output.h"

enum job_gauge { SUCCESS, DUE, OUTPUT_LOST, GAUGES };

struct job_sample {
    char   *label, *host_label;
    char   *mark; /* the name of the last success's */
    double  values[GAUGES];
    int64_t skew_ms;
};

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
        .mark = strdup(job->done.name),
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

bool jobs_list(struct jobs *jobs, hf_client *client)
{
    hf_error err = {.text = "out of memory"};

    if (hf_list_jobs(client, NULL, add_job, jobs, &err) == HF_OK && !jobs->exhausted &&
        find_lost_output(jobs, client, &err) == HF_OK)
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
}

void jobs_finish(struct jobs *jobs)
{
    for (size_t i = 0; i < jobs->count; i++) {
        free(jobs->all[i].label);
        free(jobs->all[i].host_label);
        free(jobs->all[i].mark);
    }
    free(jobs->all);
}
