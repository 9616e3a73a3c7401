/* SPDX-License-Identifier: MIT */
/*
 * Each election starts all leases anew. So a mark, a token or a kept name records its end, and clients enforce it.
 *
 * A key is overdue if the Raft term has changed since its lease was granted, and its time is over both by the clients'
 * clocks and by the servers'. One wrong clock therefore never ends a key early. Without the servers' clock, only the
 * lease ends the key.
 */
#ifndef HF_ETCD_SESSION_OVERDUE_H
#define HF_ETCD_SESSION_OVERDUE_H

#include "stores/etcd/session/operation.h"

/* These may ask for the server's clock, but leave op->call as it is. */
void hf__etcd_record_end(hf__etcd_op *op, hf__etcd_value *value, const hf__etcd_lease *lease);
bool hf__etcd_is_overdue(hf__etcd_op *op, const hf__etcd_value *value);

/* Shortens the rest of a key's lease to the time for which no client finds the key overdue. */
int64_t hf__etcd_limit_to_end(hf__etcd_op *op, const hf__etcd_value *value, int64_t left_ms);

/* For a listing: gives a mark's times by the servers' clock, if that of its writer or its reader is wrong. */
void hf__etcd_correct_times(hf__etcd_op *op, hf__etcd_value *value);

#endif
