/* SPDX-License-Identifier: MIT */
/*
 * Each Sentinel is a peer with its own connection and event source. A peer queries the master's address and then
 * subscribes to failover events. An event only triggers another query, because it carries no epoch. The peer also
 * queries when the endpoint is set stale, and periodically. A subscribed connection cannot run queries, so one
 * write unsubscribes, queries and subscribes again. See sentinel.h.
 */
#include "stores/redis/sentinel/sentinel.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/error.h"
#include "base/name.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/redis/net/connection.h"
#include "stores/redis/net/reconnect.h"
#include "stores/redis/protocol/reason.h"
#include "stores/redis/protocol/reply.h"
#include "stores/redis/protocol/resp.h"

#define HF__SENTINEL_AWAITS 12

#define QUERY_EVENT_MS 50 /* minimum pause between queries */
#define QUERY_STALE_MS 500
#define QUERY_MS 10000     /* maximum pause between queries */
#define QUERY_POLL_MS 1000 /* the maximum if the Sentinel denies SUBSCRIBE */
#define BACKOFF_MS 100     /* pause between connection attempts, doubled after each failure */
#define BACKOFF_MAX_MS 2000

#define AGREEMENT_TIMEOUT_MS 1000 /* after this long without agreement, and a round trip, the newest view wins */

typedef struct sentinel_peer {
    struct hf__sentinel *sentinel;
    hf__event_source     source;
    hf__endpoint         endpoint; /* this Sentinel's address */
    char                 address[300];
    atomic_int           query; /* enum query_reason: a query is requested */

    /* Used only by the event loop. */
    hf__connection   *conn;
    bool              open;
    bool              cannot_subscribe;
    unsigned char     awaits[HF__SENTINEL_AWAITS];
    size_t            await_from, await_count;
    hf__sentinel_view new_view; /* collected from the replies to the current query */
    hf__sentinel_info new_info;
    char              refusal[160];
    int64_t           queried_us;
    hf__reconnect     reconnect;

    /* Guarded by sentinel->mutex. */
    hf__sentinel_view view;
    hf__sentinel_info info;
    bool              pending;     /* its first reply is still expected */
    bool              refused;     /* it rejected the client, for example the password */
    char              reason[200]; /* why it names no master */
} sentinel_peer;

/* QUERY_STALE: the master is unreachable. All clients then query the busy Sentinels, so the rate is low.
 * QUERY_EVENT: a Sentinel has reported a change, which justifies a prompt query. */
enum query_reason { QUERY_NONE = 0, QUERY_STALE, QUERY_EVENT };

struct hf__sentinel {
    const hf__redis_config *config; /* for the servers; peers use config->sentinels */
    hf__event_loop         *loop;
    hf__endpoint           *endpoint;

    /* Called after the endpoint was set to a new master, on the event loop's thread with no lock held. */
    void (*moved)(void *arg, const hf_error *reason);
    void *arg;

    pthread_mutex_t   mutex; /* guards the fields below and part of each peer */
    pthread_cond_t    updated;
    sentinel_peer     peers[HF__SENTINELS_MAX];
    size_t            count, configured; /* all peers, and those from the URL, which come first */
    bool              use_discovered;    /* also query the Sentinels that are not in the URL */
    bool              stopped;
    hf__sentinel_view current;       /* the adopted view */
    int64_t           settle_us;     /* while the Sentinels disagree: when to stop waiting for them; else 0 */
    int64_t           round_trip_us; /* of the latest query that was answered */
};

/* Any thread may call this, with any lock held. */
static void request_query(sentinel_peer *peer, enum query_reason reason)
{
    int before = atomic_load(&peer->query);

    while (before < (int)reason)
        if (atomic_compare_exchange_weak(&peer->query, &before, (int)reason)) {
            hf__event_loop_wake(peer->sentinel->loop, &peer->source);
            return;
        }
}

/* ---- choosing the master ---- */

static void collect_views(const hf__sentinel *sentinel, hf__sentinel_view *views)
{
    for (size_t i = 0; i < sentinel->count; i++)
        views[i] = sentinel->peers[i].view;
}

static bool any_pending(const hf__sentinel *sentinel, size_t from, size_t to)
{
    for (size_t i = from; i < to; i++)
        if (sentinel->peers[i].pending)
            return true;
    return false;
}

static void query_all(hf__sentinel *sentinel, enum query_reason reason)
{
    for (size_t i = 0; i < sentinel->count; i++)
        request_query(&sentinel->peers[i], reason);
}

/* Returns true if the master has changed. The caller holds the mutex. */
static bool set_master(hf__sentinel *sentinel, const hf__sentinel_view *view)
{
    hf__host_port host = {.name = (char *)view->host, .port = (char *)view->port};
    hf__hosts    *hosts;

    if (hf__sentinel_same(view, &sentinel->current)) {
        sentinel->current.epoch = view->epoch;
        return false;
    }
    hosts = hf__hosts_new(&host, 1);
    if (hosts == NULL) /* retried after the next reply */
        return false;
    sentinel->current = *view;
    hf__endpoint_set(sentinel->endpoint, hosts);
    return true;
}

static bool any_view(const hf__sentinel *sentinel)
{
    for (size_t i = 0; i < sentinel->count; i++)
        if (sentinel->peers[i].view.has_master)
            return true;
    return false;
}

/* Returns true if the master has changed. The caller holds the mutex. */
static bool decide(hf__sentinel *sentinel, int64_t now_us)
{
    hf__sentinel_view views[HF__SENTINELS_MAX];
    size_t            responders, majority;
    bool              may_wait;
    int               chosen;

    collect_views(sentinel, views);
    responders = hf__sentinel_responders(views, sentinel->count);
    majority = hf__sentinel_majority(views, sentinel->count);
    sentinel->use_discovered = responders < majority && !any_pending(sentinel, 0, sentinel->configured);
    for (size_t i = sentinel->configured; sentinel->use_discovered && i < sentinel->count; i++)
        hf__event_loop_wake(sentinel->loop, &sentinel->peers[i].source);
    if (!any_view(sentinel)) /* the wait begins with the first view, or a distant one would win alone */
        sentinel->settle_us = 0;
    else if (sentinel->settle_us == 0)
        sentinel->settle_us = hf__after_ms(now_us + sentinel->round_trip_us, AGREEMENT_TIMEOUT_MS);
    may_wait =
        (responders >= majority || any_pending(sentinel, 0, sentinel->configured)) && now_us < sentinel->settle_us;
    chosen = hf__sentinel_vote(views, sentinel->count, &sentinel->current, may_wait);
    if (chosen < 0)
        return false;
    sentinel->settle_us = 0;
    return set_master(sentinel, &views[chosen]);
}

/* The caller holds the mutex. */
static void decide_and_unlock(hf__sentinel *sentinel)
{
    bool     first = !sentinel->current.has_master;
    bool     moved = decide(sentinel, hf__now_us());
    void    *arg = sentinel->arg;
    hf_error reason;
    void (*notify)(void *, const hf_error *) = moved && !first && !sentinel->stopped ? sentinel->moved : NULL;

    hf__fail(&reason, HF_EUNREACHABLE, "the Sentinels name %s:%s as the master %s now", sentinel->current.host,
             sentinel->current.port, sentinel->config->master_name);
    pthread_cond_broadcast(&sentinel->updated);
    pthread_mutex_unlock(&sentinel->mutex);
    if (notify != NULL)
        notify(arg, &reason);
}

/* ---- reports from the peers ---- */

/* A peer has completed a query with a master's address. */
static void on_master_reported(hf__sentinel *sentinel, sentinel_peer *peer)
{
    bool changed;

    pthread_mutex_lock(&sentinel->mutex);
    peer->new_view.discovered = peer->view.discovered;
    changed = peer->new_view.epoch > peer->view.epoch || !hf__sentinel_same(&peer->new_view, &peer->view);
    peer->view = peer->new_view;
    peer->info = peer->new_info;
    sentinel->round_trip_us = hf__now_us() - peer->queried_us;
    peer->pending = peer->refused = false;
    peer->reason[0] = '\0';
    if (changed && !hf__sentinel_same(&peer->view, &sentinel->current))
        query_all(sentinel, QUERY_EVENT);
    decide_and_unlock(sentinel);
}

static void on_peer_failed(hf__sentinel *sentinel, sentinel_peer *peer, const char *reason, bool refused)
{
    pthread_mutex_lock(&sentinel->mutex);
    peer->view.has_master = false;
    peer->pending = false;
    peer->refused = refused;
    snprintf(peer->reason, sizeof peer->reason, "%.*s", (int)sizeof peer->reason - 1, reason);
    decide_and_unlock(sentinel);
}

static bool peer_init(sentinel_peer *peer, struct hf__sentinel *sentinel, const hf__host_port *host, bool discovered);

/* Adds a Sentinel that a peer has named, unless it is known. */
static void add_discovered_peer(hf__sentinel *sentinel, const char *host, const char *port)
{
    hf__host_port target = {.name = (char *)host, .port = (char *)port};
    char          address[300];

    snprintf(address, sizeof address, strchr(host, ':') != NULL ? "[%.255s]:%s" : "%.255s:%s", host, port);
    pthread_mutex_lock(&sentinel->mutex);
    for (size_t i = 0; i < sentinel->count; i++)
        if (strcasecmp(sentinel->peers[i].address, address) == 0)
            goto known;
    if (sentinel->count < HF__SENTINELS_MAX && !sentinel->stopped &&
        peer_init(&sentinel->peers[sentinel->count], sentinel, &target, true))
        hf__event_loop_add(sentinel->loop, &sentinel->peers[sentinel->count++].source);
known:
    pthread_mutex_unlock(&sentinel->mutex);
}

/* Whether to connect to the Sentinels that are not in the URL. */
static bool wants_discovered(hf__sentinel *sentinel)
{
    bool wants;

    pthread_mutex_lock(&sentinel->mutex);
    wants = sentinel->use_discovered;
    pthread_mutex_unlock(&sentinel->mutex);
    return wants;
}

/* A peer has announced an event about the master, so all peers are queried. */
static void on_failover_event(hf__sentinel *sentinel)
{
    pthread_mutex_lock(&sentinel->mutex);
    query_all(sentinel, QUERY_EVENT);
    pthread_mutex_unlock(&sentinel->mutex);
}

/* While the Sentinels disagree, queries them again, and decides after AGREEMENT_TIMEOUT_MS. Returns when to call it
 * next. */
static int64_t resolve_disagreement(hf__sentinel *sentinel, int64_t now_us)
{
    int64_t due_us;

    pthread_mutex_lock(&sentinel->mutex);
    due_us = sentinel->settle_us != 0 ? sentinel->settle_us : HF_NEVER_US;
    if (due_us > now_us) {
        if (due_us != HF_NEVER_US)
            query_all(sentinel, QUERY_EVENT);
        pthread_mutex_unlock(&sentinel->mutex);
        return due_us;
    }
    decide_and_unlock(sentinel);
    return HF_NEVER_US;
}

enum expected_reply { AWAIT_UNSUBSCRIBE = 1, AWAIT_ADDRESS, AWAIT_MASTER, AWAIT_OTHERS, AWAIT_SUBSCRIBE };

/* These announce the end of a failover, and the promotion of a replica, which the failover's leader sees first. */
static const char *const channels[] = {"+switch-master", "+promoted-slave"};
#define CHANNELS (sizeof channels / sizeof channels[0])

/* ---- the connection ---- */

static void disconnect(sentinel_peer *peer)
{
    hf__connection_reset(peer->conn);
    peer->conn = NULL;
    peer->open = peer->cannot_subscribe = false;
    peer->await_count = 0;
}

static void fail(sentinel_peer *peer, const hf_error *err, int64_t now_us)
{
    int64_t first_ms = err->status == HF_EREFUSED ? BACKOFF_MAX_MS : BACKOFF_MS;

    hf__reconnect_back_off(&peer->reconnect, first_ms, BACKOFF_MAX_MS, now_us);
    disconnect(peer);
    on_peer_failed(peer->sentinel, peer, err->text, err->status == HF_EREFUSED);
}

static void start_connect(sentinel_peer *peer, int64_t now_us)
{
    const hf__redis_config *config = peer->sentinel->config->sentinels;
    hf_error                err;

    peer->conn = hf__connection_new(config, &peer->endpoint, hf__after_ms(now_us, config->server_timeout_ms));
    if (peer->conn != NULL)
        return;
    hf__fail(&err, HF_EEXHAUSTED, "out of memory for a connection to a Sentinel");
    fail(peer, &err, now_us);
}

/* ---- queries ---- */

static void expect(sentinel_peer *peer, enum expected_reply type)
{
    peer->awaits[(peer->await_from + peer->await_count++) % HF__SENTINEL_AWAITS] = (unsigned char)type;
}

static bool queue_command(sentinel_peer *peer, enum expected_reply type, const char *const words[])
{
    hf__buffer text = {.bytes = NULL};
    bool       queued;

    hf__resp_command(&text, words);
    queued = !text.failed && hf__connection_queue(peer->conn, text.bytes, text.len);
    hf__buffer_finish(&text);
    if (queued)
        expect(peer, type);
    return queued;
}

static bool queue_query(sentinel_peer *peer, bool subscribed)
{
    const char *name = peer->sentinel->config->master_name;
    bool        queued = true;

    for (size_t i = 0; i < CHANNELS && subscribed; i++)
        queued = queued && queue_command(peer, AWAIT_UNSUBSCRIBE, HF__WORDS("UNSUBSCRIBE", channels[i]));
    queued = queued && queue_command(peer, AWAIT_ADDRESS, HF__WORDS("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name));
    queued = queued && queue_command(peer, AWAIT_MASTER, HF__WORDS("SENTINEL", "MASTER", name));
    queued = queued && queue_command(peer, AWAIT_OTHERS, HF__WORDS("SENTINEL", "SENTINELS", name));
    for (size_t i = 0; i < CHANNELS && !peer->cannot_subscribe; i++)
        queued = queued && queue_command(peer, AWAIT_SUBSCRIBE, HF__WORDS("SUBSCRIBE", channels[i]));
    return queued;
}

/* `subscribed`: the connection is currently in subscriber mode. */
static void send_query(sentinel_peer *peer, bool subscribed, int64_t now_us)
{
    hf_error err;

    atomic_store(&peer->query, QUERY_NONE);
    memset(&peer->new_view, 0, sizeof peer->new_view);
    memset(&peer->new_info, 0, sizeof peer->new_info);
    peer->refusal[0] = '\0';
    peer->queried_us = now_us;
    hf__fail(&err, HF_EEXHAUSTED, "out of memory for a query to a Sentinel");
    if (!queue_query(peer, subscribed) || hf__connection_flush(peer->conn, &err) != HF_OK)
        fail(peer, &err, now_us);
}

static int64_t query_due_us(const sentinel_peer *peer)
{
    int reason = atomic_load(&peer->query);

    if (reason != QUERY_NONE)
        return hf__after_ms(peer->queried_us, reason == QUERY_EVENT ? QUERY_EVENT_MS : QUERY_STALE_MS);
    return hf__after_ms(peer->queried_us, peer->cannot_subscribe ? QUERY_POLL_MS : QUERY_MS);
}

/* ---- replies ---- */

/* Validates a host and port that a Sentinel announces. */
static bool is_address(const char *host, const char *port)
{
    size_t len = strnlen(host, 256), digits = strspn(port, "0123456789");

    for (size_t i = 0; i < len; i++)
        if ((unsigned char)host[i] <= ' ' || (unsigned char)host[i] >= 0x7f)
            return false;
    return len > 0 && len < 256 && digits > 0 && digits <= 5 && port[digits] == '\0';
}

static void record_refusal(sentinel_peer *peer, const redisReply *reply)
{
    if (peer->refusal[0] == '\0')
        hf__name_show(reply->str, reply->len, peer->refusal, sizeof peer->refusal);
}

static void parse_address(sentinel_peer *peer, const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR)
        record_refusal(peer, reply);
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 || !hf__reply_is_text(reply->element[0]) ||
        !hf__reply_is_text(reply->element[1]) || !is_address(reply->element[0]->str, reply->element[1]->str))
        return;
    peer->new_view.has_master = true;
    snprintf(peer->new_view.host, sizeof peer->new_view.host, "%s", reply->element[0]->str);
    snprintf(peer->new_view.port, sizeof peer->new_view.port, "%s", reply->element[1]->str);
}

static int64_t number(const redisReply *reply, const char *name)
{
    const redisReply *value = hf__reply_field(reply, name);

    return value != NULL ? hf__reply_number(value, 0) : 0;
}

static void parse_master(sentinel_peer *peer, const redisReply *reply)
{
    const redisReply *flags = hf__reply_field(reply, "flags");

    if (reply->type == REDIS_REPLY_ERROR)
        record_refusal(peer, reply);
    peer->new_view.epoch = number(reply, "config-epoch");
    peer->new_info = (hf__sentinel_info){.quorum = number(reply, "quorum"),
                                         .replicas = number(reply, "num-slaves"),
                                         .others = number(reply, "num-other-sentinels"),
                                         .down_after_ms = number(reply, "down-after-milliseconds")};
    if (flags != NULL && hf__reply_is_text(flags))
        hf__name_show(flags->str, flags->len, peer->new_info.flags, sizeof peer->new_info.flags);
}

static void parse_others(sentinel_peer *peer, const redisReply *reply)
{
    for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i < reply->elements; i++) {
        const redisReply *ip = hf__reply_field(reply->element[i], "ip"),
                         *port = hf__reply_field(reply->element[i], "port");
        if (ip != NULL && port != NULL && hf__reply_is_text(ip) && hf__reply_is_text(port) &&
            is_address(ip->str, port->str))
            add_discovered_peer(peer->sentinel, ip->str, port->str);
    }
}

/* Called when all three replies have arrived. */
static void finish_query(sentinel_peer *peer)
{
    char reason[200];

    peer->reconnect.failures = 0;
    if (peer->new_view.has_master) {
        on_master_reported(peer->sentinel, peer);
        return;
    }
    snprintf(reason, sizeof reason, "%s", peer->refusal[0] != '\0' ? peer->refusal : "it knows no master of this name");
    on_peer_failed(peer->sentinel, peer, reason, true);
}

static void on_query_reply(sentinel_peer *peer, const redisReply *reply)
{
    enum expected_reply type = peer->awaits[peer->await_from % HF__SENTINEL_AWAITS];

    peer->await_from = (peer->await_from + 1) % HF__SENTINEL_AWAITS;
    peer->await_count--;
    if (type == AWAIT_ADDRESS)
        parse_address(peer, reply);
    else if (type == AWAIT_MASTER)
        parse_master(peer, reply);
    else if (type == AWAIT_SUBSCRIBE && reply->type == REDIS_REPLY_ERROR)
        peer->cannot_subscribe = true;
    if (type != AWAIT_OTHERS)
        return;
    parse_others(peer, reply);
    finish_query(peer);
}

/* A Sentinel may monitor many masters. Each message names the one that it concerns. */
static bool is_message(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_ARRAY && reply->elements == 3 && hf__reply_is_text(reply->element[0]) &&
           strcmp(reply->element[0]->str, "message") == 0;
}

static void on_reply(sentinel_peer *peer, const redisReply *reply, int64_t now_us)
{
    const char *name = peer->sentinel->config->master_name;
    hf_error    err;

    if (is_message(reply)) {
        if (hf__reply_is_text(reply->element[2]) && strstr(reply->element[2]->str, name) != NULL)
            on_failover_event(peer->sentinel);
    } else if (peer->await_count > 0) {
        on_query_reply(peer, reply);
    } else {
        hf__fail(&err, HF_EUNREACHABLE, "the Sentinel %s sent an unsolicited reply", peer->address);
        fail(peer, &err, now_us);
    }
}

static void receive(sentinel_peer *peer, int64_t now_us)
{
    redisReply *reply = NULL;
    hf_error    err;
    int         status = hf__connection_has_unsent(peer->conn) ? hf__connection_flush(peer->conn, &err) : HF_OK;

    if (status == HF_OK && hf__connection_fill(peer->conn, 0, &err) < 0)
        status = HF_EUNREACHABLE;
    while (status == HF_OK && peer->conn != NULL && (status = hf__connection_next(peer->conn, &reply, &err)) == HF_OK &&
           reply != NULL) {
        on_reply(peer, reply, now_us);
        freeReplyObject(reply);
    }
    if (status < 0 && peer->conn != NULL)
        fail(peer, &err, now_us);
}

/* ---- the event source ---- */

static void continue_connect(sentinel_peer *peer, int64_t now_us)
{
    hf_error err;
    int      state = hf__connection_advance(peer->conn, &err);

    if (state < 0) {
        fail(peer, &err, now_us);
    } else if (state == HF__CONNECTION_OPEN) {
        peer->open = true;
        send_query(peer, false, now_us);
    }
}

static void service(sentinel_peer *peer, int64_t now_us)
{
    int64_t  timeout_ms = peer->sentinel->config->sentinels->server_timeout_ms;
    hf_error err;

    receive(peer, now_us);
    if (peer->conn == NULL)
        return;
    if (peer->await_count == 0) {
        if (query_due_us(peer) <= now_us)
            send_query(peer, !peer->cannot_subscribe, now_us);
    } else if (hf__after_ms(peer->queried_us, timeout_ms) <= now_us) {
        hf__fail(&err, HF_EUNREACHABLE, "it did not answer for %lld ms", (long long)timeout_ms);
        fail(peer, &err, now_us);
    }
}

static int64_t poll_for(const sentinel_peer *peer, struct pollfd *want)
{
    if (peer->conn == NULL)
        return peer->reconnect.pause_us;
    if (!peer->open)
        return hf__connection_poll_for(peer->conn, want);
    want->fd = hf__connection_fd(peer->conn);
    want->events = hf__connection_has_unsent(peer->conn) ? POLLIN | POLLOUT : POLLIN;
    if (peer->await_count > 0)
        return hf__after_ms(peer->queried_us, peer->sentinel->config->sentinels->server_timeout_ms);
    return query_due_us(peer);
}

static int64_t step(void *arg, struct pollfd *want)
{
    sentinel_peer *peer = arg;
    int64_t        now_us = hf__now_us(), due_us, decide_us;

    want->fd = -1;
    if (peer->view.discovered && !wants_discovered(peer->sentinel)) {
        disconnect(peer);
        return HF_NEVER_US;
    }
    if (peer->conn == NULL && peer->reconnect.pause_us <= now_us)
        start_connect(peer, now_us);
    if (peer->conn != NULL && !peer->open)
        continue_connect(peer, now_us);
    if (peer->conn != NULL && peer->open)
        service(peer, now_us);
    decide_us = resolve_disagreement(peer->sentinel, now_us);
    due_us = poll_for(peer, want);
    return due_us < decide_us ? due_us : decide_us;
}

/* The peer starts to work when its source is added to the event loop. Returns false if out of memory, with nothing
 * to clean up. */
static bool peer_init(sentinel_peer *peer, struct hf__sentinel *sentinel, const hf__host_port *host, bool discovered)
{
    memset(peer, 0, sizeof *peer);
    peer->sentinel = sentinel;
    peer->source = (hf__event_source){.step = step, .arg = peer};
    peer->view.discovered = discovered;
    peer->pending = true;
    snprintf(peer->address, sizeof peer->address, strchr(host->name, ':') != NULL ? "[%.255s]:%s" : "%.255s:%s",
             host->name, host->port);
    return hf__endpoint_init(&peer->endpoint, host, 1);
}

static void peer_finish(sentinel_peer *peer)
{
    disconnect(peer);
    hf__endpoint_finish(&peer->endpoint);
}

/* ---- the endpoint's callbacks ---- */

static void on_stale(void *arg, const hf__hosts *hosts)
{
    hf__sentinel *sentinel = arg;
    bool          ours;

    pthread_mutex_lock(&sentinel->mutex);
    ours = hosts->count == 1 && strcmp(hosts->list[0].name, sentinel->current.host) == 0 &&
           strcmp(hosts->list[0].port, sentinel->current.port) == 0;
    if (ours && !sentinel->stopped)
        query_all(sentinel, QUERY_STALE);
    pthread_mutex_unlock(&sentinel->mutex);
}

/* Writes "s1:26379: no answer, s2:26379: h:p". The caller holds the mutex. */
static void describe_peers(const hf__sentinel *sentinel, char *text, size_t size)
{
    char   master[160];
    size_t used = 0;

    text[0] = '\0';
    for (size_t i = 0; i < sentinel->count; i++) {
        const sentinel_peer *peer = &sentinel->peers[i];
        const char          *reason = peer->reason[0] != '\0' ? peer->reason : "no answer";
        size_t               capacity = (size - used) / (sentinel->count - i);
        if (peer->view.discovered && !peer->view.has_master)
            continue;
        if (peer->view.has_master) {
            snprintf(master, sizeof master, "%.60s:%s%s", peer->view.host, peer->view.port,
                     strstr(peer->info.flags, "down") != NULL ? ", down" : "");
            reason = master;
        }
        used += hf__reason_add(text + used, capacity, used > 0 ? ", " : "", peer->address, reason);
    }
}

static void describe_outage(void *arg, const char *reason, char *text, size_t size)
{
    hf__sentinel *sentinel = arg;
    const char   *name = sentinel->config->master_name;
    char          peers[220];
    int           used;

    pthread_mutex_lock(&sentinel->mutex);
    describe_peers(sentinel, peers, sizeof peers);
    if (sentinel->current.has_master && reason[0] != '\0') {
        used = snprintf(text, size, "the Sentinels (%s) name no other master for %.60s, and: ", peers, name);
        if (used > 0 && (size_t)used < size)
            hf__reason_truncate(text + used, size - (size_t)used, reason, "");
    } else if (sentinel->current.has_master) {
        snprintf(text, size, "no connection in time to the master that the Sentinels (%s) name for %.60s", peers, name);
    } else {
        snprintf(text, size, "the Sentinels (%s) name no master for %.60s: check the master name and their addresses",
                 peers, name);
    }
    pthread_mutex_unlock(&sentinel->mutex);
}

void hf__sentinel_snapshot(hf__sentinel *sentinel, hf__sentinel_report *report)
{
    pthread_mutex_lock(&sentinel->mutex);
    memset(report, 0, sizeof *report);
    report->count = sentinel->count;
    report->configured = sentinel->configured;
    report->current = sentinel->current;
    for (size_t i = 0; i < sentinel->count; i++) {
        report->views[i] = sentinel->peers[i].view;
        report->info[i] = sentinel->peers[i].info;
        memcpy(report->address[i], sentinel->peers[i].address, sizeof report->address[i]);
        memcpy(report->reason[i], sentinel->peers[i].reason, sizeof report->reason[i]);
    }
    pthread_mutex_unlock(&sentinel->mutex);
}

hf__endpoint *hf__sentinel_endpoint(hf__sentinel *sentinel, size_t which)
{
    return &sentinel->peers[which].endpoint; /* peers are never removed */
}

/* ---- opening and closing ---- */

/* Whether no Sentinel has named a master and no reply is pending. The caller holds the mutex. */
static bool all_failed(const hf__sentinel *sentinel)
{
    return !any_view(sentinel) &&
           !any_pending(sentinel, 0, sentinel->use_discovered ? sentinel->count : sentinel->configured);
}

/* Each peer times out by itself, and a disagreement is settled in time. The deadline only guards against a decision
 * that fails for lack of memory. */
static int await_first(hf__sentinel *sentinel, hf_error *err)
{
    int64_t deadline_us =
        hf__after_ms(hf__now_us(), 2 * HF__OPENING_TRIPS * sentinel->config->server_timeout_ms + AGREEMENT_TIMEOUT_MS);
    bool refused = false, named;
    char text[sizeof err->text];

    pthread_mutex_lock(&sentinel->mutex);
    while (!sentinel->current.has_master && !all_failed(sentinel) && hf__now_us() < deadline_us)
        hf__cond_wait_until(&sentinel->updated, &sentinel->mutex, deadline_us);
    named = sentinel->current.has_master;
    for (size_t i = 0; i < sentinel->count; i++)
        refused = refused || sentinel->peers[i].refused;
    pthread_mutex_unlock(&sentinel->mutex);
    if (named)
        return HF_OK;
    describe_outage(sentinel, "", text, sizeof text);
    return hf__fail(err, refused ? HF_EREFUSED : HF_EUNREACHABLE, "%s", text);
}

/* A Sentinel that the URL lists twice gets only one vote. */
static bool is_duplicate(const hf__redis_config *config, size_t which)
{
    const hf__host_port *hosts = config->hosts;

    for (size_t i = 0; i < which; i++)
        if (strcasecmp(hosts[i].name, hosts[which].name) == 0 && strcmp(hosts[i].port, hosts[which].port) == 0)
            return true;
    return false;
}

static hf__sentinel *sentinel_new(const hf__redis_config *config, hf__event_loop *loop, hf__endpoint *endpoint)
{
    hf__sentinel *sentinel = calloc(1, sizeof *sentinel);

    if (sentinel == NULL)
        return NULL;
    sentinel->config = config;
    sentinel->loop = loop;
    sentinel->endpoint = endpoint;
    pthread_mutex_init(&sentinel->mutex, NULL);
    hf__cond_init(&sentinel->updated);
    for (size_t i = 0; i < config->sentinels->host_count; i++) {
        if (is_duplicate(config->sentinels, i))
            continue;
        if (!peer_init(&sentinel->peers[sentinel->count], sentinel, &config->sentinels->hosts[i], false)) {
            hf__sentinel_free(sentinel);
            return NULL;
        }
        sentinel->count++;
    }
    sentinel->configured = sentinel->count;
    return sentinel;
}

int hf__sentinel_open(hf__sentinel **made, const hf__redis_config *config, hf__event_loop *loop, hf__endpoint *endpoint,
                      hf_error *err)
{
    hf__sentinel *sentinel = sentinel_new(config, loop, endpoint);
    int           status;

    *made = NULL;
    if (sentinel == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for Sentinels");
    endpoint->on_stale = on_stale;
    endpoint->describe_outage = describe_outage;
    endpoint->arg = sentinel;
    for (size_t i = 0; i < sentinel->configured; i++)
        hf__event_loop_add(sentinel->loop, &sentinel->peers[i].source);
    status = await_first(sentinel, err);
    if (status == HF_OK) {
        *made = sentinel;
        return HF_OK;
    }
    hf__sentinel_stop(sentinel);
    hf__sentinel_free(sentinel);
    return status;
}

void hf__sentinel_follow(hf__sentinel *sentinel, void (*moved)(void *arg, const hf_error *reason), void *arg)
{
    pthread_mutex_lock(&sentinel->mutex);
    sentinel->moved = moved;
    sentinel->arg = arg;
    pthread_mutex_unlock(&sentinel->mutex);
}

void hf__sentinel_stop(hf__sentinel *sentinel)
{
    size_t count;

    if (sentinel == NULL)
        return;
    pthread_mutex_lock(&sentinel->mutex);
    count = sentinel->stopped ? 0 : sentinel->count;
    sentinel->stopped = true;
    pthread_mutex_unlock(&sentinel->mutex);
    for (size_t i = 0; i < count; i++)
        hf__event_loop_remove(sentinel->loop, &sentinel->peers[i].source);
}

void hf__sentinel_free(hf__sentinel *sentinel)
{
    if (sentinel == NULL)
        return;
    for (size_t i = 0; i < sentinel->count; i++)
        peer_finish(&sentinel->peers[i]);
    pthread_cond_destroy(&sentinel->updated);
    pthread_mutex_destroy(&sentinel->mutex);
    free(sentinel);
}
