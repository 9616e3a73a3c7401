/* SPDX-License-Identifier: MIT */
/*
 * The entry points of the Redis and Valkey store: open, close, and the dispatch of requests. One implementation
 * serves all schemes: TCP, TLS, Unix socket, Sentinel and cluster.
 */
#include "stores/redis/redis.h"

#include <string.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redis/admin/admin.h"
#include "stores/redis/locks/confirm.h"
#include "stores/redis/locks/operation.h"
#include "stores/redis/routing/cluster.h"

extern const hf_store_ops hf__redis_ops, hf__rediss_ops, hf__redis_unix_ops;
extern const hf_store_ops hf__redis_sentinel_ops, hf__rediss_sentinel_ops;

static bool is_admin(int verb)
{
    return verb == HF_VERB_LIST || verb == HF_VERB_LIST_MARKS || verb == HF_VERB_BREAK || verb == HF_VERB_CHECK;
}

static void run_admin(hf_store *base, hf_request *request)
{
    hf__redis_store *store = (hf__redis_store *)base;

    memset(&request->verdict, 0, sizeof request->verdict);
    hf__redis_complete(request, store->run_admin(store->redis.router, request), NULL);
}

static void begin_renewal(hf__redis *store, hf_request *request)
{
    request->claim = NULL;
    if (request->renew.count == 0 || !hf__confirm_applies(store, request)) {
        hf__redis_renew(store, request, NULL);
    } else if (request->renew.count > 1) {
        hf__redis_renew_confirmed(store, request);
    } else {
        request->claim = request->renew.renewals[0].claim;
        hf__redis_detach(store, request);
    }
}

static void redis_begin(hf_store *base, hf_request *request)
{
    hf__redis *store = (hf__redis *)base;

    memset(&request->verdict, 0, sizeof request->verdict);
    switch (request->verb) {
    case HF_VERB_ATTEMPT:
        hf__redis_attempt(store, request);
        break;
    case HF_VERB_RELEASE:
        hf__redis_release(store, request);
        break;
    case HF_VERB_RENEW:
        begin_renewal(store, request);
        break;
    case HF_VERB_DETACH:
    case HF_VERB_ATTACH:
        hf__redis_detach(store, request);
        break;
    case HF_VERB_LIST:
    case HF_VERB_LIST_MARKS:
    case HF_VERB_BREAK:
    case HF_VERB_CHECK:
        if (!request->driven)
            run_admin(base, request);
        break;
    default:
        request->status =
            hf__fail(&request->err, HF_EUNSUPPORTED, "a Redis store does not support operation %d", request->verb);
        hf__redis_complete(request, request->status, NULL);
    }
}

static void redis_begin_all(hf_store *base, hf_request *const requests[], size_t count)
{
    hf__redis_begin_all((hf__redis *)base, requests, count);
}

static void redis_drive(hf_store *base, hf_request *request)
{
    if (is_admin(request->verb))
        run_admin(base, request);
    else if (request->verb == HF_VERB_RENEW && request->claim == NULL)
        hf__redis_renew_drive(request);
    else
        hf__operation_drive(request);
}

static void redis_watch(hf_store *base, hf_claim *claim, bool dozes)
{
    hf__router *router = ((hf__redis *)base)->router;

    router->ops->watch(router, claim, dozes);
}

static void redis_unwatch(hf_store *base, hf_claim *claim)
{
    hf__router *router = ((hf__redis *)base)->router;

    router->ops->unwatch(router, claim);
}

static void redis_doze(hf_store *base, int64_t until_us)
{
    hf__listener_doze(((hf__redis_store *)base)->single.node.listener, until_us);
}

static void redis_wake(hf_store *base)
{
    hf__listener_wake(((hf__redis_store *)base)->single.node.listener);
}

static int redis_share_input(hf_store *base, int fd)
{
    return hf__multiplexer_share_input(((hf__redis_store *)base)->single.node.mux, fd);
}

static void redis_read_input(hf_store *base)
{
    hf__multiplexer_read_input(((hf__redis_store *)base)->single.node.mux);
}

static int64_t redis_clock_us(hf_store *base)
{
    hf__router *router = ((hf__redis *)base)->router;

    return router->ops->clock_us(router);
}

static int open_router(hf__redis_store *store, int64_t deadline_us, hf_error *err)
{
    hf__redis *redis = &store->redis;

    if (redis->config.cluster) {
        store->run_admin = hf__admin_run_cluster;
        return hf__cluster_open(&redis->router, &redis->config, redis->base.env, redis->loop, deadline_us, err);
    }
    store->run_admin = hf__admin_run_single;
    redis->router = &store->single.base;
    return hf__single_open(&store->single, &redis->config, redis->base.env, redis->loop, &redis->client_info,
                           deadline_us, err);
}

/* A proxy before several shards may run a script on the shard of its first key, and so write the other locks of a set
 * where nobody looks for them. So the server must have shown that it is one whole server. */
static bool takes_sets(hf__redis_store *store)
{
    hf__server_info server;

    if (store->redis.config.cluster || store->redis.config.layout == HF__LAYOUT_PLAIN)
        return false;
    hf__multiplexer_server_info(store->single.node.mux, &server);
    return server.is_standalone && server.has_taken_name && server.replicas.is_known;
}

int hf__redis_start(hf__redis_store *store, int64_t deadline_us, hf_error *err)
{
    hf__redis *redis = &store->redis;
    int        status;

    redis->prefix_len = strlen(redis->config.prefix);
    if (redis->config.layout == HF__LAYOUT_PLAIN)
        redis->base.caps &= ~(unsigned)(HF_CAP_RW | HF_CAP_SEMAPHORE | HF_CAP_FAIR);
    if (!hf__client_info_init(&redis->client_info, redis->base.env))
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a client");
    status = open_router(store, deadline_us, err);
    if (status == HF_OK && !takes_sets(store))
        redis->base.caps &= ~(unsigned)HF_CAP_SETS;
    if (status == HF_OK)
        hf__fair_entries_open(&redis->fair_entries, redis);
    else
        hf__client_info_finish(&redis->client_info);
    return status;
}

/* The order matters: stop issuing commands, complete those in flight, then free the memory that they used. */
void hf__redis_stop(hf__redis_store *store)
{
    hf__redis *redis = &store->redis;

    hf__fair_entries_stop(&redis->fair_entries);
    redis->router->ops->shutdown(redis->router);
    hf__fair_entries_close(&redis->fair_entries);
    hf__client_info_finish(&redis->client_info);
    redis->router->ops->destroy(redis->router);
}

static int redis_open(hf_store *base, const hf_url *url, hf_error *err)
{
    hf__redis_store *store = (hf__redis_store *)base;
    int              status = hf__redis_config_read(&store->redis.config, url, base->env, err);

    if (status != HF_OK)
        return status;
    /* This thread also follows Sentinels and the cluster's topology, and refreshes our entries in fair queues. */
    status = hf__event_loop_open(&store->redis.loop, "hf-redis", err);
    if (status == HF_OK)
        status = hf__redis_start(store, hf__after_ms(hf__now_us(), base->env->server_timeout_ms), err);
    if (status != HF_OK) {
        hf__event_loop_close(store->redis.loop);
        hf__redis_config_finish(&store->redis.config);
    }
    return status;
}

static void redis_close(hf_store *base)
{
    hf__redis_store *store = (hf__redis_store *)base;

    hf__redis_stop(store);
    hf__event_loop_close(store->redis.loop);
    hf__redis_config_finish(&store->redis.config);
}

#define CAPS                                                                                                           \
    (HF_CAP_LATE | HF_CAP_FENCE | HF_CAP_KEEP | HF_CAP_SEMAPHORE | HF_CAP_RW | HF_CAP_FAIR | HF_CAP_ONCE |             \
     HF_CAP_DETACH | HF_CAP_NONBLOCKING)

/* A cluster has no doze(): its waiters listen on several nodes, so the event loop reads the notifications. */
#define CLUSTER_OPS(name)                                                                                              \
    {.abi = HF_STORE_ABI,                                                                                              \
     .scheme = name,                                                                                                   \
     .size = sizeof(hf__redis_store),                                                                                  \
     .caps = CAPS,                                                                                                     \
     .open = redis_open,                                                                                               \
     .close = redis_close,                                                                                             \
     .begin = redis_begin,                                                                                             \
     .drive = redis_drive,                                                                                             \
     .watch = redis_watch,                                                                                             \
     .unwatch = redis_unwatch,                                                                                         \
     .clock_us = redis_clock_us}

#define REDIS_OPS(name)                                                                                                \
    {.abi = HF_STORE_ABI,                                                                                              \
     .scheme = name,                                                                                                   \
     .size = sizeof(hf__redis_store),                                                                                  \
     .caps = CAPS | HF_CAP_SHARED_INPUT | HF_CAP_SETS,                                                                 \
     .open = redis_open,                                                                                               \
     .close = redis_close,                                                                                             \
     .begin = redis_begin,                                                                                             \
     .drive = redis_drive,                                                                                             \
     .watch = redis_watch,                                                                                             \
     .unwatch = redis_unwatch,                                                                                         \
     .doze = redis_doze,                                                                                               \
     .rouse = redis_wake,                                                                                              \
     .clock_us = redis_clock_us,                                                                                       \
     .share_input = redis_share_input,                                                                                 \
     .read_input = redis_read_input,                                                                                   \
     .begin_all = redis_begin_all}

const hf_store_ops hf__redis_ops = REDIS_OPS("redis");
const hf_store_ops hf__rediss_ops = REDIS_OPS("rediss");
const hf_store_ops hf__redis_unix_ops = REDIS_OPS("redis+unix");
const hf_store_ops hf__redis_sentinel_ops = REDIS_OPS("redis-sentinel");
const hf_store_ops hf__rediss_sentinel_ops = REDIS_OPS("rediss-sentinel");
const hf_store_ops hf__redis_cluster_ops = CLUSTER_OPS("redis-cluster");
const hf_store_ops hf__rediss_cluster_ops = CLUSTER_OPS("rediss-cluster");
