/* SPDX-License-Identifier: MIT */
/*
 * Connections for what stalls the one it is sent on: WAIT holds up all that comes after it on its connection. There is
 * one at first, and another one whenever none is idle, up to a bound; beyond that the least busy is shared.
 *
 * Locks: lanes->mutex, for moments; a connection's is taken under it only when all are to leave a server.
 */
#ifndef HF_REDIS_WAIT_POOL_H
#define HF_REDIS_WAIT_POOL_H

#include <holdfast/store.h>

#include "stores/redis/connection/event_loop.h"
#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/net/endpoint.h"
#include "stores/redis/protocol/config.h"

typedef struct hf__wait_pool hf__wait_pool;

/* Connects to nothing yet. All that is given must outlive it. HF_OK, HF_EEXHAUSTED. */
int  hf__wait_pool_open(hf__wait_pool **pool, const hf__redis_config *config, hf__endpoint *endpoint,
                        const hf_store_env *env, hf__event_loop *loop, hf_error *err);
/* In two steps, as hf__conn_end() and hf__conn_free() of each: who is completed by the first may still give back. NULL
 * is allowed. */
void hf__wait_pool_shutdown(hf__wait_pool *pool);
void hf__wait_pool_close(hf__wait_pool *pool);

/* One to be used, and to be given back when nothing that was sent on it stalls any more. NULL: no memory. It lives as
 * long as the lanes do. Does not block. */
hf__multiplexer *hf__wait_pool_get(hf__wait_pool *pool);
void             hf__wait_pool_put(hf__wait_pool *pool, const hf__multiplexer *mux);

/* As hf__conn_leave(), for each. NULL is allowed */
void hf__wait_pool_switch_server(hf__wait_pool *pool, const hf_error *cause);

#endif
