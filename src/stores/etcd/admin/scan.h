/* SPDX-License-Identifier: MIT */
/* Reads many keys, page by page. */
#ifndef HF_ETCD_ADMIN_SCAN_H
#define HF_ETCD_ADMIN_SCAN_H

#include "stores/etcd/session/operation.h"

typedef struct hf__etcd_scan {
    const char *prefix;
    bool        keys_only; /* otherwise all pages are read as of one revision */

    /* Returns false to stop. It must make no call with the scan's operation. */
    bool (*each)(const hf__etcd_kv *kv, void *arg);

    /* Follows each page of `count` keys, and may make calls. Returns false to stop. May be NULL. */
    bool (*after_page)(size_t count, void *arg);

    void *arg;
} hf__etcd_scan;

/* Visits the keys with the prefix in order. It passes over the reserved keys, unless the prefix is reserved itself. */
[[nodiscard]] int hf__etcd_scan_run(hf__etcd_op *op, const hf__etcd_scan *scan);

#endif
