/* SPDX-License-Identifier: MIT */
/*
 * Connects to the first host and address that accepts the client. Several candidates race (race.h), each with the
 * whole timeout. A silent one delays the next by the stagger (base/io/stagger.h). Each prolongs the whole wait, so
 * they follow each other faster if they would not all start within a quarter of the timeout.
 */
#ifndef HF_STORES_DATABASE_FAILOVER_H
#define HF_STORES_DATABASE_FAILOVER_H

#include <stdatomic.h>
#include <stdbool.h>

#include <holdfast.h>

#include "stores/sql/server/driver/patience.h"

typedef struct hf__host {
    char *name;
    bool  resolve; /* false for a Unix socket, or if the address is given beside the name */
} hf__host;

typedef struct hf__failover {
    const hf__host *hosts;
    int             count;
    atomic_int     *last; /* the last candidate that worked, which is tried first; initially 0 */
    size_t          size; /* of a connection, which starts zeroed and may be moved */

    /* Connects to this host, possibly on another thread. `address` is NULL unless the name was resolved. After
     * HF_EUNREACHABLE the next candidate is tried. */
    int (*connect)(void *conn, void *arg, int host, const char *address, hf__patience *patience, hf_error *err);
    void (*close)(void *conn);
    void *arg;
} hf__failover;

/* Returns HF_OK, or the error of the first host that was tried. */
[[nodiscard]] int hf__failover_connect(const hf__failover *failover, void *conn, const hf__patience *patience,
                                       hf_error *err);

#endif
