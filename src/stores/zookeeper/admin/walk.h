/* SPDX-License-Identifier: MIT */
/*
 * Collects the claims of one name, or of all names. The walk lists the folders and fetches the contenders' data. Its
 * result is one entry per claim, with the paths of its nodes, sorted by folder and queue order.
 */
#ifndef HF_ZOOKEEPER_ADMIN_WALK_H
#define HF_ZOOKEEPER_ADMIN_WALK_H

#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/state.h"

/* A contender's node. */
typedef struct hf__zk_walk_node {
    char            *path; /* full path */
    const char      *child;
    char            *dir; /* the lock's folder */
    int              role;
    bool             queued;       /* semaphore: a queue node, not a permit */
    bool             kazoo_permit; /* named like a Kazoo permit; may also be a folder */
    int64_t          number, czxid;
    hf_id            id;
    hf__zk_node_data data;
    bool             exists;   /* it still existed when its data was fetched */
    bool             selected; /* break has added it to the batch */
} hf__zk_walk_node;

typedef struct hf__zk_entry {
    hf_entry entry;        /* without its name and its place */
    size_t   first, count; /* its range in the walk's `nodes` */
} hf__zk_entry;

typedef struct hf__zk_walk {
    char            **todo; /* folders to list */
    size_t            todo_count, todo_capacity, next;
    size_t            batch_size; /* calls in the current batch */
    hf__zk_walk_node *nodes;
    size_t            node_count, node_capacity, fetched;
    hf__zk_entry     *entries;
    size_t            entry_count;
    bool              all_names, kazoo;
    hf__zk_step      *on_complete; /* runs when the walk is complete */
} hf__zk_walk;

/* Starts a walk. When `on_complete` runs, op->state is the hf__zk_walk. */
void hf__zk_walk_start(hf__zk_op *op, hf__zk_step *on_complete);

#endif
