/* SPDX-License-Identifier: MIT */
/* Writes etcd's TxnRequest, and reads its TxnResponse. No I/O. */
#ifndef HF_ETCD_PROTOCOL_TXN_H
#define HF_ETCD_PROTOCOL_TXN_H

#include "stores/etcd/protocol/protobuf.h"

/* The values are the field numbers of the two branches. */
typedef enum hf__etcd_branch { HF__THEN = 2, HF__ELSE = 3 } hf__etcd_branch;

#define HF__ETCD_TXN_OPS_MAX 128 /* the default of --max-txn-ops */

typedef struct hf__etcd_kv {
    hf__bytes key, value;
    int64_t   created, modified; /* revisions; 0: there is no such key */
    int64_t   lease;
} hf__etcd_kv;

/* Adds the end of the range of all keys with this prefix, which is empty or ends with '/'. */
void hf__etcd_add_prefix_end(hf__buffer *out, int field, const char *prefix);

/* Conditions. The revisions of a missing key are 0. */
void hf__etcd_if_created(hf__buffer *txn, const char *key, int64_t revision);
void hf__etcd_if_modified(hf__buffer *txn, const char *key, int64_t revision);
void hf__etcd_if_empty(hf__buffer *txn, const char *prefix);

void hf__etcd_get(hf__buffer *txn, hf__etcd_branch branch, const char *key);
void hf__etcd_delete(hf__buffer *txn, hf__etcd_branch branch, const char *key);

/* The value is what the caller has added to `txn` from offset `start` on. */
void hf__etcd_put(hf__buffer *txn, const char *key, int64_t lease, size_t start);

/* Members that are zero restrict nothing. */
typedef struct hf__etcd_range {
    const char *prefix;
    hf__bytes   from, to; /* instead of the prefix: the first key, and the first key after the range */
    int64_t     limit, revision, max_created;
    bool        keys_only;
} hf__etcd_range;

void hf__etcd_get_range(hf__buffer *txn, hf__etcd_branch branch, const hf__etcd_range *range);

/* These two read the header of any response. */
int64_t hf__etcd_revision(hf__bytes response);
int64_t hf__etcd_term(hf__bytes response);

bool hf__etcd_succeeded(hf__bytes response);

/* Returns whether the first operation of the branch that ran has deleted a key. */
bool hf__etcd_deleted(hf__bytes response);

/* The same for the next operation, past whose result this advances *response. */
bool hf__etcd_next_deleted(hf__bytes *response);

/* These advance *response past the result of its next read. */
hf__bytes   hf__etcd_next_range(hf__bytes *response);
hf__etcd_kv hf__etcd_next_get(hf__bytes *response);

bool        hf__etcd_range_has_more(hf__bytes range);
int64_t     hf__etcd_range_count(hf__bytes range); /* of all its keys, whatever the limit */
bool        hf__etcd_range_next(hf__bytes *range, hf__etcd_kv *kv);
hf__etcd_kv hf__etcd_kv_read(hf__bytes message);

#endif
