/* SPDX-License-Identifier: MIT */
/* The statistics that belong to no client. Transactions and guards write them, and the core reports them. */
#ifndef HF_BASE_PROCESS_STATS_H
#define HF_BASE_PROCESS_STATS_H

#include "base/prefixes.h"

typedef struct hf__process_stats {
    hf_process_snapshot counters;
    hf__prefixes        prefixes; /* of transaction locks */
} hf__process_stats;

/* The mutex is a leaf. */
hf__process_stats *hf__process_stats_lock(void);
void               hf__process_stats_unlock(void);

/* Adds 1 to a member of hf_process_snapshot. */
#define HF_COUNT(counter) (hf__process_stats_lock()->counters.counter++, hf__process_stats_unlock())

#endif
