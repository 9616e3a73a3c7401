/* SPDX-License-Identifier: MIT */
/*
 * A job's history is a ring of marks that are never done, called entries. The record of the last run counts the runs,
 * and that number chooses the entry. A run of another period than the current one must leave that record alone, so such
 * runs have a counter and a ring of their own.
 *
 *      #holdfast-job.00:NAME to .23        the entries of runs of the current period
 *      #holdfast-job.other:NAME            counts the other runs
 *      #holdfast-job.24:NAME to .47        their entries
 */
#ifndef HF_JOBS_VALUES_HISTORY_H
#define HF_JOBS_VALUES_HISTORY_H

#include "jobs/values/job.h"

#define HF_HISTORY_PREFIX HF_JOB_INFIX "."
#define HF_HISTORY_OTHER HF_HISTORY_PREFIX "other:"
#define HF_HISTORY_RING 24 /* more than HF_RUNS_MAX, because an acquire that fails at its end uses an entry too */
#define HF_RUN_UNUSED 0    /* the state of such an entry */

typedef struct hf__history_entry {
    int64_t number;
    int     tries; /* the bound that its caller gave, as in contract 33 */
    char    every[16];
    bool    by_store_clock; /* of run.start_ms; otherwise by the clock of its host. It is not stored */
    bool    other;          /* it is from the ring of other periods than the current one. It is not stored */
    hf_run  run;
} hf__history_entry;

/* All entries of a job have names of one length. */
const char *hf__history_name(char name[HF_NAME_MAX + 1], const char *job, bool other, int64_t number);

void hf__history_format(char note[HF_JOB_NOTE_SIZE], const hf__history_entry *entry);
bool hf__history_parse(hf__history_entry *entry, const hf_holder *writer);

#endif
