/* SPDX-License-Identifier: MIT */
/*
 * The session: one lease for all claims of a client, and the guard, a key on that lease.
 *
 * etcd may execute a request long after it has timed out. A late attempt would create a key that no caller releases,
 * and the session would keep that key alive. So an attempt is conditional on the guard's revision. The client deletes
 * the guard together with any claim whose attempt is in doubt, and the next attempt writes a new one.
 *
 * Before etcd 3.4.42, 3.5.28 and 3.6.9, a member that was paused may answer with old data. A holder that has lost its
 * lock then learns of the loss one renewal later than usual.
 */
#ifndef HF_ETCD_SESSION_SESSION_H
#define HF_ETCD_SESSION_SESSION_H

#include "stores/etcd/session/operation.h"

hf__etcd_session hf__etcd_session_now(hf__etcd *etcd);

/* When the next keepalive is due; HF_NEVER_US without a lease. */
int64_t hf__etcd_session_due_us(const hf__etcd_session *session);

/* How long a key on `lease` is certain to last. 0 unless that is the session's lease. */
int64_t hf__etcd_session_validity_ms(const hf__etcd_session *session, int64_t lease);

/* Provides a session with a guard, whose keepalive is not overdue. Usually it makes no call. */
[[nodiscard]] int hf__etcd_session_ensure(hf__etcd_op *op, hf__etcd_session *session);

/* Sends a keepalive if one is due or `force` is set. If the lease is gone, the session ends and the result is HF_OK. */
[[nodiscard]] int hf__etcd_session_renew(hf__etcd_op *op, bool force);

/* Reports that the guard with this revision is gone. */
void hf__etcd_session_guard_lost(hf__etcd *etcd, int64_t guard);

#endif
