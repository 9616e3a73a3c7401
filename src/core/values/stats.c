/* SPDX-License-Identifier: MIT */
#include "core/values/stats.h"

#include <string.h>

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

static void merge_histogram(hf_histogram *sum, const hf_histogram *more)
{
    sum->count += more->count;
    sum->sum_us += more->sum_us;
    for (size_t i = 0; i < BUCKETS; i++)
        sum->bucket[i] += more->bucket[i];
}

void hf__snapshot_merge(hf_snapshot *sum, const hf_snapshot *more)
{
    sum->holds += more->holds;
    sum->waiting += more->waiting;
    sum->undelivered += more->undelivered;
    sum->acquired += more->acquired;
    sum->reentered += more->reentered;
    sum->busy += more->busy;
    sum->cancelled += more->cancelled;
    sum->failed += more->failed;
    sum->released += more->released;
    sum->lost += more->lost;
    sum->renewed += more->renewed;
    sum->renewals += more->renewals;
    sum->attempts += more->attempts;
    sum->releases += more->releases;
    sum->news += more->news;
    sum->server_errors += more->server_errors;
    sum->unanswered += more->unanswered;
    sum->unconfirmed += more->unconfirmed;
    sum->unrecorded += more->unrecorded;
    merge_histogram(&sum->waited, &more->waited);
    merge_histogram(&sum->held, &more->held);
    if (more->lingers_ms > sum->lingers_ms)
        sum->lingers_ms = more->lingers_ms;
}

size_t hf__prefix_waits_merge(hf_prefix_waits rows[], size_t count)
{
    size_t kept = 0;

    for (size_t i = 0; i < count; i++) {
        size_t same = 0;

        while (same < kept && strcmp(rows[same].label, rows[i].label) != 0)
            same++;
        if (same == kept) {
            memmove(&rows[kept++], &rows[i], sizeof *rows);
            continue;
        }
        rows[same].waiting += rows[i].waiting;
        rows[same].waits += rows[i].waits;
        rows[same].waited_us += rows[i].waited_us;
    }
    return kept;
}
