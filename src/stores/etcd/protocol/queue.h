/* SPDX-License-Identifier: MIT */
/* The queue of a name: its claims in the order of their creation, and the key that a waiter watches. No I/O. */
#ifndef HF_ETCD_PROTOCOL_QUEUE_H
#define HF_ETCD_PROTOCOL_QUEUE_H

#include "base/id.h"
#include "stores/etcd/protocol/layout.h"
#include "stores/shared/queue_rule.h"

typedef struct hf__etcd_entry {
    char           suffix[HF_ID_HEX]; /* the part of the key after NAME/ */
    int64_t        created, modified, lease;
    hf__etcd_value value;
} hf__etcd_entry;

typedef struct hf__etcd_queue {
    hf__etcd_entry *entries;
    size_t          count;
    size_t          other_keys; /* keys directly below NAME/ that are no claims */
} hf__etcd_queue;

/* The change that a waiter needs before another attempt can succeed. */
typedef struct hf__etcd_blocker {
    char    suffix[HF_ID_HEX]; /* of the key to watch; empty: all keys of the name */
    int64_t changes;           /* the least number of changes */
    int64_t revision;          /* at which the waiter was refused */
} hf__etcd_blocker;

/* Returns false unless the key is a claim. Then *name is the part of the key before its last '/'. */
bool hf__etcd_entry_read(hf__etcd_entry *entry, const hf__etcd_kv *kv, hf__bytes *name);

/* Replaces the queue by the claims directly below `prefix`. The array has one spare entry at its end. Returns false
 * if out of memory. */
bool hf__etcd_queue_read(hf__etcd_queue *queue, hf__bytes range, const char *prefix);
void hf__etcd_queue_finish(hf__etcd_queue *queue);

hf__etcd_entry *hf__etcd_queue_find(const hf__etcd_queue *queue, const hf_id *id);

hf__demand hf__etcd_demand(const hf__etcd_value *value);

/* Returns the number of holders among the first `count` entries. */
size_t hf__etcd_holders(const hf__etcd_entry *entries, size_t count);

/* The oldest claim of Holdfast decides a name's kind and limit. Returns its value if `own` differs, or NULL. */
const hf__etcd_value *hf__etcd_conflict(const hf__etcd_entry *entries, const hf__etcd_entry *own);

/* `own` must be a waiter. */
hf__etcd_blocker hf__etcd_blocker_of(const hf__etcd_entry *entries, const hf__etcd_entry *own);

#endif
