/* SPDX-License-Identifier: MIT */
/* Reads many keys, page by page. */
#ifndef HF_ETCD_ADMIN_SCAN_H
#define HF_ETCD_ADMIN_SCAN_H

#include "stores/etcd/session/operation.h"

/* Returns false to stop. It must make no call with the scan's operation. */
typedef bool hf__etcd_scan_fn(const hf__etcd_kv *kv, void *arg);

/* Calls `each` for the keys with this prefix, in order and as of one revision. It passes over the reserved keys, unless
 * the prefix is reserved itself. */
int hf__etcd_scan(hf__etcd_op *op, const char *prefix, hf__etcd_scan_fn *each, void *arg);

#endif
