/* SPDX-License-Identifier: MIT */
/* Marks (contracts 15 to 17, 22 and 23). Each write is conditional on the holder's key or on the mark's revision. */
#ifndef HF_ETCD_LOCKS_ONCE_H
#define HF_ETCD_LOCKS_ONCE_H

#include "stores/etcd/session/claim.h"

typedef struct hf__etcd_mark {
    hf__etcd_key    key;
    int64_t         modified; /* 0: there is no mark */
    hf__etcd_value  value;    /* its result is valid until the operation's next call */
    hf__stored_mark stored;   /* the value as it was read, for the mark rules */
} hf__etcd_mark;

void hf__etcd_mark_read(hf__etcd_mark *mark, hf__etcd_kv kv);

/* Returns whether the mark ends an attempt. It has then been passed to the core. */
bool hf__etcd_mark_answers(const hf__etcd_mark *mark, hf_request *request, bool would_enter);

/* Adds a write of the mark to an attempt's transaction, so that the server refuses a user who could not complete. The
 * transaction must require that there is no mark. The write is the first try, if that needs no new lease. The function
 * then returns true, and the transaction must also require a free name. Otherwise the write changes nothing. */
bool hf__etcd_add_first_try(hf__etcd_op *op, const hf_claim *requested, const hf__etcd_mark *mark);

/* Counts a grant, unless the mark already does. Clears *found if the claim's key is gone. */
[[nodiscard]] int hf__etcd_count_try(hf__etcd_op *op, const hf_claim *requested, hf__etcd_claim *claim,
                                     const hf__etcd_mark *mark, bool *found);

/* Counts a grant that has no key. Sets *written, unless the mark has changed or the name has a claim. */
[[nodiscard]] int hf__etcd_count_keyless_try(hf__etcd_op *op, const hf_claim *requested, const char *prefix,
                                             const hf__etcd_mark *mark, bool *written);

/* The first step of a release with `try_end`. `claim` may be NULL. */
[[nodiscard]] int hf__etcd_end_try(hf__etcd_op *op, const hf_request *request, const hf__etcd_claim *claim);

/* A release with `complete`. `claim` may be NULL. */
[[nodiscard]] int hf__etcd_complete(hf__etcd_op *op, hf_request *request, hf__etcd_claim *claim);

#endif
