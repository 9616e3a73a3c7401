/* SPDX-License-Identifier: MIT */
/*
 * One server of a store: its endpoint, the multiplexer for commands, and the listener for notifications. A store has
 * one node, or one per master of its cluster. The router maps lock names to nodes.
 */
#ifndef HF_REDIS_NODE_H
#define HF_REDIS_NODE_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "stores/net/event_loop.h"
#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/net/endpoint.h"
#include "stores/redis/protocol/config.h"
#include "stores/redis/pubsub/listener.h"
#include "stores/shared/renewal_pace.h"

typedef struct hf__node {
    hf__endpoint     endpoint;
    hf__multiplexer *mux;
    hf__listener    *listener;
    hf__pace         pace;

    struct hf__wait_pool *wait_pool; /* NULL with ?replicas=0 */
} hf__node;

/* The caller may set the endpoint's callbacks between init and open. hf__node_open() connects, as
 * hf__connection_open() does. If deadline_us is 0 or endpoint.describe_outage is set, the first command connects.
 * The arguments must outlive the node. A failure leaves nothing to clean up. */
[[nodiscard]] int hf__node_init(hf__node *node, const hf__host_port *hosts, size_t count, hf_error *err);
[[nodiscard]] int hf__node_open(hf__node *node, const hf__redis_config *config, const hf_store_env *env,
                                hf__event_loop *loop, int64_t deadline_us, hf_error *err);

/* Whether grants go through the wait pool. They do unless the URL or the client's knowledge rules out replicas. */
[[nodiscard]] bool hf__node_confirms(const hf__node *node, const hf__redis_config *config);

/* The multiplexer that the first confirmed grant will use, or NULL if no replica must confirm. The routers connect it
 * in advance, because far from the server an acquire has no time for that. */
hf__multiplexer *hf__node_first_wait_mux(hf__node *node, const hf__redis_config *config);

/* Shutdown completes pending commands and makes new ones fail. If completions may use other nodes, shut all nodes
 * down before finishing any. Nothing is posted after hf__node_finish(). Both accept a node that was never opened. */
void hf__node_shutdown(hf__node *node);
void hf__node_finish(hf__node *node);

#endif
