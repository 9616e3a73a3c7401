/* SPDX-License-Identifier: MIT */
/* The meaning of a failed call. */
#ifndef HF_ETCD_NET_ERRORS_H
#define HF_ETCD_NET_ERRORS_H

#include <holdfast.h>

/*
 * Fills *err and returns its status. err->sys is the gRPC code, and is HF__GRPC_UNAUTHENTICATED whenever a new login
 * may help. HF_EUNREACHABLE means that the call may still take effect, and that another try may succeed.
 */
[[nodiscard]] int hf__etcd_error(hf_error *err, const char *address, int code, const char *reason);

/* Returns whether the server itself has refused the call with this gRPC code. */
bool hf__etcd_refused_with(const hf_error *err, int code);

/* Returns whether a transaction was longer than the server's --max-txn-ops. */
bool hf__etcd_too_many_ops(const hf_error *err);

#endif
