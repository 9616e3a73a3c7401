/* SPDX-License-Identifier: MIT */
/* Histograms, and the sum of several clients' statistics. */
#ifndef HF_CORE_STATS_H
#define HF_CORE_STATS_H

#include <holdfast.h>

void hf__histogram_add(hf_histogram *histogram, int64_t us);

void hf__snapshot_merge(hf_snapshot *sum, const hf_snapshot *more);

/* Adds up the rows that have the same label. Returns the number of rows that remain. */
size_t hf__prefix_waits_merge(hf_prefix_waits rows[], size_t count);

#endif
