/* SPDX-License-Identifier: MIT */
/*
 * Calls to the server. Call under the mutex. Replies and watch events arrive under the mutex too, on the thread that
 * does the I/O (io.h).
 */
#ifndef HF_ZOOKEEPER_SESSION_CALL_H
#define HF_ZOOKEEPER_SESSION_CALL_H

#include "stores/zookeeper/session/state.h"

/* Each function adds one call to the operation's batch, and returns it. hf__zk_batch_sent() sends the batch. A claim's
 * nodes get op->node_data. */
hf__zk_call *hf__zk_create(hf__zk_op *op, const char *path, const char *data, size_t len, enum hf__zk_node_mode mode);
hf__zk_call *hf__zk_create_claim(hf__zk_op *op, const char *dir, int role);
hf__zk_call *hf__zk_create_permit(hf__zk_op *op, int64_t index); /* `index` counts within the grant */
hf__zk_call *hf__zk_delete(hf__zk_op *op, const char *path);
hf__zk_call *hf__zk_exists(hf__zk_op *op, const char *path);
hf__zk_call *hf__zk_get(hf__zk_op *op, const char *path, hf__zk_watch *watch);
hf__zk_call *hf__zk_set(hf__zk_op *op, const char *path, const char *data, size_t len, int version); /* -1: any */
hf__zk_call *hf__zk_children(hf__zk_op *op, const char *path, hf__zk_watch *watch);

/* Brings a follower up to date with its leader. A leader that has been deposed answers this too, so the reads behind
 * it may only serve as hints. */
hf__zk_call *hf__zk_sync(hf__zk_op *op, const char *path);

/* A write that changes nothing. Its reply proves that a majority still follows the leader, and that the leader knows
 * the session. The reads behind it see all earlier writes. It needs no permission and no quota. */
hf__zk_call *hf__zk_barrier(hf__zk_op *op);

/* One part of a multi. */
typedef struct hf__zk_change {
    int         type; /* HF__ZK_CREATE_OP, HF__ZK_DELETE_OP, HF__ZK_SET_OP or HF__ZK_CHECK_OP */
    const char *path, *data;
    size_t      len;
    int         version;  /* check: -1 is any */
    bool        is_claim; /* create: the claim's node. It must be the last create, and the multi must have a set */
} hf__zk_change;

#define HF__ZK_CHANGES_MAX 5

/* Adds one call that makes all changes or none. Its stat is that of the last set. */
void hf__zk_multi(hf__zk_op *op, const hf__zk_change *changes, size_t count);

/* Adds a failed call, in place of one whose arguments could not be allocated. */
void hf__zk_call_out_of_memory(hf__zk_op *op);

/* Creates a folder of the layout's node type. A failure does not fail the batch, because the folder may exist. */
void hf__zk_create_folder(hf__zk_op *op, const char *path, const char *data);

/* Creates the folder `path` and all its ancestors, from the top. Takes hf__zk_depth(path) calls. */
void hf__zk_create_parents(hf__zk_op *op, const char *path);

/* Gives a call its reply, and continues the operation if that was the last one. May free the call. */
void hf__zk_call_complete(hf__zk_call *call, const hf__zk_reply *reply);

/* True if the call is a write whose outcome a majority of the servers has logged. */
bool hf__zk_is_committed(const hf__zk_call *call);

/* True if the reply to hf__zk_children() contains `name`. */
bool hf__zk_has_child(const hf__zk_call *children, const char *name);

#endif
