/* SPDX-License-Identifier: MIT */
/* Reads a job's records and the entries of its history, one at a time. */
#ifndef HF_JOBS_RECORDS_H
#define HF_JOBS_RECORDS_H

#include "core/drivers/series.h"
#include "jobs/values/clock.h"
#include "jobs/values/history.h"

/* One of a job's records (job.h), as it was read. */
typedef struct hf__job_record {
    bool          found;
    hf__period    period;
    hf_mark       mark;     /* without its name */
    int64_t       clock_ms; /* of its writer; 0 for 0.3.0 and earlier */
    hf__job_times times;
} hf__job_record;

/* These return record->found. */
bool hf__series_record(hf__series *s, const char *job, const char *prefix, hf__job_record *record);
bool hf__job_record_parse(hf__job_record *record, const hf_mark *mark);

/* Reads the place of this number in a history, which may have the entry of another run. Returns false for none. */
bool hf__series_entry(hf__series *s, const char *job, bool other, int64_t number, hf__history_entry *entry);

#endif
