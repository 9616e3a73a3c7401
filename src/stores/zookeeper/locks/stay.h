/* SPDX-License-Identifier: MIT */
/*
 * Lets a waiter stay in a long queue without listing it (contract 34). It still waits if its own node exists, and the
 * node that it watches too. Call under the mutex.
 */
#ifndef HF_ZOOKEEPER_LOCKS_STAY_H
#define HF_ZOOKEEPER_LOCKS_STAY_H

#include "stores/zookeeper/session/operation.h"

bool hf__zk_may_stay(const hf__zk_op *op);

/* Looks for the two nodes, and reads the mark of a claim with `once`. `step` must call hf__zk_stay_finish(). */
void hf__zk_stay(hf__zk_op *op, hf__zk_step *step);

/* Returns false if the attempt must go on and list the queue. */
bool hf__zk_stay_finish(hf__zk_op *op);

#endif
