/* SPDX-License-Identifier: MIT */
/*
 * The session thread. It closes a broken connection, and dials the servers until one resumes the session or
 * opens a new one. It opens a connection without the mutex, and shares it only after the handshake.
 */
#ifndef HF_ZOOKEEPER_SESSION_CONNECT_H
#define HF_ZOOKEEPER_SESSION_CONNECT_H

#include "stores/zookeeper/session/state.h"

/* The step function of zk->session_loop. `arg` is the store. */
int64_t hf__zk_connect_step(void *arg);

/* Ends the session, if there is a connection to say so. Call without the mutex, after the thread has stopped. */
void hf__zk_connect_end(hf__zk *zk);

#endif
