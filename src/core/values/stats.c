/* SPDX-License-Identifier: MIT */
/* Histograms with power-of-two buckets. */
#include "core/values/stats.h"

#define BUCKETS (sizeof((hf_histogram *)0)->bucket / sizeof((hf_histogram *)0)->bucket[0])

void hf__histogram_add(hf_histogram *histogram, int64_t us)
{
    size_t i = 0;

    if (us < 0)
        us = 0;
    while (i < BUCKETS - 1 && us >= INT64_C(1) << i)
        i++;
    histogram->bucket[i]++;
    histogram->count++;
    histogram->sum_us += (uint64_t)us;
}
