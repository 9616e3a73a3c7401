/* SPDX-License-Identifier: MIT */
/*
 * Deletes expired marks in the background, because servers have TTL nodes only if they are configured to.
 *
 * Each claim on an unmarked name writes to the folder of the buckets. That node's version and mtime thus tell one
 * client when a sweep is due, however short the clients' lives are. A sweep ends when it has met as many live marks
 * as there are such claims between two sweeps. In a steady state at most about half of the marks are expired.
 *
 * When no client runs any more, the last expired marks stay on the servers, but they have no effect.
 */
#ifndef HF_ZOOKEEPER_SESSION_SWEEP_H
#define HF_ZOOKEEPER_SESSION_SWEEP_H

#include "stores/zookeeper/session/state.h"

/* Takes the stat of the folder of the buckets, before and after a claim's write. */
bool hf__zk_sweep_is_due(const hf__zk_stat *before, const hf__zk_stat *after);

/* Under the mutex. Does nothing if this client is already sweeping. */
void hf__zk_sweep_start(hf__zk *zk);

/* Gives a running sweep a moment to end, before the session is closed. Call without the mutex. */
void hf__zk_sweep_await(hf__zk *zk);

#endif
