/* SPDX-License-Identifier: MIT */
/* Fetches a cluster's topology. See topology_refresh.h. */
#include "stores/redis/routing/topology_refresh.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/net/socket.h"
#include "stores/redis/connection/errors.h"

#define FIRST_TIMEOUT_MS 250 /* after this, the refresh tries another node */
#define DOUBLINGS_MAX 16
#define HOSTS_MAX 32 /* hosts tried per connection */
#define PAUSE_MS 50

/* One node may hang while the others already know its replacement, so the first timeout is little more than a round
 * trip. Later ones are longer, because the other nodes may be further away. */
static int64_t deadline_us_of(const hf__topology_refresh *refresh)
{
    int64_t timeout_ms = (int64_t)FIRST_TIMEOUT_MS << MIN(refresh->failures, DOUBLINGS_MAX);

    return hf__after_ms(hf__now_us() + hf__multiplexer_round_trip_us(refresh->mux),
                        MIN(timeout_ms, refresh->config.server_timeout_ms));
}

/* ---- choosing a node ---- */

/* Lists the topology's hosts and then the URL's, rotated by first_host. */
static void update_hosts(hf__topology_refresh *refresh)
{
    hf__host_port list[HOSTS_MAX];
    size_t        known = refresh->topology.count + refresh->seeds->host_count, count = 0;
    hf__hosts    *hosts;

    for (size_t i = 0; i < known && count < HOSTS_MAX; i++) {
        size_t k = (refresh->first_host + i) % known;
        list[count++] = k < refresh->topology.count ? refresh->topology.hosts[k]
                                                    : refresh->seeds->hosts[k - refresh->topology.count];
    }
    hosts = hf__hosts_new(list, count);
    if (hosts != NULL)
        hf__endpoint_set(&refresh->endpoint, hosts);
}

void hf__topology_refresh_rotate(hf__topology_refresh *refresh)
{
    hf_error cause;

    refresh->first_host++;
    update_hosts(refresh);
    hf__fail(&cause, HF_EUNREACHABLE, "the client is switching to another node of the cluster");
    hf__multiplexer_switch_server(refresh->mux, &cause);
}

/* Extracts the host from "host:port" or "[host]:port (address)". */
static void connected_host(hf__topology_refresh *refresh, char *host, size_t size)
{
    char  address[400];
    char *from = address, *end;

    hf__multiplexer_address(refresh->mux, address, sizeof address);
    address[strcspn(address, " ")] = '\0';
    end = strrchr(address, ':');
    if (end != NULL)
        *end = '\0';
    if (address[0] == '[') {
        from = address + 1;
        from[strcspn(from, "]")] = '\0';
    }
    snprintf(host, size, "%.*s", (int)(size - 1), from);
}

/* ---- requests ---- */

static int parse_topology(hf__topology_refresh *refresh, const redisReply *reply, hf_error *err)
{
    hf__slots topology;
    char      host[300], address[300];

    if (reply->type == REDIS_REPLY_ERROR && strstr(reply->str, "cluster support disabled") != NULL)
        return hf__fail(err, HF_EREFUSED, "%s is a standalone server, not a cluster node: write redis://%s",
                        hf__multiplexer_address(refresh->mux, address, sizeof address), address);
    if (reply->type == REDIS_REPLY_ERROR)
        return hf__reply_error(refresh->mux, reply, err);
    connected_host(refresh, host, sizeof host);
    if (!hf__slots_read(&topology, reply, host))
        return hf__reply_unexpected(refresh->mux, err);
    if (topology.masters == 0) {
        hf__slots_finish(&topology);
        return hf__fail(err, HF_EUNREACHABLE, "the cluster of %s has no slots assigned; set the cluster up first",
                        hf__multiplexer_address(refresh->mux, address, sizeof address));
    }
    hf__slots_finish(&refresh->topology);
    refresh->topology = topology;
    update_hosts(refresh);
    return HF_OK;
}

static int fetch(hf__topology_refresh *refresh, int64_t deadline_us, hf_error *err)
{
    redisReply *reply = hf__multiplexer_call(refresh->mux, refresh->text, refresh->len, deadline_us, err);
    int         status = reply != NULL ? parse_topology(refresh, reply, err) : err->status;

    freeReplyObject(reply);
    return status;
}

int hf__topology_refresh_now(hf__topology_refresh *refresh, int64_t deadline_us, hf_error *err)
{
    hf_error cause; /* `err` may be NULL */
    hf_error previous = {.status = HF_OK};

    if (err == NULL)
        err = &cause;
    for (;;) {
        uint64_t generation = hf__multiplexer_generation(refresh->mux);
        int      status = fetch(refresh, deadline_us, err);
        bool     is_late = hf__after_ms(hf__now_us(), PAUSE_MS) >= deadline_us;

        if (status != HF_EUNREACHABLE)
            return status;
        /* One node has taken up the time after its handshake, so the others have not had theirs. */
        if (is_late && previous.status == HF_OK && refresh->seeds->host_count > 1 &&
            hf__multiplexer_generation(refresh->mux) != generation) {
            deadline_us = hf__after_ms(hf__now_us(), refresh->config.server_timeout_ms);
        } else if (is_late) {
            /* A retry that the deadline cut short explains less than the failure before it. */
            if (previous.status != HF_OK && hf__now_us() >= deadline_us)
                *err = previous;
            return status;
        }
        previous = *err;
        hf__topology_refresh_rotate(refresh);
        hf__socket_wait(-1, 0, hf__after_ms(hf__now_us(), PAUSE_MS));
    }
}

static void command_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    hf__topology_refresh *refresh = command->owner;

    (void)err;
    refresh->reply = reply;
    atomic_store(&refresh->completed, true);
    hf__event_loop_wake(refresh->loop, refresh->source);
}

void hf__topology_refresh_start(hf__topology_refresh *refresh)
{
    refresh->in_flight = true;
    refresh->command = (hf__command){.text = refresh->text,
                                     .len = refresh->len,
                                     .deadline_us = deadline_us_of(refresh),
                                     .patient = true,
                                     .done = command_done,
                                     .owner = refresh};
    hf__multiplexer_submit(refresh->mux, &refresh->command, false);
}

int hf__topology_refresh_poll(hf__topology_refresh *refresh)
{
    hf_error err;
    int      status = HF_EUNREACHABLE;

    if (!atomic_exchange(&refresh->completed, false))
        return HF__TOPOLOGY_PENDING;
    if (refresh->reply != NULL)
        status = parse_topology(refresh, refresh->reply, &err);
    freeReplyObject(refresh->reply);
    refresh->reply = NULL;
    refresh->in_flight = false;
    refresh->failures = status == HF_OK ? 0 : refresh->failures + 1;
    return status == HF_OK ? HF__TOPOLOGY_UPDATED : HF__TOPOLOGY_FAILED;
}

/* ---- opening and closing ---- */

int hf__topology_refresh_open(hf__topology_refresh *refresh, const hf__redis_config *config, const hf_store_env *env,
                              hf__event_loop *loop, hf__event_source *source, hf_error *err)
{
    int status;

    refresh->config = *config;
    refresh->config.any_role = true;
    refresh->seeds = config;
    refresh->len = hf__resp_short(refresh->text, HF__WORDS("CLUSTER", "SLOTS"));
    refresh->loop = loop;
    refresh->source = source;
    if (!hf__endpoint_init(&refresh->endpoint, config->hosts, config->host_count))
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a client");
    status = hf__multiplexer_new_lazy(&refresh->mux, &refresh->config, &refresh->endpoint, env, loop, err);
    if (status != HF_OK)
        hf__endpoint_finish(&refresh->endpoint);
    return status;
}

void hf__topology_refresh_close(hf__topology_refresh *refresh)
{
    hf__multiplexer_free(refresh->mux);
    hf__endpoint_finish(&refresh->endpoint);
    hf__slots_finish(&refresh->topology);
    freeReplyObject(refresh->reply);
}
