/* SPDX-License-Identifier: MIT */
/*
 * Removes the containers that this client has created. Call under the mutex.
 *
 * The servers remove only 10,000 empty containers a minute, and a client that locks ever new names creates more. So
 * each new container makes the client delete older ones. That fails without harm if they are in use. The last few are
 * left to the servers.
 */
#ifndef HF_ZOOKEEPER_SESSION_FOLDERS_H
#define HF_ZOOKEEPER_SESSION_FOLDERS_H

#include "stores/zookeeper/session/operation.h"

/* Records the containers that the operation's batch has created. */
void hf__zk_folders_note(const hf__zk_op *op);

void hf__zk_folders_finish(hf__zk *zk);

#endif
