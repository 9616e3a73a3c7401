/* SPDX-License-Identifier: MIT */
/*
 * A pool of connections for WAIT, which blocks all later commands on its connection. The pool adds a connection
 * whenever none is idle, up to a limit. Beyond that, callers gather on the one whose WAIT is the oldest, and so should
 * return first.
 *
 * Locks: pool->mutex is held briefly. Only hf__wait_pool_switch_server() takes a multiplexer's mutex under it.
 */
#ifndef HF_REDIS_WAIT_POOL_H
#define HF_REDIS_WAIT_POOL_H

#include <holdfast/store.h>

#include "stores/net/event_loop.h"
#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/net/endpoint.h"
#include "stores/redis/protocol/config.h"

typedef struct hf__wait_pool hf__wait_pool;

/* One connection of a pool. It lives as long as the pool. */
typedef struct hf__wait_entry {
    hf__multiplexer        *mux;
    const hf__redis_config *config;
    hf__endpoint           *endpoint;
    atomic_uint             users;    /* commands and batches */
    atomic_int_least64_t    begun_us; /* when the entry was added, or has sent its latest batch */
} hf__wait_entry;

/* Does not connect yet. The arguments must outlive the pool. Returns HF_OK or HF_EEXHAUSTED. */
[[nodiscard]] int hf__wait_pool_open(hf__wait_pool **pool, const hf__redis_config *config, hf__endpoint *endpoint,
                                     const hf_store_env *env, hf__event_loop *loop, hf_error *err);
/* Shut down, then free, all multiplexers. Completions may still put their entries back between the two. NULL is
 * allowed. */
void              hf__wait_pool_shutdown(hf__wait_pool *pool);
void              hf__wait_pool_close(hf__wait_pool *pool);

/* Returns an entry, or NULL if none can be added. Does not block. */
[[nodiscard]] hf__wait_entry *hf__wait_pool_get(hf__wait_pool *pool);

/* These take no lock. Each hf__wait_pool_get() and each batch ends with one hf__wait_entry_put(). */
void hf__wait_entry_begin_batch(hf__wait_entry *entry);
void hf__wait_entry_put(hf__wait_entry *entry);

/* Calls hf__multiplexer_switch_server() on each multiplexer. NULL is allowed. */
void hf__wait_pool_switch_server(hf__wait_pool *pool, const hf_error *cause);

#endif
