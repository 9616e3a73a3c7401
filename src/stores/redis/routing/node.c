/* SPDX-License-Identifier: MIT */
/* One server of a store. See node.h. */
#include "stores/redis/routing/node.h"

#include "base/error.h"
#include "stores/redis/connection/wait_pool.h"

int hf__node_init(hf__node *node, const hf__host_port *hosts, size_t count, hf_error *err)
{
    *node = (hf__node){.mux = NULL};
    if (hf__endpoint_init(&node->endpoint, hosts, count))
        return HF_OK;
    return hf__fail(err, HF_EEXHAUSTED, "out of memory for a client");
}

int hf__node_open(hf__node *node, const hf__redis_config *config, const hf_store_env *env, hf__event_loop *loop,
                  int64_t deadline_us, hf_error *err)
{
    bool idle = deadline_us == 0 || node->endpoint.describe_outage != NULL;
    int  status = HF_OK;

    if (config->replicas != 0)
        status = hf__wait_pool_open(&node->wait_pool, config, &node->endpoint, env, loop, err);
    if (status == HF_OK && idle)
        status = hf__multiplexer_new_lazy(&node->mux, config, &node->endpoint, env, loop, err);
    else if (status == HF_OK)
        status = hf__multiplexer_new(&node->mux, config, &node->endpoint, env, loop, deadline_us, err);
    if (status == HF_OK)
        status = hf__listener_open(&node->listener, config, &node->endpoint, env, loop, node->mux, err);
    if (status != HF_OK)
        hf__node_finish(node);
    return status;
}

bool hf__node_confirms(const hf__node *node, const hf__redis_config *config)
{
    const hf__replicas *replicas = &node->endpoint.replicas;

    if (config->replicas != HF__REPLICAS_REPORTED)
        return config->replicas > 0;
    return atomic_load(&replicas->are_connected) || atomic_load(&replicas->are_hidden);
}

/* The entry does not count as busy, or the first acquire would open a second connection. */
hf__multiplexer *hf__node_first_wait_mux(hf__node *node, const hf__redis_config *config)
{
    hf__wait_entry *entry = hf__node_confirms(node, config) ? hf__wait_pool_get(node->wait_pool) : NULL;

    if (entry == NULL)
        return NULL;
    hf__wait_entry_put(entry);
    return entry->mux;
}

/* An unconfirmed grant is released through the main multiplexer, and then returns its entry. The pool therefore
 * shuts down before that multiplexer does, and is freed later. */
void hf__node_shutdown(hf__node *node)
{
    hf__wait_pool_shutdown(node->wait_pool);
    hf__multiplexer_shutdown(node->mux);
}

/* The order matters: completing an attempt uses the listener, and the listener uses the multiplexer. */
void hf__node_finish(hf__node *node)
{
    hf__node_shutdown(node);
    hf__listener_close(node->listener);
    hf__wait_pool_close(node->wait_pool);
    hf__multiplexer_free(node->mux);
    hf__endpoint_finish(&node->endpoint);
    *node = (hf__node){.mux = NULL};
}
