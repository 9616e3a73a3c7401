/* SPDX-License-Identifier: MIT */
/* The part of a check that estimates how much of the servers' heap the marks take. It reads no mark's data. */
#ifndef HF_ZOOKEEPER_ADMIN_CENSUS_H
#define HF_ZOOKEEPER_ADMIN_CENSUS_H

#include "stores/shared/findings.h"
#include "stores/zookeeper/session/operation.h"

/* op->state begins with this, zeroed. */
typedef struct hf__zk_census {
    int64_t     marks;  /* expired ones too */
    int64_t     bytes;  /* of heap */
    hf__address server; /* to ask for its heap; `len` is 0 if there is none */
} hf__zk_census;

/* Under the mutex. The operation is ready when the census is complete. */
void hf__zk_census_start(hf__zk_op *op);

/* Without the mutex. May block until until_us. */
void hf__zk_census_report(const hf__zk_census *census, hf__findings *findings, int64_t until_us);

#endif
