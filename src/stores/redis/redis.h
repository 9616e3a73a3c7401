/* SPDX-License-Identifier: MIT */
/* The state of a Redis store, shared by redis.c and redlock_server.c. */
#ifndef HF_REDIS_STORE_H
#define HF_REDIS_STORE_H

#include "stores/redis/locks/locks.h"
#include "stores/redis/routing/single.h"

typedef struct hf__redis_store {
    hf__redis  redis;
    hf__single single; /* the router, except in a cluster */

    /* Runs list, break and check. Chosen together with the router. */
    int (*run_admin)(hf__router *router, hf_request *request);
} hf__redis_store;

/* Opens a store whose config and event loop are set. If deadline_us is 0, the first command connects. */
[[nodiscard]] int hf__redis_start(hf__redis_store *store, int64_t deadline_us, hf_error *err);

/* Undoes hf__redis_start(), and completes all pending requests. */
void hf__redis_stop(hf__redis_store *store);

#endif
