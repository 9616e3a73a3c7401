/* SPDX-License-Identifier: MIT */
/* The known defects of etcd's releases. docs/stores/etcd.md lists them too. */
#ifndef HF_ETCD_ADMIN_VERSION_H
#define HF_ETCD_ADMIN_VERSION_H

#include "stores/shared/findings.h"

/* Reports each defect that this version has, or else that it is fine. A single server is free of some defects. */
void hf__etcd_report_version(hf__findings *findings, const char *host, const char *version, bool is_cluster);

#endif
