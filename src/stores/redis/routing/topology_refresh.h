/* SPDX-License-Identifier: MIT */
/*
 * Fetches a cluster's topology with CLUSTER SLOTS, one request at a time. It uses a separate connection to any known
 * master or replica, and moves on to the next node if a reply is of no use.
 *
 * There are no locks: after the first request, only the event loop uses this state.
 */
#ifndef HF_REDIS_TOPOLOGY_REFRESH_H
#define HF_REDIS_TOPOLOGY_REFRESH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/routing/slots.h"

typedef struct hf__topology_refresh {
    hf__redis_config        config; /* the store's config, with replicas allowed */
    hf__endpoint            endpoint;
    hf__multiplexer        *mux;
    hf__event_loop         *loop;
    hf__event_source       *source;   /* woken when a request completes */
    hf__slots               topology; /* the latest result */
    const hf__redis_config *seeds;
    size_t                  first_host; /* index of the host to try first */
    unsigned                failures;   /* consecutive */
    hf__command             command;
    char                    text[HF__RESP_SHORT]; /* CLUSTER SLOTS */
    size_t                  len;
    bool                    in_flight;
    atomic_bool             completed;
    redisReply             *reply;
} hf__topology_refresh;

/* A failure leaves nothing to clean up. */
[[nodiscard]] int hf__topology_refresh_open(hf__topology_refresh *refresh, const hf__redis_config *config,
                                            const hf_store_env *env, hf__event_loop *loop, hf__event_source *source,
                                            hf_error *err);
void              hf__topology_refresh_close(hf__topology_refresh *refresh);

/* Fetches the first topology, and blocks meanwhile. Replies move the deadline (store.h, contract 25). */
[[nodiscard]] int hf__topology_refresh_now(hf__topology_refresh *refresh, int64_t deadline_us, hf_error *err);

/* Starts a request. Only one may be in flight. */
void hf__topology_refresh_start(hf__topology_refresh *refresh);

enum hf__topology_result { HF__TOPOLOGY_PENDING = 0, HF__TOPOLOGY_FAILED, HF__TOPOLOGY_UPDATED };

/* Collects the result of a completed request. Returns an enum hf__topology_result. */
int hf__topology_refresh_poll(hf__topology_refresh *refresh);

/* Makes the next request use another node. */
void hf__topology_refresh_rotate(hf__topology_refresh *refresh);

#endif
