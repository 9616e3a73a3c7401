/* SPDX-License-Identifier: MIT */
/* The router for a cluster. See cluster.h. */
#include "stores/redis/routing/cluster.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "base/array.h"
#include "base/error.h"
#include "base/id.h"
#include "base/name.h"
#include "base/table.h"
#include "base/time/clock.h"
#include "stores/net/socket.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/connection/wait_pool.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/routing/routed_command.h"
#include "stores/redis/routing/topology_refresh.h"

#define HF__PEER_KEY 272 /* "host:port" */

#define REDIRECTS_WITHOUT_PAUSE 4 /* more redirections than this mean that two nodes disagree */
#define REDIRECTS_MAX 250
#define PAUSE_MS 15
#define DOWN_PAUSE_MS 50
#define PING_GRACE_MS 500
#define REFRESH_INTERVAL_MS 200 /* minimum pause between topology refreshes */
#define BURST_PAUSE_MS 3000     /* a refresh after this pause begins a new burst */
#define ROTATE_EVERY_MAX 16
#define LINGER_MS 5000      /* how long an unused node without slots is kept */
#define EVENT_RANGE_BITS 32 /* each node's listener numbers its events in a separate range */

typedef struct hf__peer {
    hf__node       node;
    UT_hash_handle hh;
    atomic_uint    refs;
    bool           has_slots;
    bool           pinged;
    int64_t        idle_us; /* when it lost its last slot */
    hf__command    ping;
    char           ping_text[HF__RESP_SHORT];
    char           key[HF__PEER_KEY];

    const hf__redis_config *config;
} hf__peer;

struct hf__cluster {
    hf__router           base;
    hf__event_loop      *loop;
    hf__event_source     source;
    hf__topology_refresh refresh;         /* event loop only */
    int64_t              next_refresh_us; /* event loop only */
    size_t               failures;        /* consecutive failed refreshes; event loop only */
    unsigned             unchanged;       /* refreshes of this burst that found nothing new; event loop only */
    atomic_bool          closing, stale;
    atomic_int           drivers;

    pthread_mutex_t     mutex; /* guards the fields below */
    hf__peer           *peers;
    hf__peer           *owner[HF__SLOTS]; /* NULL if the slot has no owner */
    hf__routed_command *delayed;
    int64_t             count; /* number of peers ever created */
};

/* ---- nodes ---- */

/* Requests a topology refresh. Takes no lock, so any thread may call it. */
static void set_stale(hf__cluster *cluster)
{
    if (!atomic_exchange(&cluster->stale, true))
        hf__event_loop_wake(cluster->loop, &cluster->source);
}

static void on_stale(void *arg, const hf__hosts *hosts)
{
    (void)hosts;
    set_stale(arg);
}

/* The caller holds the mutex. */
static hf__peer *peer_new(hf__cluster *cluster, const char *key, const hf__host_port *host)
{
    hf__peer *peer = calloc(1, sizeof *peer);
    hf_error  err;

    if (peer == NULL)
        return NULL;
    snprintf(peer->key, sizeof peer->key, "%s", key);
    if (hf__node_init(&peer->node, host, 1, &err) != HF_OK) {
        free(peer);
        return NULL;
    }
    peer->config = cluster->base.config;
    peer->node.endpoint.on_stale = on_stale;
    peer->node.endpoint.arg = cluster;
    if (hf__node_open(&peer->node, cluster->base.config, cluster->base.env, cluster->loop, 0, &err) != HF_OK) {
        free(peer);
        return NULL;
    }
    HASH_ADD_STR(cluster->peers, key, peer);
    if (peer->hh.tbl == NULL) {
        hf__node_finish(&peer->node);
        free(peer);
        return NULL;
    }
    hf__listener_set_event_base(peer->node.listener, cluster->count++ << EVENT_RANGE_BITS);
    peer->idle_us = hf__now_us();
    return peer;
}

/* Returns NULL if out of memory or closing. The caller holds the mutex. */
static hf__peer *find_or_add_peer(hf__cluster *cluster, const char *host, const char *port)
{
    hf__host_port target = {(char *)(uintptr_t)host, (char *)(uintptr_t)port};
    char          key[HF__PEER_KEY];
    hf__peer     *peer;

    snprintf(key, sizeof key, "%.255s:%.8s", host, port);
    HASH_FIND_STR(cluster->peers, key, peer);
    return peer != NULL || atomic_load(&cluster->closing) ? peer : peer_new(cluster, key, &target);
}

/* Takes a reference. */
static hf__node *peer_ref(hf__peer *peer)
{
    atomic_fetch_add(&peer->refs, 1);
    return &peer->node;
}

static void cluster_ref(hf__node *node)
{
    peer_ref((hf__peer *)node);
}

void hf__cluster_unref(hf__node *node)
{
    atomic_fetch_sub(&((hf__peer *)node)->refs, 1);
}

hf__node *hf__cluster_node(hf__cluster *cluster, int slot)
{
    hf__peer *peer;
    hf__node *node;

    pthread_mutex_lock(&cluster->mutex);
    peer = cluster->owner[slot];
    for (hf__peer *any = cluster->peers; peer == NULL && any != NULL; any = any->hh.next)
        peer = any->has_slots ? any : NULL;
    node = peer_ref(peer != NULL ? peer : cluster->peers); /* there is always at least one peer */
    pthread_mutex_unlock(&cluster->mutex);
    return node;
}

size_t hf__cluster_masters(hf__cluster *cluster, hf__node **nodes, size_t max, size_t *uncovered)
{
    size_t count = 0;

    *uncovered = 0;
    pthread_mutex_lock(&cluster->mutex);
    for (hf__peer *peer = cluster->peers; peer != NULL && count < max; peer = peer->hh.next)
        if (peer->has_slots)
            nodes[count++] = peer_ref(peer);
    for (int slot = 0; slot < HF__SLOTS; slot++)
        *uncovered += cluster->owner[slot] == NULL;
    pthread_mutex_unlock(&cluster->mutex);
    return count;
}

static void slot_moved(hf__listener *listener, int slot)
{
    uint8_t slots[HF__SLOTS / 8] = {0};

    slots[slot / 8] = (uint8_t)(1u << slot % 8);
    hf__listener_slots_moved(listener, slots);
}

hf__node *hf__cluster_follow(hf__cluster *cluster, const hf__redirect *redirect, const hf__node *from)
{
    hf__hosts *hosts = hf__endpoint_hosts((hf__endpoint *)(uintptr_t)&from->endpoint);
    hf__peer  *peer, *before = NULL;
    hf__node  *node = NULL;

    pthread_mutex_lock(&cluster->mutex);
    peer = find_or_add_peer(cluster, redirect->host[0] != '\0' ? redirect->host : hosts->list[0].name, redirect->port);
    if (peer != NULL && redirect->type == HF__REDIRECT_MOVED && cluster->owner[redirect->slot] != peer) {
        before = cluster->owner[redirect->slot];
        cluster->owner[redirect->slot] = peer;
        peer->has_slots = true;
        if (before != NULL)
            peer_ref(before);
    }
    if (peer != NULL)
        node = peer_ref(peer);
    pthread_mutex_unlock(&cluster->mutex);
    hf__hosts_unref(hosts);
    if (redirect->type == HF__REDIRECT_MOVED)
        set_stale(cluster);
    if (before != NULL) {
        slot_moved(before->node.listener, redirect->slot);
        hf__cluster_unref(&before->node);
    }
    return node;
}

/* ---- applying a new topology ---- */

/* A node that has lost slots. */
typedef struct slot_loss {
    hf__peer *peer;
    bool      has_slots;
    uint8_t   lost[HF__SLOTS / 8];
} slot_loss;

typedef struct change {
    slot_loss *losses;
    size_t     count, capacity;
    bool       any; /* a slot changed its owner */
} change;

/* If memory runs out, the node's waiters retry on their own timers. The caller holds the mutex. */
static void record_loss(change *c, hf__peer *peer, int slot)
{
    slot_loss *loss = NULL;

    for (size_t i = 0; i < c->count && loss == NULL; i++)
        loss = c->losses[i].peer == peer ? &c->losses[i] : NULL;
    if (loss == NULL && !HF_RESERVE(c->losses, c->capacity, c->count + 1))
        return;
    if (loss == NULL) {
        loss = &c->losses[c->count++];
        *loss = (slot_loss){.peer = peer};
        peer_ref(peer);
    }
    loss->lost[slot / 8] |= (uint8_t)(1u << slot % 8);
}

/* The caller holds the mutex. */
static void set_owners(hf__cluster *cluster, const hf__slots *topology, hf__peer *const *masters, change *c)
{
    int64_t now_us = hf__now_us();

    for (hf__peer *peer = cluster->peers; peer != NULL; peer = peer->hh.next) {
        peer->idle_us = peer->has_slots ? now_us : peer->idle_us;
        peer->has_slots = false;
    }
    for (int slot = 0; slot < HF__SLOTS; slot++) {
        hf__peer *old = cluster->owner[slot],
                 *now = topology->master[slot] > 0 ? masters[topology->master[slot] - 1] : NULL;
        if (now != NULL)
            now->has_slots = true;
        if (old == now)
            continue;
        c->any = true;
        cluster->owner[slot] = now;
        if (old != NULL)
            record_loss(c, old, slot);
    }
    for (size_t i = 0; i < c->count; i++)
        c->losses[i].has_slots = c->losses[i].peer->has_slots;
}

/* Wakes the waiters whose slots have left the node. If the node has no slots left, its pending commands fail,
 * because it may be a hung master that was replaced. */
static void notify_loss(slot_loss *loss)
{
    hf_error cause;
    char     address[300];

    hf__listener_slots_moved(loss->peer->node.listener, loss->lost);
    if (!loss->has_slots) {
        hf__fail(&cause, HF_EUNREACHABLE, "the node %s of the Redis cluster has no slots any more",
                 hf__multiplexer_address(loss->peer->node.mux, address, sizeof address));
        hf__multiplexer_abandon(loss->peer->node.mux, &cause);
        hf__wait_pool_switch_server(loss->peer->node.wait_pool, &cause);
    }
    hf__cluster_unref(&loss->peer->node);
}

/* Updates the slot table and returns true if it changed. The caller must not hold the mutex. */
static bool apply_topology(hf__cluster *cluster, const hf__slots *topology)
{
    hf__peer **masters = calloc(topology->masters, sizeof *masters);
    change     c = {.any = false};
    size_t     made = 0;

    pthread_mutex_lock(&cluster->mutex);
    while (masters != NULL && made < topology->masters &&
           (masters[made] = find_or_add_peer(cluster, topology->hosts[made].name, topology->hosts[made].port)) != NULL)
        made++;
    if (masters != NULL && made == topology->masters)
        set_owners(cluster, topology, masters, &c);
    pthread_mutex_unlock(&cluster->mutex);
    free(masters);
    for (size_t i = 0; i < c.count; i++)
        notify_loss(&c.losses[i]);
    free(c.losses);
    return c.any;
}

/* ---- new and retired nodes ---- */

static void send_ping(hf__peer *peer, hf__multiplexer *mux,
                      void (*done)(hf__command *command, redisReply *reply, const hf_error *err))
{
    peer->ping = (hf__command){.text = peer->ping_text,
                               .len = hf__resp_short(peer->ping_text, HF__WORDS("PING")),
                               .deadline_us = hf__after_ms(hf__now_us(), peer->config->server_timeout_ms),
                               .patient = true,
                               .done = done,
                               .owner = peer};
    hf__multiplexer_submit(mux, &peer->ping, false);
}

static void last_ping_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    (void)err;
    if (reply != NULL)
        freeReplyObject(reply);
    atomic_fetch_sub(&((hf__peer *)command->owner)->refs, 1);
}

/* The handshake has shown whether the master has replicas. */
static void first_ping_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    hf__peer        *peer = command->owner;
    hf__multiplexer *wait_mux = reply != NULL ? hf__node_first_wait_mux(&peer->node, peer->config) : NULL;

    if (wait_mux == NULL) {
        last_ping_done(command, reply, err);
        return;
    }
    freeReplyObject(reply);
    send_ping(peer, wait_mux, last_ping_done);
}

/* Connects to each new master and learns its clock before a lock needs it. */
static void ping_new_peers(hf__cluster *cluster)
{
    hf__peer *peer;

    do {
        pthread_mutex_lock(&cluster->mutex);
        for (peer = cluster->peers; peer != NULL && (peer->pinged || !peer->has_slots); peer = peer->hh.next)
            ;
        if (peer != NULL) {
            peer->pinged = true;
            peer_ref(peer);
        }
        pthread_mutex_unlock(&cluster->mutex);
        if (peer == NULL)
            break;
        send_ping(peer, peer->node.mux, first_ping_done);
    } while (true);
}

/* Only its PING refers to a peer while the cluster opens. */
static bool is_pinging(hf__cluster *cluster)
{
    bool any = false;

    pthread_mutex_lock(&cluster->mutex);
    for (hf__peer *peer = cluster->peers; peer != NULL; peer = peer->hh.next)
        any = any || atomic_load(&peer->refs) > 0;
    pthread_mutex_unlock(&cluster->mutex);
    return any;
}

static bool has_replicas(hf__cluster *cluster)
{
    bool any = false;

    pthread_mutex_lock(&cluster->mutex);
    for (hf__peer *peer = cluster->peers; peer != NULL; peer = peer->hh.next)
        any = any || hf__node_confirms(&peer->node, peer->config);
    pthread_mutex_unlock(&cluster->mutex);
    return any;
}

/* The handshakes show which masters are unsafe, and far from them the first acquire has no time to connect. A silent
 * node delays opening only a little longer than a healthy one would need. */
static void await_pings(hf__cluster *cluster)
{
    int64_t trips_us = HF__OPENING_TRIPS * hf__multiplexer_round_trip_us(cluster->refresh.mux);
    int64_t until_us = hf__after_ms(hf__now_us() + trips_us, PING_GRACE_MS);

    while (hf__now_us() < until_us + (has_replicas(cluster) ? trips_us : 0) && is_pinging(cluster))
        hf__socket_wait(-1, 0, hf__after_ms(hf__now_us(), 1));
}

static int refuse_unsafe_nodes(hf__cluster *cluster, hf_error *err)
{
    int status = hf__multiplexer_refuse_if_unsafe(cluster->refresh.mux, err);

    pthread_mutex_lock(&cluster->mutex);
    for (hf__peer *peer = cluster->peers; peer != NULL && status == HF_OK; peer = peer->hh.next)
        status = hf__multiplexer_refuse_if_unsafe(peer->node.mux, err);
    pthread_mutex_unlock(&cluster->mutex);
    return status;
}

static bool is_unused(const hf__peer *peer, int64_t now_us)
{
    return !peer->has_slots && hf__after_ms(peer->idle_us, LINGER_MS) <= now_us && atomic_load(&peer->refs) == 0 &&
           !hf__listener_is_watched(peer->node.listener);
}

/* Frees one unused node, if there is one. Returns the time of the next sweep. */
static int64_t sweep(hf__cluster *cluster, int64_t now_us)
{
    hf__peer *peer, *next, *unused = NULL;
    int64_t   due_us = HF_NEVER_US;

    pthread_mutex_lock(&cluster->mutex);
    HASH_ITER (hh, cluster->peers, peer, next) {
        if (unused == NULL && is_unused(peer, now_us)) {
            HASH_DEL(cluster->peers, peer);
            unused = peer;
        } else if (!peer->has_slots) {
            due_us = hf__after_ms(now_us, LINGER_MS);
        }
    }
    pthread_mutex_unlock(&cluster->mutex);
    if (unused == NULL)
        return due_us;
    hf__node_finish(&unused->node);
    free(unused);
    return now_us; /* there may be more */
}

/* ---- routing and redirections ---- */

/* Has the event loop send the command again at routed->retry_us. */
static void delay(hf__cluster *cluster, hf__routed_command *routed)
{
    pthread_mutex_lock(&cluster->mutex);
    LL_PREPEND(cluster->delayed, routed);
    pthread_mutex_unlock(&cluster->mutex);
    hf__event_loop_wake(cluster->loop, &cluster->source);
}

static void cluster_route(hf__routed_command *routed, const char *key, size_t key_len)
{
    routed->slot = (uint16_t)hf__slot_of(key, key_len);
    routed->node = hf__cluster_node(hf__cluster_of(routed->router), routed->slot);
}

static void give_up(hf__routed_command *routed)
{
    hf_error err;

    hf__fail(&err, HF_EUNREACHABLE, "the Redis cluster did not serve the lock's slot in time");
    routed->redirects = REDIRECTS_MAX;
    routed->command.maybe_sent = false;
    routed->command.done(&routed->command, NULL, &err);
}

/* Moves the command to its next target. */
static void switch_node(hf__routed_command *routed)
{
    hf__node *to = routed->to != NULL ? routed->to : hf__cluster_node(hf__cluster_of(routed->router), routed->slot);
    bool      other = to != routed->node;

    routed->to = NULL;
    hf__cluster_unref(routed->node);
    routed->node = to;
    if (other && routed->compose != NULL)
        routed->compose(routed);
}

static void send_again(hf__routed_command *routed)
{
    if (hf__now_us() >= routed->command.deadline_us || atomic_load(&hf__cluster_of(routed->router)->closing)) {
        give_up(routed);
        return;
    }
    switch_node(routed);
    if (routed->command.len == 0) /* out of memory while rebuilding it */
        give_up(routed);
    else
        hf__routed_send(routed, NULL, routed->driven);
}

/* Returns the pause before the next try, or -1 if the command must not be retried. */
static int64_t retry_delay_ms(hf__routed_command *routed, const redisReply *reply, const hf_error *err)
{
    hf__cluster *cluster = hf__cluster_of(routed->router);
    hf__redirect redirect = hf__redirect_read(reply);
    int64_t      pause_ms = PAUSE_MS + hf__random_below(PAUSE_MS);

    if (reply == NULL && (routed->command.maybe_sent || err->status != HF_EUNREACHABLE))
        return -1;
    if (reply != NULL && redirect.type == HF__REDIRECT_NONE)
        return -1;
    routed->asking = redirect.type == HF__REDIRECT_ASK;
    if (redirect.type == HF__REDIRECT_MOVED || redirect.type == HF__REDIRECT_ASK) {
        routed->to = hf__cluster_follow(cluster, &redirect, routed->node);
        return routed->redirects < REDIRECTS_WITHOUT_PAUSE ? 0 : pause_ms;
    }
    if (redirect.type == HF__REDIRECT_AGAIN)
        return pause_ms;
    set_stale(cluster);
    return DOWN_PAUSE_MS + pause_ms;
}

static bool cluster_retry(hf__routed_command *routed, redisReply *reply, const hf_error *err, bool at_once)
{
    hf__cluster *cluster = hf__cluster_of(routed->router);
    int64_t      pause_ms, now_us;

    if (routed->redirects == REDIRECTS_MAX || atomic_load(&cluster->closing))
        return false;
    pause_ms = at_once ? 0 : retry_delay_ms(routed, reply, err); /* a repeat goes to the slot's current owner */
    now_us = hf__now_us();
    routed->retry_us = pause_ms > 0 ? hf__after_ms(now_us, pause_ms) : now_us;
    if (pause_ms < 0 || routed->retry_us >= routed->command.deadline_us)
        return false;
    if (reply != NULL)
        freeReplyObject(reply);
    routed->redirects++;
    if (routed->driven) {
        routed->must_resend = true;
        atomic_store(&routed->finished, true);
    } else if (pause_ms > 0) {
        delay(cluster, routed);
    } else {
        send_again(routed);
    }
    return true;
}

static int cluster_error(hf__multiplexer *mux, const redisReply *reply, hf_error *err)
{
    char message[160];

    if (hf__redirect_read(reply).type == HF__REDIRECT_NONE)
        return hf__reply_error(mux, reply, err);
    hf__name_show(reply->str, reply->len, message, sizeof message); /* untrusted text */
    return hf__fail(err, HF_EUNREACHABLE, "the Redis cluster did not serve the lock's slot in time (it says: %s)",
                    message);
}

static bool cluster_resume(hf__routed_command *routed)
{
    if (!routed->must_resend)
        return false;
    routed->must_resend = false;
    atomic_store(&routed->finished, false);
    if (routed->retry_us > hf__now_us())
        hf__socket_wait(-1, 0, routed->retry_us);
    send_again(routed);
    return true;
}

/* Sends the delayed commands that are due. Returns when the next one is. */
static int64_t send_due(hf__cluster *cluster, int64_t now_us)
{
    hf__routed_command *routed, *next, *due = NULL;
    int64_t             due_us = HF_NEVER_US;

    pthread_mutex_lock(&cluster->mutex);
    LL_FOREACH_SAFE (cluster->delayed, routed, next) {
        if (routed->retry_us <= now_us) {
            LL_DELETE(cluster->delayed, routed);
            LL_PREPEND(due, routed);
        } else if (routed->retry_us < due_us) {
            due_us = routed->retry_us;
        }
    }
    pthread_mutex_unlock(&cluster->mutex);
    LL_FOREACH_SAFE (due, routed, next)
        send_again(routed);
    return due_us;
}

/* ---- the event source ---- */

/* The node that was asked may be the last to learn of a change. But another one costs a new connection, and the
 * handshakes of all clients would slow a slow cluster down further. So the refreshes of a burst move on ever less. */
static bool tries_another_node(hf__cluster *cluster, int64_t now_us)
{
    if (now_us > hf__after_ms(cluster->next_refresh_us, BURST_PAUSE_MS))
        cluster->unchanged = 0;
    cluster->unchanged++;
    return (cluster->unchanged & (cluster->unchanged - 1)) == 0 || cluster->unchanged % ROTATE_EVERY_MAX == 0;
}

/* Applies a finished refresh. */
static void poll_refresh(hf__cluster *cluster, int64_t now_us)
{
    hf__topology_refresh *refresh = &cluster->refresh;
    int                   result = hf__topology_refresh_poll(refresh);
    bool                  changed;

    if (result == HF__TOPOLOGY_PENDING)
        return;
    changed = result == HF__TOPOLOGY_UPDATED && apply_topology(cluster, &refresh->topology);
    if (result == HF__TOPOLOGY_FAILED || (!changed && tries_another_node(cluster, now_us)))
        hf__topology_refresh_rotate(refresh);
    cluster->next_refresh_us = hf__after_ms(now_us, REFRESH_INTERVAL_MS);
    cluster->failures = result == HF__TOPOLOGY_FAILED ? cluster->failures + 1 : 0;
    if (result == HF__TOPOLOGY_FAILED && cluster->failures <= refresh->topology.count)
        atomic_store(&cluster->stale, true);
    if (changed)
        ping_new_peers(cluster);
}

static int64_t cluster_step(void *arg, struct pollfd *poll)
{
    hf__cluster *cluster = arg;
    int64_t      now_us = hf__now_us(), due_us, swept_us;

    poll->fd = -1;
    poll_refresh(cluster, now_us);
    if (!cluster->refresh.in_flight && cluster->next_refresh_us <= now_us && atomic_exchange(&cluster->stale, false))
        hf__topology_refresh_start(&cluster->refresh);
    due_us = send_due(cluster, now_us);
    swept_us = sweep(cluster, now_us);
    if (swept_us < due_us)
        due_us = swept_us;
    if (!cluster->refresh.in_flight && atomic_load(&cluster->stale) && cluster->next_refresh_us < due_us)
        due_us = cluster->next_refresh_us;
    return due_us;
}

/* ---- waiters ---- */

/* The slot of the claim's lock. If memory runs out it returns 0, and the waiter may miss notifications. */
static int slot_of(const hf__redis_config *config, const hf_claim *claim)
{
    char       storage[HF_NAME_MAX + 256];
    hf__buffer key = {.bytes = storage, .capacity = sizeof storage, .borrowed = true};
    int        slot = 0;

    if (hf__layout_key(&key, config->prefix, strlen(config->prefix), claim->name, claim->name_len, true))
        slot = hf__slot_of(key.bytes, key.len);
    hf__buffer_finish(&key);
    return slot;
}

static void cluster_watch(hf__router *router, const hf_claim *claim, bool dozes)
{
    hf__cluster *cluster = hf__cluster_of(router);
    int          slot = slot_of(router->config, claim);
    hf__node    *node = hf__cluster_node(cluster, slot);
    bool         moved;

    (void)dozes;
    pthread_mutex_lock(&cluster->mutex);
    for (hf__peer *peer = cluster->peers; peer != NULL; peer = peer->hh.next)
        if (&peer->node != node && hf__listener_is_watched(peer->node.listener))
            hf__listener_unwatch(peer->node.listener, claim);
    pthread_mutex_unlock(&cluster->mutex);
    hf__listener_watch(node->listener, claim, false, slot);
    pthread_mutex_lock(&cluster->mutex);
    moved = cluster->owner[slot] != (hf__peer *)node;
    pthread_mutex_unlock(&cluster->mutex);
    if (moved) /* the slot moved before the claim was registered, so the waiter missed the wake */
        slot_moved(node->listener, slot);
    hf__cluster_unref(node);
}

static void cluster_unwatch(hf__router *router, const hf_claim *claim)
{
    hf__cluster *cluster = hf__cluster_of(router);

    pthread_mutex_lock(&cluster->mutex);
    for (hf__peer *peer = cluster->peers; peer != NULL; peer = peer->hh.next)
        if (hf__listener_is_watched(peer->node.listener))
            hf__listener_unwatch(peer->node.listener, claim);
    pthread_mutex_unlock(&cluster->mutex);
}

/* ---- opening and closing ---- */

static void cluster_enter(hf__router *router)
{
    atomic_fetch_add(&hf__cluster_of(router)->drivers, 1);
}

static void cluster_exit(hf__router *router)
{
    atomic_fetch_sub(&hf__cluster_of(router)->drivers, 1);
}

/* Stops retries, completes pending commands and waits for the drivers to leave. */
static void cluster_shutdown(hf__router *router)
{
    hf__cluster *cluster = hf__cluster_of(router);
    hf_error     err;
    hf__peer    *peer;

    pthread_mutex_lock(&cluster->mutex); /* no peer is added after this, so the loops below need no lock */
    atomic_store(&cluster->closing, true);
    pthread_mutex_unlock(&cluster->mutex);
    hf__event_loop_remove(cluster->loop, &cluster->source);
    hf__fail(&err, HF_ECLOSED, "the client was closed");
    for (peer = cluster->peers; peer != NULL; peer = peer->hh.next) {
        hf__multiplexer_abandon(peer->node.mux, &err);
        hf__wait_pool_switch_server(peer->node.wait_pool, &err);
    }
    while (atomic_load(&cluster->drivers) > 0)
        hf__socket_wait(-1, 0, hf__after_ms(hf__now_us(), 1));
    send_due(cluster, HF_NEVER_US);
    for (peer = cluster->peers; peer != NULL; peer = peer->hh.next)
        hf__node_shutdown(&peer->node);
    send_due(cluster, HF_NEVER_US); /* for commands delayed by threads that had not yet seen `closing` */
    for (peer = cluster->peers; peer != NULL; peer = peer->hh.next)
        hf__node_finish(&peer->node);
    hf__topology_refresh_close(&cluster->refresh);
}

static void cluster_destroy(hf__router *router)
{
    hf__cluster *cluster = hf__cluster_of(router);
    hf__peer    *peer, *next;

    HASH_ITER (hh, cluster->peers, peer, next) {
        HASH_DEL(cluster->peers, peer);
        free(peer);
    }
    pthread_mutex_destroy(&cluster->mutex);
    free(cluster);
}

/* Each node has its own clock. The store uses the local one and converts a time when it sends it to a node. */
static int64_t cluster_clock_us(hf__router *router)
{
    (void)router;
    return hf__now_us();
}

static int64_t cluster_offset_us(const hf__node *node)
{
    return hf__multiplexer_offset_us(node->mux);
}

static const hf__router_ops cluster_ops = {
    .route = cluster_route,
    .ref = cluster_ref,
    .unref = hf__cluster_unref,
    .enter = cluster_enter,
    .exit = cluster_exit,
    .retry = cluster_retry,
    .resume = cluster_resume,
    .error = cluster_error,
    .watch = cluster_watch,
    .unwatch = cluster_unwatch,
    .clock_us = cluster_clock_us,
    .offset_us = cluster_offset_us,
    .shutdown = cluster_shutdown,
    .destroy = cluster_destroy,
};

int hf__cluster_open(hf__router **result, const hf__redis_config *config, const hf_store_env *env, hf__event_loop *loop,
                     int64_t deadline_us, hf_error *err)
{
    hf__cluster *cluster = calloc(1, sizeof *cluster);
    int          status;

    *result = NULL;
    if (cluster == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a client");
    cluster->base = (hf__router){&cluster_ops, config, env};
    cluster->loop = loop;
    cluster->source = (hf__event_source){.step = cluster_step, .arg = cluster};
    status = hf__topology_refresh_open(&cluster->refresh, config, env, loop, &cluster->source, err);
    if (status != HF_OK) {
        free(cluster);
        return status;
    }
    pthread_mutex_init(&cluster->mutex, NULL);
    status = hf__topology_refresh_now(&cluster->refresh, deadline_us, err);
    if (status == HF_OK && !apply_topology(cluster, &cluster->refresh.topology))
        status = hf__fail(err, HF_EEXHAUSTED, "out of memory for the nodes of a cluster");
    hf__event_loop_add(loop, &cluster->source);
    if (status == HF_OK) {
        ping_new_peers(cluster);
        await_pings(cluster);
        status = refuse_unsafe_nodes(cluster, err);
    }
    if (status == HF_OK) {
        *result = &cluster->base;
        return HF_OK;
    }
    cluster_shutdown(&cluster->base);
    cluster_destroy(&cluster->base);
    return status;
}
