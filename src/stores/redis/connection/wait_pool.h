/* SPDX-License-Identifier: MIT */
/*
 * A pool of connections for WAIT, which blocks all later commands on its connection. Each of them is a lane. The pool
 * adds a lane whenever none is idle, up to a limit. Beyond that, callers gather on the lane whose WAIT is the oldest,
 * and so should return first.
 *
 * Locks: pool->mutex is held briefly. Only hf__wait_pool_switch_server() takes a multiplexer's mutex under it.
 */
#ifndef HF_REDIS_WAIT_POOL_H
#define HF_REDIS_WAIT_POOL_H

#include <holdfast/store.h>

#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/net/endpoint.h"
#include "stores/redis/protocol/config.h"
#include "stores/shared/transport/event_loop.h"

typedef struct hf__wait_pool hf__wait_pool;

/* A lane lives as long as its pool. */
typedef struct hf__wait_lane {
    hf__multiplexer        *mux;
    const hf__redis_config *config;
    hf__endpoint           *endpoint;
    atomic_uint             users;    /* commands and batches */
    atomic_int_least64_t    begun_us; /* when the lane was added, or has sent its latest batch */
} hf__wait_lane;

/* Does not connect yet. The arguments must outlive the pool. Returns HF_OK or HF_EEXHAUSTED. */
int  hf__wait_pool_open(hf__wait_pool **pool, const hf__redis_config *config, hf__endpoint *endpoint,
                        const hf_store_env *env, hf__event_loop *loop, hf_error *err);
/* Shut down, then free, all multiplexers. Completions may still put their lanes back between the two. NULL is
 * allowed. */
void hf__wait_pool_shutdown(hf__wait_pool *pool);
void hf__wait_pool_close(hf__wait_pool *pool);

/* Returns a lane, or NULL if none can be added. Does not block. */
[[nodiscard]] hf__wait_lane *hf__wait_pool_get(hf__wait_pool *pool);

/* These take no lock. Each hf__wait_pool_get() and each batch ends with one hf__wait_lane_put(). */
void hf__wait_lane_begin_batch(hf__wait_lane *lane);
void hf__wait_lane_put(hf__wait_lane *lane);

/* Calls hf__multiplexer_switch_server() on each multiplexer. NULL is allowed. */
void hf__wait_pool_switch_server(hf__wait_pool *pool, const hf_error *cause);

#endif
