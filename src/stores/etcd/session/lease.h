/* SPDX-License-Identifier: MIT */
/* etcd's leases. The server counts whole seconds, and has a minimum of about two. */
#ifndef HF_ETCD_SESSION_LEASE_H
#define HF_ETCD_SESSION_LEASE_H

#include "stores/etcd/session/operation.h"

/* Creates a lease of at least ttl_ms. A lost reply leaves a lease without keys, which expires. */
[[nodiscard]] int hf__etcd_lease_grant(hf__etcd_op *op, int64_t ttl_ms, hf__etcd_lease *lease);
[[nodiscard]] int hf__etcd_lease_revoke(hf__etcd_op *op, int64_t id);
[[nodiscard]] int hf__etcd_lease_keep_alive(hf__etcd_op *op, int64_t id, bool *alive);

/* *left_ms is rounded down to seconds, and is negative if the lease is gone. */
[[nodiscard]] int hf__etcd_lease_left(hf__etcd_op *op, int64_t id, int64_t *left_ms);

/*
 * Marks that expire at about the same time share a lease, so that most of them cost no extra call. Such a lease lasts
 * at least ttl_ms from now. hf__etcd_shared_lease_find() makes no call, and returns the id 0 if no lease fits.
 */
hf__etcd_lease    hf__etcd_shared_lease_find(hf__etcd *etcd, int64_t ttl_ms);
[[nodiscard]] int hf__etcd_shared_lease(hf__etcd_op *op, int64_t ttl_ms, hf__etcd_lease *lease);

/* Returns whether `status` says that a lease is gone. The shared leases are then forgotten, and a retry may succeed. */
bool hf__etcd_forget_gone_lease(hf__etcd_op *op, int status);

#endif
