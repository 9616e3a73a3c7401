/* SPDX-License-Identifier: MIT */
/* One server of a Redlock. See redlock_server.h. */
#include "stores/redis/redlock_server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "stores/redis/protocol/reason.h"
#include "stores/redis/redis.h"

int hf__redlock_server_open(hf_store **opened, const hf_url *url, const hf_store_env *env, hf__event_loop *loop,
                            hf_error *err)
{
    hf__redis_store *store = calloc(1, sizeof *store);
    int              status;

    *opened = NULL;
    if (store == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a Redis client");
    store->redis.base = (hf_store){.ops = &hf__redis_ops, .env = env, .caps = hf__redis_ops.caps};
    store->redis.loop = loop;
    status = hf__redis_config_read(&store->redis.config, url, env, err);
    store->redis.config.is_redlock_server = true;
    if (status == HF_OK && store->redis.config.replicas > 0)
        status = hf__fail(err, HF_EINVALID, "replicas= cannot be used with redlock, whose servers are independent");
    store->redis.config.replicas = 0;
    if (status == HF_OK)
        status = hf__redis_start(store, 0, err);
    if (status != HF_OK) {
        hf__redis_config_finish(&store->redis.config);
        free(store);
        return status;
    }
    *opened = &store->redis.base;
    return HF_OK;
}

void hf__redlock_server_shutdown(hf_store *base)
{
    hf__multiplexer_shutdown(((hf__redis_store *)base)->single.node.mux);
}

void hf__redlock_server_close(hf_store *base)
{
    hf__redis_store *store = (hf__redis_store *)base;

    if (store == NULL)
        return;
    hf__redis_stop(store);
    hf__redis_config_finish(&store->redis.config);
    free(store);
}

hf__multiplexer *hf__redlock_server_mux(hf_store *base)
{
    return ((hf__redis_store *)base)->single.node.mux;
}

const char *hf__redlock_server_name(const hf_store *base, char *text, size_t size)
{
    const hf__redis_config *config = &((const hf__redis *)base)->config;

    if (config->path != NULL)
        snprintf(text, size, "%s", config->path);
    else
        snprintf(text, size, strchr(config->hosts[0].name, ':') != NULL ? "[%s]:%s" : "%s:%s", config->hosts[0].name,
                 config->hosts[0].port);
    return text;
}

size_t hf__redlock_server_reason(char *text, size_t size, const char *name, const char *reason)
{
    return hf__reason_add(text, size, " ", name, reason);
}
