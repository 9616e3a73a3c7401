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

static bool single_retry(hf__routed_command *routed, redisReply *reply, const hf_error *err, bool at_once)
{
    (void)reply, (void)err;
    if (at_once)
        hf__routed_send(routed, NULL, false);
    return at_once;
}

static bool single_resume(hf__routed_command *routed)
{
    (void)routed;
    return false;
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

static int ping(const hf__single *single, hf__multiplexer *mux, hf_error *err)
{
    int64_t     deadline_us = hf__after_ms(hf__now_us(), single->base.config->server_timeout_ms);
    char        text[HF__RESP_SHORT];
    hf_error    cause;
    redisReply *reply = hf__multiplexer_call(mux, text, hf__resp_short(text, HF__WORDS("PING")), deadline_us, &cause);

    if (reply == NULL)
        return hf__fail(err, cause.status, "%s", cause.text);
    freeReplyObject(reply);
    return HF_OK;
}

/* Starts to follow failovers, and checks that the current master is reachable and safe. */
static int check_master(hf__single *single, hf_error *err)
{
    int status = HF_OK;

    if (single->sentinel != NULL) {
        hf__sentinel_follow(single->sentinel, on_failover, single);
        status = ping(single, single->node.mux, err);
    }
    return status == HF_OK ? hf__multiplexer_refuse_if_unsafe(single->node.mux, err) : status;
}

/* Finishes the node if its server cannot be used. */
static int begin_to_use(hf__single *single, hf_error *err)
{
    int status = check_master(single, err);

    if (status != HF_OK) {
        hf__sentinel_stop(single->sentinel);
        hf__node_finish(&single->node);
        return status;
    }
    hf__multiplexer *wait_mux = hf__node_first_wait_mux(&single->node, single->base.config);
    if (wait_mux != NULL)
        ping(single, wait_mux, NULL);
    return HF_OK;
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
    if (status == HF_OK)
        status = begin_to_use(single, err);
    if (status != HF_OK) {
        hf__sentinel_stop(single->sentinel);
        hf__sentinel_free(single->sentinel);
        single->sentinel = NULL;
    }
    return status;
}
