/* SPDX-License-Identifier: MIT */
/* Three scans collect the records of all jobs, so a job whose last run has succeeded costs no request of its own. */
#include "jobs/reports/list.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/name.h"
#include "base/table.h"
#include "core/client/scan.h"
#include "jobs/reports/state.h"
#include "jobs/reports/trailing.h"
#include "jobs/values/job.h"

typedef struct listed_job {
    UT_hash_handle  hh;
    hf__job_records records;
    char            name[];
} listed_job;

typedef struct collection {
    listed_job *jobs;
    bool        exhausted;
} collection;

static listed_job *find_or_add(collection *all, const char *name, size_t len)
{
    listed_job *job;

    HASH_FIND(hh, all->jobs, name, len, job);
    if (job != NULL || (job = calloc(1, sizeof *job + len + 1)) == NULL)
        return job;
    memcpy(job->name, name, len);
    HASH_ADD_KEYPTR(hh, all->jobs, job->name, len, job);
    if (job->hh.tbl != NULL)
        return job;
    free(job);
    return NULL;
}

/* Returns NULL unless the mark is a record with this prefix. */
static listed_job *job_of(collection *all, const hf_mark *mark, const char *prefix)
{
    size_t      skipped = strlen(prefix), len = mark->name_len - skipped;
    listed_job *job;

    if (!hf__name_has_prefix(mark->name, mark->name_len, prefix) || len == 0 || len > HF_JOB_NAME_MAX)
        return NULL;
    job = find_or_add(all, mark->name + skipped, len);
    all->exhausted |= job == NULL;
    return job;
}

static bool add_record(const hf_mark *mark, void *arg)
{
    collection *all = arg;
    listed_job *job;

    if ((job = job_of(all, mark, HF_JOB_BEGUN)) != NULL)
        hf__job_record_parse(&job->records.begun, mark);
    else if ((job = job_of(all, mark, HF_JOB_DONE)) != NULL)
        hf__job_record_parse(&job->records.done, mark);
    else if ((job = job_of(all, mark, HF_JOB_AWAITED)) != NULL)
        hf__job_record_parse(&job->records.expected, mark);
    else if ((job = job_of(all, mark, HF_HISTORY_OTHER)) != NULL)
        hf__job_record_parse(&job->records.other, mark);
    return !all->exhausted;
}

static void collect(hf__series *s, collection *all, const char *prefix)
{
    hf__scan scan = {.client = s->client, .prefix = prefix, .each_mark = add_record, .arg = all};

    if (s->status == HF_OK)
        s->status = hf__scan_run(&scan, NULL, &s->err);
    if (s->status == HF_OK && all->exhausted)
        s->status = hf__fail(&s->err, HF_EEXHAUSTED, "out of memory for a list of jobs");
}

/* Returns false if the records are not those of a job that is due again. */
static bool describe(hf__series *s, hf_job *job, hf__job_records *records)
{
    if (!records->begun.found && records->other.found && hf__job_describe_trailing(s, job, records))
        return true;
    if (!records->begun.found && !records->expected.found)
        return false;
    hf__job_describe(s, job, records);
    return true;
}

/* Returns false to stop. */
static bool report(hf__series *s, const char *name, hf__job_records *records, hf_job_fn *each, void *arg)
{
    hf_job job = {.name = name, .name_len = strlen(name)};
    bool   is_job = s->status == HF_OK && describe(s, &job, records);

    return s->status == HF_OK && (!is_job || each(&job, arg));
}

static int by_name(const listed_job *a, const listed_job *b)
{
    return strcmp(a->name, b->name);
}

static void list_all(hf__series *s, hf_job_fn *each, void *arg)
{
    collection  all = {0};
    listed_job *job, *next;
    bool        more = true;

    collect(s, &all, HF_JOB_BEGUN);
    collect(s, &all, HF_JOB_OUTCOMES);
    if (s->status == HF_OK) {
        collect(s, &all, HF_HISTORY_OTHER);
        hf__series_ignore_refusal(s);
    }
    HASH_SORT(all.jobs, by_name);
    job = all.jobs;
    HASH_CLEAR(hh, all.jobs);
    for (; job != NULL; job = next) {
        more = more && report(s, job->name, &job->records, each, arg);
        next = job->hh.next;
        free(job);
    }
}

static void list_one(hf__series *s, const char *name, hf_job_fn *each, void *arg)
{
    hf__job_records records;

    if (hf__job_records_read(s, name, &records))
        report(s, name, &records, each, arg);
}

int hf__job_list(hf_client *client, const char *name, hf_job_fn *each, void *arg, hf_error *err)
{
    hf__series s = {.client = client};

    if (name != NULL)
        list_one(&s, name, each, arg);
    else
        list_all(&s, each, arg);
    return hf__series_end(&s, err);
}
