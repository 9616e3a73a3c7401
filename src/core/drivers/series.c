/* SPDX-License-Identifier: MIT */
/* See series.h. */
#include "core/drivers/series.h"

#include <stddef.h>
#include <string.h>

#include "core/client/call.h"
#include "core/values/job.h"

bool hf__series_run(hf__series *s, hf_request *request)
{
    if (s->status == HF_OK)
        s->status = hf__call_admin(s->client, request, &s->err);
    return s->status == HF_OK;
}

int hf__series_end(const hf__series *s, hf_error *err)
{
    if (s->status != HF_OK && err != NULL)
        *err = s->err;
    return s->status;
}

void hf__series_ignore_refusal(hf__series *s)
{
    if (s->status == HF_EREFUSED && !hf_error_is_temporary(&s->err))
        s->status = HF_OK;
}

static bool copy_mark(const hf_mark *mark, void *copy)
{
    *(hf_mark *)copy = *mark;
    return false;
}

hf_mark hf__series_mark(hf__series *s, const char *name)
{
    hf_mark mark = {0};

    hf__series_run(s,
                   &(hf_request){.verb = HF_VERB_LIST_MARKS, .name = name, .each_mark = copy_mark, .each_arg = &mark});
    return mark;
}

static bool copy_holder(const hf_entry *entry, void *copy)
{
    if (entry->held)
        *(hf_entry *)copy = *entry;
    return !entry->held;
}

hf_entry hf__series_holder(hf__series *s, const char *name)
{
    hf_entry holder = {0};

    hf__series_run(s, &(hf_request){.verb = HF_VERB_LIST, .name = name, .each = copy_holder, .each_arg = &holder});
    return holder;
}

bool hf__job_record_parse(hf__job_record *record, const hf_mark *mark)
{
    *record = (hf__job_record){.mark = *mark};
    record->found = hf__job_note_parse(&record->period, &record->clock_ms, mark->holder.note);
    if (record->found)
        record->times = hf__job_times_of(&record->period, record->clock_ms, &mark->holder);
    return record->found;
}

bool hf__series_record(hf__series *s, const char *job, const char *prefix, hf__job_record *record)
{
    char    name[HF_NAME_MAX + 1];
    hf_mark mark = {0};

    if (strlen(job) <= HF_JOB_NAME_MAX)
        mark = hf__series_mark(s, hf__job_record_name(name, job, prefix));
    return hf__job_record_parse(record, &mark);
}

bool hf__series_entry(hf__series *s, const char *job, bool other, int64_t number, hf__history_entry *entry)
{
    char    name[HF_NAME_MAX + 1];
    hf_mark mark = hf__series_mark(s, hf__history_name(name, job, other, number));
    bool    found = hf__history_parse(entry, &mark.holder);

    entry->other = other;
    return found;
}
