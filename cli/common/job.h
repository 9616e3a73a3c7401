/* SPDX-License-Identifier: MIT */
/* Finds a job (`once --every`), and recognises its further names in a listing. */
#ifndef CLI_JOB_H
#define CLI_JOB_H

#include <stdio.h>
#include <string.h>

#include <holdfast.h>

#include "common/companion.h"

static inline bool job_copy(const hf_job *job, void *copy)
{
    *(hf_job *)copy = *job;
    return false;
}

/* Fills *job, whose name_len is 0 if the name is not a job's or marks may not be read. Returns a status. */
[[nodiscard]] static inline int job_find(hf_client *client, const char *name, hf_job *job, hf_error *err)
{
    *job = (hf_job){0};
    int status = hf_list_jobs(client, name, job_copy, job, err);
    job->name = name;
    return status == HF_EREFUSED ? HF_OK : status;
}

static inline bool job_copy_mark_name(const hf_mark *mark, void *name)
{
    snprintf(name, HF_NAME_MAX + 1, "%.*s", (int)mark->name_len, mark->name);
    return false;
}

/* Writes the name of a work's mark, which is empty if there is none. A job's mark is that of its last run's period. */
[[nodiscard]] static inline int job_find_mark(hf_client *client, const char *work, char name[HF_NAME_MAX + 1],
                                              hf_error *err)
{
    hf_job job;
    int    status = job_find(client, work, &job, err);

    name[0] = '\0';
    if (status == HF_OK && job.begun.name[0] != '\0')
        status = hf_list_marks(client, job.begun.name, job_copy_mark_name, name, err);
    return status == HF_OK && name[0] == '\0' ? hf_list_marks(client, work, job_copy_mark_name, name, err) : status;
}

static inline const char *job_every(const hf_job *job)
{
    return job->cron[0] != '\0' ? job->cron : job->every;
}

/* Whether a period of this job is one of a cron expression. */
static inline bool job_has_cron(const char *job, const hf_period *period)
{
    static const char infix[] = HF_PERIOD_INFIX "cron-";

    return strncmp(period->name + strlen(job), infix, strlen(infix)) == 0;
}

/* Returns the length of the job's name inside the name of a period, and `length` for any other name. */
static inline size_t job_name_length(const char *name, size_t length)
{
    const char *infix = memmem(name, length, HF_PERIOD_INFIX, strlen(HF_PERIOD_INFIX));

    return infix != NULL && infix != name ? (size_t)(infix - name) : length;
}

/* Such a claim is listed under the job if it waits. If it is held, its owner also has a claim on the job's name. */
static inline bool job_has_claim(const char *job, size_t length, const hf_entry *entry)
{
    return length < entry->name_len && job_name_length(entry->name, entry->name_len) == length &&
           memcmp(entry->name, job, length) == 0;
}

/* A record stands for no work: hf_list_jobs() reads it. Nor does the mark of a companion. */
static inline bool job_is_record(const hf_mark *mark)
{
    return memmem(mark->name, mark->name_len, HF_JOB_INFIX, strlen(HF_JOB_INFIX)) != NULL ||
           companion_is_name(mark->name, mark->name_len);
}

/* Such a claim lasts for two requests, and is no user's lock. */
static inline bool job_writes_record(const hf_entry *entry)
{
    return entry->name_len > strlen(HF_JOB_INFIX) && memcmp(entry->name, HF_JOB_INFIX, strlen(HF_JOB_INFIX)) == 0;
}

#endif
