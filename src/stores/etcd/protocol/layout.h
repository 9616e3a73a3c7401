/* SPDX-License-Identifier: MIT */
/*
 * The keys and values of the store. No I/O. All keys begin with the URL's folder:
 *
 *      NAME/<32 hex>                   a claim; the oldest key holds the lock
 *      NAME/<its lease in hex>         a claim of Go's concurrency.Mutex or of etcdctl lock
 *      _holdfast/clients/<32 hex>      the guard of a client; see session.h
 *      _holdfast/once/NAME             a mark
 */
#ifndef HF_ETCD_PROTOCOL_LAYOUT_H
#define HF_ETCD_PROTOCOL_LAYOUT_H

#include <holdfast/store.h>

#include "stores/etcd/protocol/txn.h"
#include "stores/shared/mark_rule.h"

#define HF__ETCD_FOLDER_MAX 256
#define HF__ETCD_RESERVED "_holdfast/"

typedef struct hf__etcd_key {
    char text[HF__ETCD_FOLDER_MAX + HF_NAME_MAX + 64];
} hf__etcd_key;

/* These fill *key and return its text. `folder` is empty or ends with '/'. An empty suffix gives the prefix of the
 * name's claims, an empty name that of all marks, and a NULL client that of all guards. */
const char *hf__etcd_claim_key(hf__etcd_key *key, const char *folder, const char *name, const char *suffix);
const char *hf__etcd_mark_key(hf__etcd_key *key, const char *folder, const char *name);
const char *hf__etcd_guard_key(hf__etcd_key *key, const char *folder, const hf_id *client);

/* The prefix of guards and marks. */
const char *hf__etcd_reserved_key(hf__etcd_key *key, const char *folder);

bool hf__etcd_is_reserved(const char *folder, hf__bytes key);

/* These numbers are stored. */
typedef enum hf__etcd_state {
    HF__ETCD_ACTIVE = 0,   /* a claim on its client's lease */
    HF__ETCD_KEPT = 1,     /* a released claim that keeps the name taken */
    HF__ETCD_DETACHED = 2, /* the claim of a token */
    HF__ETCD_TRIED = 3,    /* a mark that counts tries */
    HF__ETCD_DONE = 4,     /* a mark with a result */
} hf__etcd_state;

/* The value of a claim or a mark. */
typedef struct hf__etcd_value {
    hf_id          id; /* of the claim */
    hf__etcd_state state;
    enum hf_kind   kind; /* 0: another library's claim */
    enum hf_mode   mode;
    int64_t        limit, weight;
    int64_t        fence;      /* 0: the revision that wrote this value */
    int64_t        lease_ms;   /* counted from the write */
    hf_holder      holder;     /* left_ms is an estimate from the wall clocks of writer and reader */
    int64_t        written_ms; /* as read: on the writer's wall clock */
    int64_t        end_ms;     /* on the servers' wall clock; 0: only the lease ends the key */
    int64_t        term;       /* in which that lease was granted */
    int64_t        tries;
    unsigned char  digest[HF_DIGEST_SIZE];
    hf__bytes      result;
} hf__etcd_value;

hf__etcd_value hf__etcd_value_of(const hf_store_env *env, const hf_claim *claim);
void           hf__etcd_put_value(hf__buffer *txn, const char *key, int64_t lease, const hf__etcd_value *value);
void           hf__etcd_put_guard(hf__buffer *txn, const char *key, int64_t lease);

/* Returns false, with *value zeroed, if Holdfast did not write the bytes. Numbers are clamped to their ranges. */
bool hf__etcd_value_read(hf__etcd_value *value, hf__bytes bytes);

/* The mark has no name yet. */
hf__stored_mark hf__etcd_mark_of(const hf__etcd_value *value);

#endif
