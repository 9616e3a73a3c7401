/* SPDX-License-Identifier: MIT */
/* A series of administrative requests, each with its own timeout. After the first failure, the others are not sent. */
#ifndef HF_CORE_SERIES_H
#define HF_CORE_SERIES_H

#include <holdfast/store.h>

#include "core/values/history.h"
#include "core/values/job_clock.h"

typedef struct hf__series {
    hf_client *client;
    int64_t    removed;
    int        status;
    hf_error   err;
} hf__series;

/* One of a job's records (job.h), as it was read. */
typedef struct hf__job_record {
    bool          found;
    hf__period    period;
    hf_mark       mark;     /* without its name */
    int64_t       clock_ms; /* of its writer; 0 for 0.3.0 and earlier */
    hf__job_times times;
} hf__job_record;

bool hf__series_run(hf__series *s, hf_request *request);
int  hf__series_end(const hf__series *s, hf_error *err);

/* An account may be limited to some names, as by resourceNames on Kubernetes. The others then count as absent. */
void hf__series_ignore_refusal(hf__series *s);

/* These return all zero if the name has no mark, or is free. The mark has its bound of tries (contract 33). */
hf_mark  hf__series_mark(hf__series *s, const char *name);
hf_entry hf__series_holder(hf__series *s, const char *name);

/* These return record->found. */
bool hf__series_record(hf__series *s, const char *job, const char *prefix, hf__job_record *record);
bool hf__job_record_parse(hf__job_record *record, const hf_mark *mark);

/* Reads the place of this number in a history, which may have the entry of another run. Returns false for none. */
bool hf__series_entry(hf__series *s, const char *job, bool other, int64_t number, hf__history_entry *entry);

/* The work is then given up, unless its last try is still running. */
static inline bool hf__mark_has_no_try_left(const hf_mark *mark)
{
    return !mark->done && mark->result_len > 0 && mark->tries >= (int64_t)mark->result_len;
}

#endif
