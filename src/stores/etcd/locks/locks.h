/* SPDX-License-Identifier: MIT */
/* The operations on claims. Each fills in the request's verdict or renewals, and returns its status. */
#ifndef HF_ETCD_LOCKS_LOCKS_H
#define HF_ETCD_LOCKS_LOCKS_H

#include "stores/etcd/session/operation.h"

[[nodiscard]] int hf__etcd_attempt(hf__etcd_op *op, hf_request *request);
[[nodiscard]] int hf__etcd_release(hf__etcd_op *op, hf_request *request);
[[nodiscard]] int hf__etcd_renew(hf__etcd_op *op, hf_request *request);

#endif
