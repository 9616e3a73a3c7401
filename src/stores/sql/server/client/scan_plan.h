/* SPDX-License-Identifier: MIT */
/* How often a client scans (see locks/poller.h), and for how long a scan stands in for polls. */
#ifndef HF_STORES_DATABASE_SCAN_PLAN_H
#define HF_STORES_DATABASE_SCAN_PLAN_H

#include <stdbool.h>
#include <stdint.h>

/* A scan that has ended. */
typedef struct hf__db_scan {
    bool    answered;
    bool    whole; /* the poller had room for all rows of the reply */
    int64_t ended_us;
    int64_t server_us; /* its time without the way there and back */
    int64_t waiters;   /* that it has served; at least 1 */
    int64_t polls;     /* that it has saved */
} hf__db_scan;

/* Starts as zero. */
typedef struct hf__db_scan_plan {
    int64_t ended_us;   /* of the last scan */
    int64_t server_us;  /* of the last scan that was quick enough */
    int64_t covered_us; /* until then, the last whole scan stands in for polls */
    int64_t idle_us;    /* when the next scan is due if no woken waiter pays for it */
    int64_t resume_us;  /* after a slow or failed scan, none is sent until then */
    int64_t break_even; /* a poll of so many names takes longer than a scan; 0: unknown */
} hf__db_scan_plan;

void hf__db_scan_plan_update(hf__db_scan_plan *plan, const hf__db_scan *scan);

/* Whether to scan again for so many waiters, though one poll could serve them. `polled_us` is the time of the last
 * poll. A poll ends a series of scans, because it may serve other waiters in the same request. */
bool hf__db_scans_go_on(const hf__db_scan_plan *plan, int64_t waiters, int64_t polled_us);

#endif
