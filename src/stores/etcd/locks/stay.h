/* SPDX-License-Identifier: MIT */
/*
 * Lets a waiter stay in a long queue without reading it (contract 34).
 *
 * A refusal prepares a transaction that has only conditions. They hold while the waiter's key, the mark, and a few keys
 * that suffice to block the waiter are all unchanged.
 */
#ifndef HF_ETCD_LOCKS_STAY_H
#define HF_ETCD_LOCKS_STAY_H

#include "stores/etcd/locks/once.h"

/* Sets claim->still_blocked from op->queue, in which `own` waits. Leaves it empty if too many keys are needed. */
void hf__etcd_stay_prepare(hf__etcd_op *op, const hf_claim *requested, hf__etcd_claim *claim, const hf__etcd_entry *own,
                           const hf__etcd_mark *mark);

/* Sends that transaction, if the request allows it. Sets request->stayed if the conditions hold. */
[[nodiscard]] int hf__etcd_stay(hf__etcd_op *op, hf_request *request, const hf__etcd_claim *claim);

#endif
