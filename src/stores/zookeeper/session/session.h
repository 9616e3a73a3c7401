/* SPDX-License-Identifier: MIT */
/*
 * Opens and closes the session, and runs the store's two threads.
 *
 * The session thread keeps the store connected (connect.h). The timer thread enforces deadlines and leases.
 */
#ifndef HF_ZOOKEEPER_SESSION_SESSION_H
#define HF_ZOOKEEPER_SESSION_SESSION_H

#include "stores/zookeeper/session/state.h"

/* Starts the threads, and waits for a session while the servers answer. Call without the mutex. */
[[nodiscard]] int hf__zk_session_open(hf__zk *zk, hf_error *err);

/* Closes the session and stops the threads. Call without the mutex. */
void hf__zk_session_close(hf__zk *zk);

#endif
