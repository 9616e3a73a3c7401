/* SPDX-License-Identifier: MIT */
/* The router for one server. See single.h. */
#include "stores/redis/routing/single.h"

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/connection/wait_pool.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/routing/routed_command.h"

static hf__node *node_of(hf__router *router)
{
    return &((hf__single *)router)->node;
}

static void single_route(hf__routed_command *routed, const char *key, size_t key_len)
{
    (void)key, (void)key_len;
    routed->node = node_of(routed->router);
}

/* The node lives as long as the router, so references are not counted. */
static void ignore_node(hf__node *node)
{
    (void)node;
}

/* The multiplexer itself waits for its drivers when it shuts down. */
static void ignore_driver(hf__router *router)
{
    (void)router;
}

static bool single_retry(hf__routed_command *routed, redisReply *reply, const hf_error *err, bool lost)
{
    (void)reply, (void)err;
    if (lost)
        hf__routed_send(routed, NULL, false);
    return lost;
}

static bool single_resume(hf__routed_command *routed)
{
    (void)routed;
    return false;
}

static void single_learn(hf__routed_command *routed, const redisReply *reply)
{
    (void)routed, (void)reply;
}

static void single_watch(hf__router *router, const hf_claim *claim, bool dozes)
{
    hf__listener_watch(node_of(router)->listener, claim, dozes, 0);
}

static void single_unwatch(hf__router *router, const hf_claim *claim)
{
    hf__listener_unwatch(node_of(router)->listener, claim);
}

static int64_t single_clock_us(hf__router *router)
{
    return hf__now_us() + hf__multiplexer_offset_us(node_of(router)->mux);
}

static int64_t single_offset_us(const hf__node *node)
{
    (void)node;
    return 0;
}

static void single_shutdown(hf__router *router)
{
    hf__sentinel_stop(((hf__single *)router)->sentinel);
    hf__node_finish(node_of(router));
}

static void single_destroy(hf__router *router)
{
    hf__sentinel_free(((hf__single *)router)->sentinel);
}

static const hf__router_ops single_ops = {
    .route = single_route,
    .ref = ignore_node,
    .unref = ignore_node,
    .enter = ignore_driver,
    .exit = ignore_driver,
    .retry = single_retry,
    .resume = single_resume,
    .learn = single_learn,
    .error = hf__reply_error,
    .watch = single_watch,
    .unwatch = single_unwatch,
    .clock_us = single_clock_us,
    .offset_us = single_offset_us,
    .shutdown = single_shutdown,
    .destroy = single_destroy,
};

/* The Sentinels have named a new master. Commands sent to the old one fail, waiters must retry, and the client info
 * must be written again. */
static void on_failover(void *arg, const hf_error *cause)
{
    hf__single *single = arg;

    hf__multiplexer_switch_server(single->node.mux, cause);
    hf__wait_pool_switch_server(single->node.wait_pool, cause);
    hf__listener_switch_server(single->node.listener);
    hf__client_info_invalidate(single->client_info);
}

/* Starts to follow failovers, and checks with a PING that the current master is reachable. */
static int follow_master(hf__single *single, hf_error *err)
{
    int64_t     deadline_us = hf__after_ms(hf__now_us(), single->base.config->server_timeout_ms);
    char        ping[HF__RESP_SHORT];
    redisReply *reply;
    hf_error    cause;

    hf__sentinel_follow(single->sentinel, on_failover, single);
    reply = hf__multiplexer_call(single->node.mux, ping, hf__resp_short(ping, HF__WORDS("PING")), deadline_us, &cause);
    freeReplyObject(reply);
    if (reply != NULL)
        return HF_OK;
    hf__sentinel_stop(single->sentinel);
    hf__node_finish(&single->node);
    return hf__fail(err, cause.status, "%s", cause.text);
}

int hf__single_open(hf__single *single, const hf__redis_config *config, const hf_store_env *env, hf__event_loop *loop,
                    hf__client_info *client_info, int64_t deadline_us, hf_error *err)
{
    int status;

    single->base = (hf__router){&single_ops, config, env};
    single->client_info = client_info;
    status = hf__node_init(&single->node, config->hosts, config->host_count, err);
    if (status != HF_OK)
        return status;
    if (config->sentinels != NULL)
        status = hf__sentinel_open(&single->sentinel, config, loop, &single->node.endpoint, err);
    if (status != HF_OK) {
        hf__node_finish(&single->node);
        return status;
    }
    status = hf__node_open(&single->node, config, env, loop, deadline_us, err);
    if (status == HF_OK && single->sentinel != NULL)
        status = follow_master(single, err);
    if (status != HF_OK) {
        hf__sentinel_stop(single->sentinel);
        hf__sentinel_free(single->sentinel);
        single->sentinel = NULL;
    }
    return status;
}
