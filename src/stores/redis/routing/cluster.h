/* SPDX-License-Identifier: MIT */
/*
 * The router for a Redis cluster: its nodes and the owner of each slot. It fetches the topology at open, and again
 * when the topology seems stale: a node replies MOVED, is unreachable or is silent. One refresh runs at a time, a
 * few per second at most.
 *
 * A node lives as long as it has slots or references. Commands that must pause before a retry wait in a list here.
 * This work runs on the event loop and never blocks.
 *
 * Locks: cluster->mutex is held briefly, never during a blocking system call. The mutexes of the event loop and of a
 * listener are taken under it, but not that of a multiplexer. Setting the topology stale takes no lock.
 */
#ifndef HF_REDIS_CLUSTER_H
#define HF_REDIS_CLUSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "stores/redis/routing/node.h"
#include "stores/redis/routing/router.h"
#include "stores/redis/routing/slots.h"

typedef struct hf__cluster hf__cluster;

/* `router` must come from hf__cluster_open(). */
static inline hf__cluster *hf__cluster_of(hf__router *router)
{
    return (hf__cluster *)router;
}

/* Fetches the topology from any of config->hosts. Replies move the deadline. The arguments must outlive the
 * router. Returns HF_OK, HF_EUNREACHABLE, HF_EREFUSED (password, permissions, not a cluster) or HF_EEXHAUSTED. */
[[nodiscard]] int hf__cluster_open(hf__router **router, const hf__redis_config *config, const hf_store_env *env,
                                   hf__event_loop *loop, int64_t deadline_us, hf_error *err);

/* Returns a reference to the slot's owner. If the slot has none, it returns any node, which will report that. */
hf__node *hf__cluster_node(hf__cluster *cluster, int slot);
void      hf__cluster_unref(hf__node *node);

/* Returns a reference to the node that `from` redirected to, or NULL if out of memory or closing. MOVED also updates
 * the slot table. */
hf__node *hf__cluster_follow(hf__cluster *cluster, const hf__redirect *redirect, const hf__node *from);

/* Stores references to the masters that have slots, and returns their number. *uncovered counts the slots without an
 * owner. */
size_t hf__cluster_masters(hf__cluster *cluster, hf__node **nodes, size_t max, size_t *uncovered);

#endif
