/* SPDX-License-Identifier: MIT */
/* Lets one thread drive several multiplexers at once. Redlock uses this. */
#ifndef HF_REDIS_GROUP_H
#define HF_REDIS_GROUP_H

#include "stores/redis/connection/multiplexer.h"

#define HF__GROUP_MAX 16

/* What is driven over several connections at once; see hf__conns_drive(). */
typedef struct hf__group {
    hf__multiplexer   *muxes[HF__GROUP_MAX];
    size_t             count;
    const atomic_bool *finished; /* as in hf__conn_drive() */
    const atomic_bool *ready;    /* it may be finished any time: by decide(), or by what is still to come */
    void (*decide)(void *arg);   /* finishes what is ready */
    void   *arg;
    int64_t until_us;
    int64_t started_us;
    int64_t linger_us; /* what is ready is left for as long again as it took, and so long at most, for what comes */
    int     wake_fd;   /* an eventfd that no other driver has meanwhile */
} hf__group;

/* Drives commands that were submitted to several connections, until they are finished: leads each connection that
 * nobody leads, with one poll() for all of them, and is told by eventfd of what other threads complete. */
void hf__group_drive(const hf__group *group);

#endif
