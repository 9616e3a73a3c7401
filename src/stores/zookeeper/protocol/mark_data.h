/* SPDX-License-Identifier: MIT */
/*
 * The path and the data of a mark's node. No I/O.
 *
 *      ROOT/holdfast%marks/lock-0000000000/BUCKET/NAME
 *
 * Marks lie apart from the locks, because other libraries take each child of a lock's folder for a contender. No lock
 * name maps to "holdfast%marks". The next folder is named like a contender, so that no walk of the locks enters it,
 * whatever the client's version. Buckets keep each list of children short.
 *
 * The data is a header line, the holder's node data (node_data.h), a NUL, and the result. In this file, a
 * mark's info.holder.left_ms counts from the node's mtime.
 */
#ifndef HF_ZOOKEEPER_PROTOCOL_MARK_DATA_H
#define HF_ZOOKEEPER_PROTOCOL_MARK_DATA_H

#include <holdfast/store.h>

#include "base/buffer.h"
#include "stores/shared/mark_rule.h"

#define HF__ZK_MARKS_ROOT "holdfast%marks"
#define HF__ZK_BUCKETS 64

unsigned hf__zk_bucket_of(const char *name, size_t name_len);

/* The caller frees these paths. NULL: out of memory. */
char *hf__zk_buckets_dir(const char *marks_root, int layout);
char *hf__zk_bucket_path(const char *buckets_dir, unsigned bucket);
char *hf__zk_mark_path(const char *buckets_dir, const char *name, size_t name_len);

/* Adds the node's data to `data`. The holder is this client's claim. Returns false when out of memory. */
bool hf__zk_mark_format(const hf__stored_mark *mark, const hf_store_env *env, const hf_claim *claim, hf__buffer *data);

/* Returns false if the data is not a mark's. mark->result points into it. */
bool hf__zk_mark_parse(const char *data, size_t len, hf__stored_mark *mark);

#endif
