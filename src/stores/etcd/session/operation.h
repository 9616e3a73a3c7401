/* SPDX-License-Identifier: MIT */
/* An operation serves one request with blocking calls, on one thread. It owns the memory for those calls. */
#ifndef HF_ETCD_SESSION_OPERATION_H
#define HF_ETCD_SESSION_OPERATION_H

#include "stores/etcd/protocol/queue.h"
#include "stores/etcd/session/state.h"

typedef struct hf__etcd_op {
    hf__etcd      *etcd;
    int64_t        begun_us;
    hf__etcd_call  call;
    hf__etcd_queue queue;
    int64_t        term; /* the Raft term in the last reply about keys or about the rest of a lease */
} hf__etcd_op;

hf__etcd_op hf__etcd_op_make(hf__etcd *etcd, int64_t deadline_us, hf_error *err);
void        hf__etcd_op_finish(hf__etcd_op *op);

/* Lets the operation go on while the next `replies` replies arrive, each within the server timeout (contract 25). */
void hf__etcd_op_be_patient(hf__etcd_op *op, size_t replies);

[[nodiscard]] int hf__etcd_no_memory(hf__etcd_op *op);
[[nodiscard]] int
hf__etcd_blocked(hf__etcd_op *op); /* the deadline passed while another operation waited for the server */

/* Sends op->call.request as a transaction. */
[[nodiscard]] int hf__etcd_commit(hf__etcd_op *op);

/* Deletes a key without a transaction, which costs the server less. */
[[nodiscard]] int hf__etcd_delete_alone(hf__etcd_op *op, const char *key, bool *deleted);

/* Deletes a key unless it was written after the revision `modified`. */
[[nodiscard]] int hf__etcd_delete_unchanged(hf__etcd_op *op, const char *key, int64_t modified);

/* Reads the claims of a name into op->queue. */
[[nodiscard]] int hf__etcd_fetch_queue(hf__etcd_op *op, const char *name);

#endif
