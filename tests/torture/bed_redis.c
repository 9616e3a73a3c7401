/* SPDX-License-Identifier: MIT */
/*
 * One Redis server with an append-only file, behind a proxy. The proxy delays, cuts and resets connections. The
 * server is stopped, killed and restarted, flushes its scripts and kills connections. Every 5 ms a thread checks
 * that each lock key and reader key has an expiry.
 */
#include <stdio.h>

#include "bed.h"
#include "bed_link.h"
#include "lib/apitest.h"
#include "lib/redis_server.h"
#include "lib/ttl_watch.h"

/* With "appendfsync no" each write reaches the kernel before its reply is sent, so a kill loses no acknowledged
 * write. "everysec" may postpone a write while it syncs. */
static const char *const durable[] = {"--appendonly", "yes", "--appendfsync", "no", NULL};

static redis_server *server;
static ttl_watch    *watch;
static bool          stopped;
static int64_t       endless, looks;
static char          first[256];

static bool begin(const bed_order *order, bed_place *place)
{
    int port;

    server = redis_start(&(redis_setup){.args = durable});
    port = link_begin(redis_upstream(server));
    watch = ttl_watch_begin(server);
    place->sides = 1;
    return bed_url(place->url, order, "%s", redis_url(server)) &&
           bed_url(place->side[0], order, "redis://127.0.0.1:%d", port);
}

/* ------------------------------------------------------------------ the server -------------------------------- */

static bool stop_strike(const blow *b)
{
    (void)b;
    if (stopped)
        return false;
    redis_stop(server);
    stopped = true;
    return true;
}

static void stop_heal(const blow *b)
{
    (void)b;
    redis_cont(server);
    stopped = false;
}

static bool restart_strike(const blow *b)
{
    if (stopped)
        return false;
    redis_kill(server);
    sleep_ms(b->n[0] % 4 ? 0 : b->n[1] % 400);
    redis_again(server);
    return true;
}

static bool flush_strike(const blow *b)
{
    (void)b;
    if (stopped)
        return false;
    redis_do(server, "SCRIPT FLUSH");
    return true;
}

static bool client_kill_strike(const blow *b)
{
    if (stopped)
        return false;
    redis_do(server, "CLIENT KILL TYPE %s SKIPME yes", b->n[0] % 2 ? "normal" : "pubsub");
    return true;
}

/* ------------------------------------------------------------------ after the run ----------------------------- */

static bool mend(void)
{
    link_clear();
    return redis_says(server, "PING", "PONG");
}

static int traces(void)
{
    endless = ttl_watch_end(watch, &looks, first, sizeof(first));
    watch = NULL;
    if (endless)
        fprintf(stderr, "redis: a key without an expiry: %s\n", first);
    return endless != 0;
}

static void figures(void)
{
    figure_print("chunks delayed, cut or dropped by the proxy", link_struck());
    figure_print("scans for keys without an expiry", looks);
    figure_print("keys without an expiry", endless);
}

static void end(void)
{
    if (watch)
        ttl_watch_end(watch, NULL, NULL, 0);
    link_end();
    redis_end(server);
}

static bool draws(const char *variant, const bed_fault *fault)
{
    return *variant == '\0' || (fault->strike != restart_strike && fault->strike != stop_strike);
}

static const bed_fault faults[] = {
    {"delay", 4, 300, link_delay, link_heal, "a fifth of one direction is delayed by up to 62 ms"},
    {"cut-reply", 6, 300, link_cut_reply, link_heal, "all or part of a reply is lost, and the connection ends"},
    {"cut-request", 4, 300, link_cut_request, link_heal, "requests are cut at any byte, and the connection ends"},
    {"reset", 2, 0, link_reset, NULL, "all connections end"},
    {"stop", 1, 400, stop_strike, stop_heal, "the server is stopped for up to 0.4 s"},
    {"restart", 2, 0, restart_strike, NULL, "the server is killed and started again with its file"},
    {"script-flush", 1, 0, flush_strike, NULL, "SCRIPT FLUSH"},
    {"client-kill", 1, 0, client_kill_strike, NULL, "CLIENT KILL of all connections of one type"},
    {.name = NULL},
};

const bed bed_redis = {
    .name = "redis",
    .about = "one server with an append-only file, behind a proxy",
    .variants = "no-restarts",
    .pace_ms = 150,
    .calm_ms = 700,
    .by_wall = true,
    .faults = faults,
    .begin = begin,
    .mend = mend,
    .traces = traces,
    .figures = figures,
    .end = end,
    .draws = draws,
};
