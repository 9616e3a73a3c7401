/* SPDX-License-Identifier: MIT */
/*
 * Reads all marks for a sweep, a page at a time. The order is random, so that a scan that stops early has read a fair
 * sample. Call under the mutex.
 */
#ifndef HF_ZOOKEEPER_SESSION_MARK_SCAN_H
#define HF_ZOOKEEPER_SESSION_MARK_SCAN_H

#include "stores/zookeeper/marks/mark.h"
#include "stores/zookeeper/session/operation.h"

#define HF__ZK_PAGE_MAX 64 /* with the largest results, other replies wait behind 4 MiB */

typedef struct hf__zk_scanned {
    const char            *path;
    const char            *bucket_path;
    int                    bucket_version; /* read before the mark */
    enum hf__zk_mark_state state;
    hf__stored_mark        mark;
} hf__zk_scanned;

/* op->state begins with this. The caller zeroes it and sets the two steps. */
typedef struct hf__zk_scan {
    hf__zk_step   *on_page; /* must call hf__zk_scan_next() or end the operation */
    hf__zk_step   *on_complete;
    hf__zk_scanned page[HF__ZK_PAGE_MAX];
    size_t         page_count;
    int64_t        now_ms;
    bool           local_clock; /* this user may not write, so now_ms is not the servers' time */
    char          *buckets[HF__ZK_BUCKETS];
    size_t         bucket_count, buckets_listed;
    hf__buffer     todo; /* for each listed mark: a byte that indexes `buckets`, the path and a NUL */
    size_t         next; /* offset in `todo` */
} hf__zk_scan;

void hf__zk_scan_start(hf__zk_op *op);
void hf__zk_scan_next(hf__zk_op *op);
void hf__zk_scan_finish(hf__zk_scan *scan);

/* Ends the operation if its batch has lost the connection. Nodes that this user may not read are only skipped. */
bool hf__zk_scan_fail_if_lost(hf__zk_op *op);

#endif
