/* SPDX-License-Identifier: MIT */
/*
 * Connects to the first host and address that responds. Each candidate gets a share of the remaining time, so that a
 * silent one cannot use up the deadline.
 */
#ifndef HF_STORES_DATABASE_FAILOVER_H
#define HF_STORES_DATABASE_FAILOVER_H

#include <stdatomic.h>
#include <stdbool.h>

#include <holdfast.h>

typedef struct hf__host {
    char *name;
    bool  resolve; /* false for a Unix socket, or if the address is given beside the name */
} hf__host;

typedef struct hf__failover {
    const hf__host *hosts;
    int             count;
    atomic_int     *last;    /* the last candidate that worked, which is tried first; initially 0 */
    int             stop_fd; /* becomes readable to cancel the call; 0: none */

    /* Connects to this host. `address` is NULL unless the name was resolved. After HF_EUNREACHABLE the next
     * candidate is tried. */
    int (*connect)(void *arg, int host, const char *address, int64_t until_us, hf_error *err);
    void *arg;
} hf__failover;

/* Returns HF_OK, or the error of the first host that was tried. */
int hf__failover_connect(const hf__failover *failover, int64_t deadline_us, hf_error *err);

#endif
