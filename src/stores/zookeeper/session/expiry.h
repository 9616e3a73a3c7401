/* SPDX-License-Identifier: MIT */
/* The end of a session, and its effect on the claims. Call under the mutex. */
#ifndef HF_ZOOKEEPER_SESSION_EXPIRY_H
#define HF_ZOOKEEPER_SESSION_EXPIRY_H

#include "stores/zookeeper/session/state.h"

/* Ends the current session, and lets the session thread open a new one. */
void hf__zk_session_expire(hf__zk *zk);

/* Expires `session` if it is still the current one. For replies with ZSESSIONEXPIRED. */
void hf__zk_session_expire_if_current(hf__zk *zk, int64_t session);

/* Resets the claims of the ended session, whose nodes the server has removed. Notifies their holders and waiters. */
void hf__zk_session_ended(hf__zk *zk);

#endif
