/* SPDX-License-Identifier: MIT */
/*
 * The steps that the attempts for all kinds of lock share: the start and the outcomes. Call under the mutex.
 *
 * If one caller asks for an unused name as a mutex, and another at the same moment as a semaphore, both may fail with
 * HF_ECONFLICT.
 */
#ifndef HF_ZOOKEEPER_LOCKS_ATTEMPT_H
#define HF_ZOOKEEPER_LOCKS_ATTEMPT_H

#include "stores/zookeeper/session/state.h"

/* Finds or creates the request's claim. Returns false if the operation has ended or was parked. */
bool hf__zk_attempt_begin(hf__zk_op *op);

/* Counts one more round. After too many, fails the operation and returns false. */
bool hf__zk_next_round(hf__zk_op *op);

/* Forgets the claim's node, which has vanished. If another client removed it, fails the attempt with HF_CANCELLED
 * and returns true. Returns false if the session has ended since, or if the client has accepted servers that may have
 * restarted with older data and lost the node. */
bool hf__zk_fail_if_broken(hf__zk_op *op);

/* These complete an attempt. */
void hf__zk_grant(hf__zk_op *op);
void hf__zk_refuse(hf__zk_op *op, int64_t place); /* reports op->blocker as the holder */

/* These remove the claim's nodes and then end the operation: with op->status if that is a failure, else with
 * op->answer. The data of the node holder_path, if given, describes the holder. */
void hf__zk_withdraw(hf__zk_op *op, const char *holder_path);
void hf__zk_withdraw_conflict(hf__zk_op *op, enum hf_kind kind, int64_t limit);
void hf__zk_withdraw_exhausted(hf__zk_op *op); /* the sequence numbers are used up */
void hf__zk_withdraw_full(hf__zk_op *op);      /* hf__zk_claim_reserve() has failed */

#endif
