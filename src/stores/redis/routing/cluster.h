/* SPDX-License-Identifier: MIT */
/*
 * The nodes of a Redis cluster and which of them has which slot. The view is asked for when the store is opened, and
 * again when something shows that it is out of date: a node that says MOVED, one that cannot be reached or is silent.
 * One question at a time is under way, and not more than a few a second. It goes over a connection of its own, to any
 * node that is known, also to replicas.
 *
 * A node lives as long as it has slots or somebody has it. What comes too early to be sent waits here (hf__trip). All
 * this is a part of the store's pump, and blocks nothing.
 *
 * Locks: cluster->mutex, for moments, and never in a system call that blocks. The pump's and that of a node's news are
 * taken under it; a connection's, whose driver may be telling of a doubt, is not. Doubts take no lock.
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

/* Learns the cluster from any of config->hosts; blocks until deadline_us at most. What is given must outlive it. HF_OK,
 * HF_EUNREACHABLE, HF_EREFUSED (password, rights; that is no cluster), HF_EEXHAUSTED. */
int hf__cluster_open(hf__router **router, const hf__redis_config *config, const hf_store_env *env, hf__event_loop *loop,
                     int64_t deadline_us, hf_error *err);

/* Who has the slot, as far as we know: to be left. Where nobody has it, any node, which says so. */
hf__node *hf__cluster_node(hf__cluster *cluster, int slot);
void      hf__cluster_unref(hf__node *node);

/* The node that another one, `from`, named; to be left. By MOVED it has the slot from now on. */
hf__node *hf__cluster_follow(hf__cluster *cluster, const hf__redirect *redirect, const hf__node *from);

/* The masters that have slots, each to be left: how many. *uncovered: how many slots nobody has. */
size_t hf__cluster_masters(hf__cluster *cluster, hf__node **nodes, size_t max, size_t *uncovered);

#endif
