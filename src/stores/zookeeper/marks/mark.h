/* SPDX-License-Identifier: MIT */
/*
 * Calls that read and write marks. Call under the mutex.
 *
 * A mark's lifetime counts from its node's mtime. ZooKeeper has no call for the time, so a reader first writes to the
 * root of the marks and takes that node's mtime. Both times come from the leader. The write also brings the reader's
 * server up to date, as a barrier does.
 */
#ifndef HF_ZOOKEEPER_SESSION_MARK_H
#define HF_ZOOKEEPER_SESSION_MARK_H

#include "stores/zookeeper/protocol/mark_data.h"
#include "stores/zookeeper/session/state.h"

/* The most calls that each function adds to a batch. */
#define HF__ZK_MARK_READ_CALLS 2
#define HF__ZK_MARK_FOLDER_CALLS 3

enum hf__zk_mark_state : int {
    HF__ZK_MARK_ABSENT,
    HF__ZK_MARK_EXPIRED,
    HF__ZK_MARK_LIVE,
    HF__ZK_MARK_INVALID, /* the node has other data */
};

/* The reply's stat.mtime is the servers' time. ZNONODE: the store has no marks. */
hf__zk_call *hf__zk_read_clock(hf__zk_op *op);

/* Reads the clock and then the mark. */
void hf__zk_mark_read(hf__zk_op *op, const char *path);

/* Judges the reply to a get at the servers' time now_ms. */
enum hf__zk_mark_state hf__zk_mark_from_reply(const hf__zk_call *get, int64_t now_ms, hf__stored_mark *mark);

/* The same for a batch that ends with hf__zk_mark_read() for op->claim. Updates the claim's `has_mark`. */
int hf__zk_mark_from_batch(hf__zk_op *op, hf__stored_mark *mark);

/* The mark as the mark rules take it: NULL unless it is live. */
static inline const hf__stored_mark *hf__zk_mark_if_live(int state, const hf__stored_mark *mark)
{
    return state == HF__ZK_MARK_LIVE ? mark : NULL;
}

/* Creates the folders for the mark of op->claim, unless they are known to exist. */
void hf__zk_mark_create_folders(hf__zk_op *op);

/* Records whether they exist, from the outcome of a write into them. */
void hf__zk_mark_note_folders(hf__zk_op *op, int rc);

/* Writes the mark of the request's claim in one multi, which fails unless `node` exists. The first function records
 * the claim's try, if the bucket has this version (-1: any). The second makes the mark done, and deletes the node. */
void hf__zk_mark_write_try(hf__zk_op *op, const char *node, int bucket_version, int64_t tries);
void hf__zk_mark_write_done(hf__zk_op *op, const char *node);

/* Like hf__zk_mark_write_try(), for a release with `try_end`. A mark without tries expires at once. */
void hf__zk_mark_end_try(hf__zk_op *op, const char *node, int bucket_version, int64_t tries);

#endif
