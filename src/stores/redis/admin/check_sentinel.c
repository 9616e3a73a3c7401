/* SPDX-License-Identifier: MIT */
/*
 * Findings about Sentinels: whether enough of them reply and agree, whether they can fail over, how long that takes,
 * and whether this machine can reach the replicas at their announced addresses.
 */
#include "stores/redis/admin/check_parts.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "stores/net/socket.h"
#include "stores/redis/net/connection.h"
#include "stores/redis/protocol/reply.h"
#include "stores/redis/sentinel/sentinel.h"

#define SLOW_DOWN_MS 10000 /* the default lease of 30 s is renewed every 10 s */
#define TRY_MS 1000        /* how much slower than the master a replica may answer */

/* ---- the Sentinels ---- */

static void append_server(char *text, size_t size, const char *more, const char *reason)
{
    size_t used = strlen(text);

    snprintf(text + used, size - used, "%s%.60s (%.80s)", used > 0 ? ", " : "", more, reason);
}

static void report_sentinels(hf__check *check, const hf__sentinel_report *report)
{
    size_t responders = hf__sentinel_responders(report->views, report->count);
    size_t majority = hf__sentinel_majority(report->views, report->count);
    char   others[220] = "";

    for (size_t i = 0; i < report->configured; i++) {
        if (!report->views[i].has_master)
            append_server(others, sizeof others, report->address[i],
                          report->reason[i][0] != '\0' ? report->reason[i] : "no answer");
        else if (!hf__sentinel_same(&report->views[i], &report->current))
            append_server(others, sizeof others, report->address[i], "names another master");
    }
    if (others[0] == '\0')
        hf__report(check->findings, HF_FINE, "sentinels", "all %zu answer, and name %.60s:%s", report->configured,
                   report->current.host, report->current.port);
    else
        hf__report(check->findings, responders < majority ? HF_DANGER : HF_NOTABLE, "sentinels",
                   "%zu of %zu answer; mend the others: %s", responders, report->configured, others);
}

/* The first Sentinel that names a master represents all of them. */
static const hf__sentinel_info *first_info(const hf__sentinel_report *report)
{
    for (size_t i = 0; i < report->count; i++)
        if (report->views[i].has_master)
            return &report->info[i];
    return NULL;
}

static void report_quorum(hf__check *check, const hf__sentinel_report *report, const hf__sentinel_info *info)
{
    int64_t sentinels = info->others + 1;

    if (info->quorum > sentinels)
        hf__report(check->findings, HF_DANGER, "quorum",
                   "%" PRId64 " must agree, and there are %" PRId64
                   ": they can never switch to another master; add Sentinels, or lower the quorum",
                   info->quorum, sentinels);
    else if (sentinels < 3)
        hf__report(check->findings, HF_NOTABLE, "quorum",
                   "%" PRId64 " of %" PRId64 ": if one is down, no majority is left for a failover; run three or more",
                   info->quorum, sentinels);
    else
        hf__report(check->findings, HF_FINE, "quorum", "%" PRId64 " of %" PRId64, info->quorum, sentinels);
    if (sentinels > (int64_t)report->configured)
        hf__report(check->findings, HF_NOTABLE, "url",
                   "the URL names %zu of %" PRId64
                   " Sentinels: name all of them, so that the client can query a majority",
                   report->configured, sentinels);
}

static void report_times(hf__check *check, const hf__sentinel_info *info)
{
    hf__report(check->findings, info->down_after_ms > SLOW_DOWN_MS ? HF_NOTABLE : HF_FINE, "down-after",
               "%" PRId64 " ms until a silent master counts as down, and some seconds more until it is replaced: "
               "shorter leases expire during a failover",
               info->down_after_ms);
}

/* ---- the replicas ---- */

/* Whether the client can connect and run the handshake. */
static bool is_reachable(const hf__check *check, const char *host, const char *port)
{
    const hf__host_port target = {.name = (char *)host, .port = (char *)port};
    int64_t             trip_us = hf__multiplexer_round_trip_us(check->admin->node->mux);
    hf__endpoint        endpoint;
    hf__connection     *conn;
    struct pollfd       want;
    int                 state = HF_EUNREACHABLE;
    bool                reached = false;

    if (!hf__endpoint_init(&endpoint, &target, 1))
        return false;
    conn = hf__connection_new(check->admin->config, &endpoint, hf__after_ms(hf__now_us() + trip_us, TRY_MS));
    while (conn != NULL && (state = hf__connection_advance(conn, NULL)) == HF__CONNECTION_OPENING) {
        int64_t until_us = hf__connection_poll_for(conn, &want);
        hf__socket_wait(want.fd, want.events, until_us);
    }
    if (conn != NULL)
        reached = state == HF__CONNECTION_OPEN ||
                  hf__connection_server_info(conn)->replica; /* a replica fails the handshake */
    hf__connection_reset(conn);
    hf__endpoint_finish(&endpoint);
    return reached;
}

static const char *field(const redisReply *reply, const char *name)
{
    const redisReply *value = hf__reply_field(reply, name);

    return hf__reply_is_text(value) ? value->str : NULL;
}

/* Returns one Sentinel's reply to SENTINEL REPLICAS, or NULL. */
static redisReply *fetch_replicas(const hf__check *check, size_t which)
{
    const hf__redis_config *config = check->admin->config;
    int64_t                 deadline_us = check->admin->request->deadline_us;
    redisReply             *reply = NULL;
    hf__connection         *conn;
    hf__buffer              text = {.bytes = NULL};
    bool                    ok;

    hf__resp_command(&text, HF__WORDS("SENTINEL", "REPLICAS", config->master_name));
    ok = !text.failed &&
         hf__connection_open(&conn, config->sentinels, hf__sentinel_endpoint(check->admin->sentinel, which),
                             deadline_us, NULL) == HF_OK;

    if (ok) {
        deadline_us += hf__connection_answered_us(conn);
        ok = hf__connection_queue(conn, text.bytes, text.len) && hf__connection_flush(conn, NULL) == HF_OK;
        while (ok && reply == NULL && hf__now_us() < deadline_us)
            ok = hf__connection_fill(conn, deadline_us, NULL) >= 0 && hf__connection_next(conn, &reply, NULL) == HF_OK;
        hf__connection_close(conn);
    }
    hf__buffer_finish(&text);
    return reply;
}

static void report_replicas(hf__check *check, const hf__sentinel_report *report)
{
    char        unreachable[220] = "";
    size_t      known = 0, which = 0;
    redisReply *reply;

    while (which < report->count && !report->views[which].has_master)
        which++;
    reply = which < report->count ? fetch_replicas(check, which) : NULL;
    for (size_t i = 0; reply != NULL && reply->type == REDIS_REPLY_ARRAY && i < reply->elements; i++) {
        const char *host = field(reply->element[i], "ip"), *port = field(reply->element[i], "port");
        const char *flags = field(reply->element[i], "flags");
        char        address[80];
        if (host == NULL || port == NULL)
            continue;
        known++;
        snprintf(address, sizeof address, "%.60s:%.6s", host, port);
        if (!is_reachable(check, host, port))
            append_server(unreachable, sizeof unreachable, address, flags != NULL ? flags : "");
    }
    if (reply == NULL)
        hf__report(check->findings, HF_NOTABLE, "replicas", "no Sentinel lists the replicas");
    else if (known == 0)
        hf__report(check->findings, HF_DANGER, "replicas", "none: a failover is impossible; add a replica");
    else if (unreachable[0] != '\0')
        hf__report(check->findings, HF_DANGER, "replicas",
                   "%zu, but these cannot be reached from here at their announced addresses: %s; start them, or set "
                   "replica-announce-ip",
                   known, unreachable);
    else
        hf__report(check->findings, HF_FINE, "replicas", "%zu, each reachable from here at its announced address",
                   known);
    if (check->confirming > 0 && known > (size_t)check->confirming)
        hf__report(check->findings, HF_NOTABLE, "replication",
                   "the Sentinels know %zu replicas, and may promote one that has confirmed no grant; connect all of "
                   "them, or make the Sentinels forget the others with SENTINEL RESET",
                   known);
    freeReplyObject(reply);
}

void hf__check_sentinels(hf__check *check)
{
    hf__sentinel_report     *report = malloc(sizeof *report);
    const hf__sentinel_info *info;

    if (report == NULL)
        return;
    hf__sentinel_snapshot(check->admin->sentinel, report);
    report_sentinels(check, report);
    info = first_info(report);
    if (info != NULL) {
        report_quorum(check, report, info);
        report_times(check, info);
    }
    report_replicas(check, report);
    free(report);
}
