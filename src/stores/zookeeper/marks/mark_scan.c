/* SPDX-License-Identifier: MIT */
/* See mark_scan.h. */
#include "stores/zookeeper/marks/mark_scan.h"

#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "base/time/clock.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/session/call.h"

static hf__zk_step on_clock_read, on_buckets_listed, on_page_read;

void hf__zk_scan_finish(hf__zk_scan *scan)
{
    for (size_t i = 0; i < scan->bucket_count; i++)
        free(scan->buckets[i]);
    hf__buffer_finish(&scan->todo);
}

static bool add_bucket(hf__zk_scan *scan, const char *buckets_dir, unsigned bucket)
{
    scan->buckets[scan->bucket_count] = hf__zk_bucket_path(buckets_dir, bucket);
    return scan->buckets[scan->bucket_count++] != NULL;
}

/* Takes ownership of `path`. */
static bool add_todo(hf__zk_scan *scan, char *path)
{
    unsigned char bucket = (unsigned char)scan->buckets_listed;
    bool          added =
        path != NULL && hf__buffer_add(&scan->todo, &bucket, 1) && hf__buffer_add(&scan->todo, path, strlen(path) + 1);

    free(path);
    return added;
}

static bool plan_all(hf__zk_scan *scan, const char *buckets_dir)
{
    unsigned first = (unsigned)hf__random_below(HF__ZK_BUCKETS);

    for (unsigned i = 0; i < HF__ZK_BUCKETS; i++)
        if (!add_bucket(scan, buckets_dir, (first + i) % HF__ZK_BUCKETS))
            return false;
    return true;
}

void hf__zk_scan_start(hf__zk_op *op)
{
    if (!plan_all(op->state, op->zk->config.buckets_dir)) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a list of marks");
    } else if (hf__zk_batch(op, 1, on_clock_read)) {
        hf__zk_read_clock(op);
        hf__zk_batch_sent(op);
    }
}

bool hf__zk_scan_fail_if_lost(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (hf__zk_is_lost(rc))
        hf__zk_op_fail_rc(op, rc);
    return hf__zk_is_lost(rc);
}

static void on_clock_read(hf__zk_op *op)
{
    hf__zk_scan       *scan = op->state;
    const hf__zk_call *clock = &op->calls[0];

    if (hf__zk_scan_fail_if_lost(op))
        return;
    scan->local_clock = clock->rc != ZOK;
    scan->now_ms = scan->local_clock ? hf__wall_us() / HF_US_PER_MS : clock->stat.mtime;
    if (clock->rc == ZNONODE)
        scan->on_complete(op);
    else
        hf__zk_scan_next(op);
}

/* Each batch lists twice as many buckets as the last. A small store takes few trips, and a sample of a large one few
 * lists. */
static void list_buckets(hf__zk_op *op, hf__zk_scan *scan)
{
    size_t count = scan->buckets_listed > 0 ? scan->buckets_listed : 1;

    if (!hf__zk_batch(op, count, on_buckets_listed))
        return;
    for (size_t i = scan->buckets_listed; i < scan->bucket_count && op->count < count; i++)
        hf__zk_children(op, scan->buckets[i], NULL);
    hf__zk_batch_sent(op);
}

static bool add_children(hf__zk_scan *scan, const hf__zk_call *children)
{
    const char *bucket = scan->buckets[scan->buckets_listed];
    size_t      first = (size_t)hf__random_below((int64_t)children->count + 1);

    for (size_t i = 0; i < children->count; i++)
        if (!add_todo(scan, hf__zk_join(bucket, children->names[(first + i) % children->count])))
            return false;
    scan->buckets_listed++;
    return true;
}

static void on_buckets_listed(hf__zk_op *op)
{
    hf__zk_scan *scan = op->state;
    bool         added = true;

    if (hf__zk_scan_fail_if_lost(op))
        return;
    scan->todo.len = scan->next = 0;
    for (size_t i = 0; added && i < op->count; i++)
        added = add_children(scan, &op->calls[i]);
    if (added)
        hf__zk_scan_next(op);
    else
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a list of marks");
}

static bool begins_bucket(const hf__zk_scan *scan, size_t index)
{
    return index == 0 || scan->page[index].bucket_path != scan->page[index - 1].bucket_path;
}

static void read_page(hf__zk_op *op, hf__zk_scan *scan)
{
    if (!hf__zk_batch(op, (size_t)2 * HF__ZK_PAGE_MAX, on_page_read))
        return;
    for (scan->page_count = 0; scan->page_count < HF__ZK_PAGE_MAX && scan->next < scan->todo.len; scan->page_count++) {
        hf__zk_scanned *entry = &scan->page[scan->page_count];
        entry->bucket_path = scan->buckets[(unsigned char)scan->todo.bytes[scan->next]];
        entry->path = scan->todo.bytes + scan->next + 1;
        scan->next += 1 + strlen(entry->path) + 1;
        if (begins_bucket(scan, scan->page_count))
            hf__zk_exists(op, entry->bucket_path);
        hf__zk_get(op, entry->path, NULL);
    }
    hf__zk_batch_sent(op);
}

static void on_page_read(hf__zk_op *op)
{
    hf__zk_scan       *scan = op->state;
    const hf__zk_call *call = op->calls, *bucket = op->calls;

    if (hf__zk_scan_fail_if_lost(op))
        return;
    for (size_t i = 0; i < scan->page_count; i++) {
        if (begins_bucket(scan, i))
            bucket = call++;
        scan->page[i].bucket_version = bucket->stat.version;
        scan->page[i].state = hf__zk_mark_from_reply(call++, scan->now_ms, &scan->page[i].mark);
    }
    scan->on_page(op);
}

void hf__zk_scan_next(hf__zk_op *op)
{
    hf__zk_scan *scan = op->state;

    if (scan->next < scan->todo.len)
        read_page(op, scan);
    else if (scan->buckets_listed < scan->bucket_count)
        list_buckets(op, scan);
    else
        scan->on_complete(op);
}
