/* SPDX-License-Identifier: MIT */
/*
 * Revocation, as in Curator's revocable mutexes: another client writes __REVOKE__ into the holder's node.
 *
 * With revoke=heed in the URL, a holder watches its own node and ends its grant when that word appears. The core
 * then reports the loss to the user, who stops working and releases. The same watch reports at once that the node
 * was removed. Call under the mutex.
 */
#ifndef HF_ZOOKEEPER_SESSION_REVOCATION_H
#define HF_ZOOKEEPER_SESSION_REVOCATION_H

#include "stores/zookeeper/session/state.h"

/* Reads the holder's node and watches it. Does nothing without revoke=heed. */
void hf__zk_revocation_watch(hf__zk *zk, hf__zk_claim *claim);

/* After a reconnect: the same for every holder that has no watch. */
void hf__zk_revocation_watch_all(hf__zk *zk);

#endif
