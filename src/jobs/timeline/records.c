/* SPDX-License-Identifier: MIT */
/* See records.h. */
#include "jobs/timeline/records.h"

#include <string.h>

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
