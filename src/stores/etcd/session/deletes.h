/* SPDX-License-Identifier: MIT */
/*
 * Deletes the keys of released claims. Each request costs the cluster a write, whatever its size. So while many deletes
 * are in flight, a further one waits a millisecond and takes those that arrive meanwhile into its transaction. If that
 * fails, each delete is repeated alone.
 *
 * Attempts share no transaction. Their claims would have the same revision, which is both their place in the queue and
 * their fence.
 */
#ifndef HF_ETCD_SESSION_DELETES_H
#define HF_ETCD_SESSION_DELETES_H

#include "stores/etcd/session/operation.h"

[[nodiscard]] int hf__etcd_delete_key(hf__etcd_op *op, const char *key, bool *deleted);

#endif
