/* SPDX-License-Identifier: MIT */
/* The stats of the buckets give the number of marks, and those of a few marks their size. */
#include "stores/zookeeper/admin/census.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "stores/zookeeper/marks/mark_scan.h"
#include "stores/zookeeper/net/probe.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/session/call.h"

#define SAMPLE_MAX 32
#define NODE_BYTES 330                     /* of heap, besides the node's data, its path and its name */
#define RECENT_WRITES 500                  /* a server keeps two more copies of each, for its followers */
#define FEW_BYTES (INT64_C(4) << 20)       /* no heap is too small for these */
#define DEFAULT_HEAP (INT64_C(1000) << 20) /* of zkServer.sh */

static hf__zk_step on_counted, on_listed, on_sampled;

/* Takes ownership of `path`, which the call keeps. A path that could not be allocated makes the estimate worse. */
static void read_stat(hf__zk_op *op, char *path)
{
    if (path != NULL)
        hf__zk_exists(op, path)->path = path;
}

void hf__zk_census_start(hf__zk_op *op)
{
    hf__zk_census *census = op->state;

    if (op->zk->hosts.count > 0 && !op->zk->config.tls.on)
        census->server = op->zk->hosts.addresses[op->zk->hosts.count - 1];
    if (!hf__zk_batch(op, HF__ZK_BUCKETS, on_counted))
        return;
    for (unsigned i = 0; i < HF__ZK_BUCKETS; i++)
        read_stat(op, hf__zk_bucket_path(op->zk->config.buckets_dir, i));
    hf__zk_batch_sent(op);
}

static void on_counted(hf__zk_op *op)
{
    hf__zk_census *census = op->state;
    hf__zk_call   *fullest = NULL;
    char          *path;

    if (hf__zk_scan_fail_if_lost(op))
        return;
    for (hf__zk_call *call = op->calls; call < op->calls + op->count; call++) {
        if (call->rc != ZOK || call->stat.children <= 0)
            continue;
        census->marks += call->stat.children;
        if (fullest == NULL || call->stat.children > fullest->stat.children)
            fullest = call;
    }
    if (fullest == NULL) {
        hf__zk_op_ready(op);
        return;
    }
    path = fullest->path;
    fullest->path = NULL;
    hf__zk_batch(op, 1, on_listed);
    hf__zk_children(op, path, NULL)->path = path;
    hf__zk_batch_sent(op);
}

static void on_listed(hf__zk_op *op)
{
    const hf__zk_call *bucket = &op->calls[0];
    size_t             count = MIN(bucket->count, SAMPLE_MAX);
    char              *paths[SAMPLE_MAX];

    if (hf__zk_scan_fail_if_lost(op))
        return;
    for (size_t i = 0; i < count; i++)
        paths[i] = hf__zk_join(bucket->path, bucket->names[i * bucket->count / count]);
    if (!hf__zk_batch(op, count, on_sampled)) {
        while (count > 0)
            free(paths[--count]);
        return;
    }
    for (size_t i = 0; i < count; i++)
        read_stat(op, paths[i]);
    hf__zk_batch_sent(op);
}

static void on_sampled(hf__zk_op *op)
{
    hf__zk_census *census = op->state;
    int64_t        bytes = 0, count = 0, copies = census->marks + 2 * MIN(census->marks, RECENT_WRITES);

    if (hf__zk_scan_fail_if_lost(op))
        return;
    for (const hf__zk_call *call = op->calls; call < op->calls + op->count; call++) {
        if (call->rc != ZOK)
            continue;
        bytes += MIN(MAX(call->stat.data_len, 0), 1 << 20);
        bytes += (int64_t)(strlen(call->path) + strlen(hf__zk_basename(call->path)));
        count++;
    }
    census->bytes = copies * (NODE_BYTES + bytes / MAX(count, 1));
    hf__zk_op_ready(op);
}

/* A server needs the rest of its heap for requests, sessions and garbage collection. */
void hf__zk_census_report(const hf__zk_census *census, hf__findings *findings, int64_t until_us)
{
    int64_t bytes = census->bytes, reported = 0, heap;
    int     severity;

    if (bytes <= FEW_BYTES) {
        hf__report(findings, HF_FINE, "marks", "%" PRId64 " on the servers", census->marks);
        return;
    }
    if (census->server.len > 0)
        reported = hf__zk_probe_heap(&census->server, until_us);
    heap = reported > 0 ? reported : DEFAULT_HEAP;
    severity = bytes <= heap / 3 ? HF_FINE : bytes <= heap / 3 * 2 || reported == 0 ? HF_NOTABLE : HF_DANGER;
    hf__report(findings, severity, "marks", "%" PRId64 " take about %" PRId64 " MiB; %s heap is %" PRId64 " MiB%s%s",
               census->marks, bytes >> 20, reported > 0 ? "the server's" : "the default", heap >> 20,
               reported > 0 ? "" : " (this server's is unknown: it did not answer `envi`)",
               severity == HF_FINE
                   ? ""
                   : ", and a server without memory stops; shorten --keep, store smaller results, or raise -Xmx");
}
