/* SPDX-License-Identifier: MIT */
/*
 * How long the session, and thus a grant, is certain to live. Call under the mutex.
 *
 * The leader expires a session after a session timeout without a heartbeat. It learns directly only of new
 * connections. Followers report their active sessions every half tick. A committed write proves that the follower's
 * earlier reports have arrived, but not that this request was counted. So the timeout runs from the last heartbeat
 * that came at least half a tick before that write was sent. A session timeout is at least two ticks, so half a tick
 * is at most a quarter of it.
 *
 * The write also proves that no other leader had been elected when it was sent. A later one starts the timeout again.
 *
 * Heartbeats are requests and pings that got a reply. The time between two of them is lost to the grant, so the client
 * pings far more often than the session needs.
 */
#ifndef HF_ZOOKEEPER_SESSION_SESSION_VALIDITY_H
#define HF_ZOOKEEPER_SESSION_SESSION_VALIDITY_H

#include "stores/zookeeper/session/state.h"

/* Records a connection whose handshake was sent after start_us. The heartbeats of the last one may not have reached
 * the leader, so they are discarded. */
void hf__zk_record_connect(hf__zk *zk, int64_t start_us);

/* Records that the server received something from this client at from_us or later. */
void hf__zk_record_heartbeat(hf__zk *zk, int64_t from_us);

/* The longest validity: three quarters of the session timeout. */
int64_t hf__zk_validity_max_ms(const hf__zk *zk);

/* How long after the operation's start the session is certain to live. 0 if it has no committed write. */
int64_t hf__zk_validity_ms(const hf__zk_op *op);

/* When to renew a grant that got only validity_ms of its lease_ms: the again_ms of the operation's answer. */
int64_t hf__zk_validity_again_ms(const hf__zk_op *op, int64_t validity_ms, int64_t lease_ms);

#endif
