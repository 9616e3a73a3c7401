/* SPDX-License-Identifier: MIT */
/* The operations for operators. Each returns the request's status. */
#ifndef HF_ETCD_ADMIN_ADMIN_H
#define HF_ETCD_ADMIN_ADMIN_H

#include "stores/etcd/session/operation.h"

[[nodiscard]] int hf__etcd_list(hf__etcd_op *op, hf_request *request);
int               hf__etcd_list_marks(hf__etcd_op *op, hf_request *request);
[[nodiscard]] int hf__etcd_break(hf__etcd_op *op, hf_request *request);
[[nodiscard]] int hf__etcd_check(hf__etcd_op *op, hf_request *request);

#endif
