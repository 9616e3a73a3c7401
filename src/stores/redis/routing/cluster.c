/* SPDX-License-Identifier: MIT */
/* The nodes of a cluster, and who has which slot. See cluster.h. */
#include "stores/redis/routing/cluster.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/id.h"
#include "base/name.h"
#include "base/table.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/connection/wait_pool.h"
#include "stores/redis/net/socket.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/routing/routed_command.h"
#include "stores/redis/routing/topology_refresh.h"

#define HF__PEER_KEY 272 /* "host:port" */

#define STEPS_AT_ONCE 4 /* redirections that are followed without a pause: more are two nodes that disagree */
#define STEPS_MOST 250
#define PAUSE_MS 15
#define DOWN_PAUSE_MS 50
#define ASK_MS 200        /* between an answer and the next question */
#define LINGER_MS 5000    /* a node without slots that nobody has is kept for so long */
#define NEWS_STEP_BITS 32 /* events of the news of one node are numbered below those of the next */

typedef struct hf__peer {
    hf__node       node;
    UT_hash_handle hh;
    atomic_uint    users;
    bool           serves; /* it has slots */
    bool           greeted;
    int64_t        idle_us; /* since when it has none */
    hf__command    greeting;
    char           ping_text[HF__RESP_SHORT];
    char           key[HF__PEER_KEY];
} hf__peer;

struct hf__cluster {
    hf__router    base;
    hf__event_loop     *loop;
    hf__event_source source;
    hf__scout     scout;  /* the step's own */
    int64_t       ask_us; /* no question before this time; the step's own */
    size_t        tries;  /* questions without an answer in a row; the step's own */
    atomic_bool   closing, stale;
    atomic_int    inside;

    pthread_mutex_t mutex; /* of the rest */
    hf__peer       *members;
    hf__peer       *owner[HF__SLOTS]; /* NULL: nobody */
    hf__trip       *later;
    int64_t         count; /* of members that there ever were */
};

/* ---- members ---- */

/* What is known may be out of date. From any thread, with any lock held but ours. */
static void mark_stale(hf__cluster *cluster)
{
    if (!atomic_exchange(&cluster->stale, true))
        hf__event_loop_wake(cluster->loop, &cluster->source);
}

static void on_stale(void *arg, const hf__hosts *hosts)
{
    (void)hosts;
    mark_stale(arg);
}

/* Under the mutex. */
static hf__peer *member_new(hf__cluster *cluster, const char *key, const hf__redis_host *host)
{
    hf__peer *m = calloc(1, sizeof *m);
    hf_error  err;

    if (m == NULL)
        return NULL;
    snprintf(m->key, sizeof m->key, "%s", key);
    if (hf__node_make(&m->node, host, 1, &err) != HF_OK) {
        free(m);
        return NULL;
    }
    m->node.endpoint.on_stale = on_stale;
    m->node.endpoint.arg = cluster;
    if (hf__node_open(&m->node, cluster->base.config, cluster->base.env, cluster->loop, 0, &err) != HF_OK) {
        free(m);
        return NULL;
    }
    HASH_ADD_STR(cluster->members, key, m);
    if (m->hh.tbl == NULL) {
        hf__node_finish(&m->node);
        free(m);
        return NULL;
    }
    hf__news_number(m->node.news, cluster->count++ << NEWS_STEP_BITS);
    m->idle_us = hf__now_us();
    return m;
}

/* Under the mutex: the one at this place, made where there is none. NULL: no memory, or the end has begun. */
static hf__peer *find_or_add_peer(hf__cluster *cluster, const char *host, const char *port)
{
    hf__redis_host place = {(char *)(uintptr_t)host, (char *)(uintptr_t)port};
    char           key[HF__PEER_KEY];
    hf__peer      *m;

    snprintf(key, sizeof key, "%.255s:%.8s", host, port);
    HASH_FIND_STR(cluster->members, key, m);
    return m != NULL || atomic_load(&cluster->closing) ? m : member_new(cluster, key, &place);
}

/* One more has it. */
static hf__node *peer_ref(hf__peer *m)
{
    atomic_fetch_add(&m->users, 1);
    return &m->node;
}

static void cluster_ref(hf__node *node)
{
    peer_ref((hf__peer *)node);
}

void hf__cluster_leave(hf__node *node)
{
    atomic_fetch_sub(&((hf__peer *)node)->users, 1);
}

hf__node *hf__cluster_node(hf__cluster *cluster, int slot)
{
    hf__peer *m;
    hf__node *node;

    pthread_mutex_lock(&cluster->mutex);
    m = cluster->owner[slot];
    for (hf__peer *any = cluster->members; m == NULL && any != NULL; any = any->hh.next)
        m = any->serves ? any : NULL;
    node = peer_ref(m != NULL ? m : cluster->members); /* there is one at least, from the beginning */
    pthread_mutex_unlock(&cluster->mutex);
    return node;
}

size_t hf__cluster_masters(hf__cluster *cluster, hf__node **nodes, size_t most, size_t *uncovered)
{
    size_t count = 0;

    *uncovered = 0;
    pthread_mutex_lock(&cluster->mutex);
    for (hf__peer *m = cluster->members; m != NULL && count < most; m = m->hh.next)
        if (m->serves)
            nodes[count++] = peer_ref(m);
    for (int slot = 0; slot < HF__SLOTS; slot++)
        *uncovered += cluster->owner[slot] == NULL;
    pthread_mutex_unlock(&cluster->mutex);
    return count;
}

static void slot_moved(hf__news *news, int slot)
{
    uint8_t slots[HF__SLOTS / 8] = {0};

    slots[slot / 8] = (uint8_t)(1u << slot % 8);
    hf__news_slots_left(news, slots);
}

hf__node *hf__cluster_follow(hf__cluster *cluster, const hf__redirect *redirect, const hf__node *from)
{
    hf__hosts *hosts = hf__endpoint_hosts((hf__endpoint *)(uintptr_t)&from->endpoint);
    hf__peer  *m, *before = NULL;
    hf__node  *node = NULL;

    pthread_mutex_lock(&cluster->mutex);
    m = find_or_add_peer(cluster, redirect->host[0] != '\0' ? redirect->host : hosts->list[0].name, redirect->port);
    if (m != NULL && redirect->what == HF__REDIRECT_MOVED && cluster->owner[redirect->slot] != m) {
        before = cluster->owner[redirect->slot];
        cluster->owner[redirect->slot] = m;
        m->serves = true;
        if (before != NULL)
            peer_ref(before);
    }
    if (m != NULL)
        node = peer_ref(m);
    pthread_mutex_unlock(&cluster->mutex);
    hf__hosts_unref(hosts);
    if (redirect->what == HF__REDIRECT_MOVED)
        mark_stale(cluster);
    if (before != NULL) {
        slot_moved(before->node.news, redirect->slot);
        hf__cluster_leave(&before->node);
    }
    return node;
}

/* ---- applying a new topology ---- */

/* A node that has lost slots. */
typedef struct loser {
    hf__peer *member;
    bool      serves;
    uint8_t   lost[HF__SLOTS / 8];
} loser;

typedef struct change {
    loser *losers;
    size_t count, room;
    bool   any; /* something is not as before */
} change;

/* Under the mutex. Without memory its waiters ask again by themselves, later. */
static void note_loss(change *c, hf__peer *m, int slot)
{
    loser *l = NULL;

    for (size_t i = 0; i < c->count && l == NULL; i++)
        l = c->losers[i].member == m ? &c->losers[i] : NULL;
    if (l == NULL && c->count == c->room) {
        size_t room = c->room > 0 ? c->room * 2 : 4;
        loser *more = realloc(c->losers, room * sizeof *more);
        if (more == NULL)
            return;
        c->losers = more;
        c->room = room;
    }
    if (l == NULL) {
        l = &c->losers[c->count++];
        *l = (loser){.member = m};
        peer_ref(m);
    }
    l->lost[slot / 8] |= (uint8_t)(1u << slot % 8);
}

/* Under the mutex. */
static void set_owners(hf__cluster *cluster, const hf__slots *view, hf__peer *const *masters, change *c)
{
    int64_t now_us = hf__now_us();

    for (hf__peer *m = cluster->members; m != NULL; m = m->hh.next) {
        m->idle_us = m->serves ? now_us : m->idle_us;
        m->serves = false;
    }
    for (int slot = 0; slot < HF__SLOTS; slot++) {
        hf__peer *old = cluster->owner[slot], *now = view->master[slot] > 0 ? masters[view->master[slot] - 1] : NULL;
        if (now != NULL)
            now->serves = true;
        if (old == now)
            continue;
        c->any = true;
        cluster->owner[slot] = now;
        if (old != NULL)
            note_loss(c, old, slot);
    }
    for (size_t i = 0; i < c->count; i++)
        c->losers[i].serves = c->losers[i].member->serves;
}

/* Who waits at a node for what is not there any more looks again, elsewhere. What is under way to a node that has no
 * slots left is in doubt: it may be one that hangs, in whose place another one has come. */
static void tell_loser(loser *l)
{
    hf_error why;
    char     where[300];

    hf__news_slots_left(l->member->node.news, l->lost);
    if (!l->serves) {
        hf__fail(&why, HF_EUNREACHABLE, "the node %s of the Redis cluster has no slots any more",
                 hf__multiplexer_where(l->member->node.mux, where, sizeof where));
        hf__multiplexer_abandon(l->member->node.mux, &why);
        hf__wait_pool_switch_server(l->member->node.wait_pool, &why);
    }
    hf__cluster_leave(&l->member->node);
}

/* From now on the slots are where the view says. True: something has changed. Not under the mutex. */
static bool apply_topology(hf__cluster *cluster, const hf__slots *view)
{
    hf__peer **masters = calloc(view->masters, sizeof *masters);
    change     c = {.any = false};
    size_t     made = 0;

    pthread_mutex_lock(&cluster->mutex);
    while (masters != NULL && made < view->masters &&
           (masters[made] = find_or_add_peer(cluster, view->hosts[made].name, view->hosts[made].port)) != NULL)
        made++;
    if (masters != NULL && made == view->masters)
        set_owners(cluster, view, masters, &c);
    pthread_mutex_unlock(&cluster->mutex);
    free(masters);
    for (size_t i = 0; i < c.count; i++)
        tell_loser(&c.losers[i]);
    free(c.losers);
    return c.any;
}

/* ---- nodes that come and go ---- */

static void greeted(hf__command *command, redisReply *reply, const hf_error *err)
{
    (void)err;
    if (reply != NULL)
        freeReplyObject(reply);
    atomic_fetch_sub(&((hf__peer *)command->owner)->users, 1);
}

/* So that a node is connected, and its clock known, before it is needed. */
static void greet(hf__cluster *cluster)
{
    hf__peer *m;

    do {
        pthread_mutex_lock(&cluster->mutex);
        for (m = cluster->members; m != NULL && (m->greeted || !m->serves); m = m->hh.next)
            ;
        if (m != NULL) {
            m->greeted = true;
            peer_ref(m);
        }
        pthread_mutex_unlock(&cluster->mutex);
        if (m == NULL)
            break;
        m->greeting = (hf__command){.text = m->ping_text,
                                    .len = hf__resp_short(m->ping_text, HF__WORDS("PING")),
                                    .deadline_us = hf__after_ms(hf__now_us(), cluster->base.config->server_timeout_ms),
                                    .done = greeted,
                                    .owner = m};
        hf__multiplexer_submit(m->node.mux, &m->greeting, false);
    } while (true);
}

static bool is_spent(const hf__peer *m, int64_t now_us)
{
    return !m->serves && hf__after_ms(m->idle_us, LINGER_MS) <= now_us && atomic_load(&m->users) == 0 &&
           !hf__news_is_watched(m->node.news);
}

/* When to look again. */
static int64_t sweep(hf__cluster *cluster, int64_t now_us)
{
    hf__peer *m, *next, *spent = NULL;
    int64_t   due_us = HF_NEVER_US;

    pthread_mutex_lock(&cluster->mutex);
    HASH_ITER (hh, cluster->members, m, next) {
        if (spent == NULL && is_spent(m, now_us)) {
            HASH_DEL(cluster->members, m);
            spent = m;
        } else if (!m->serves) {
            due_us = hf__after_ms(now_us, LINGER_MS);
        }
    }
    pthread_mutex_unlock(&cluster->mutex);
    if (spent == NULL)
        return due_us;
    hf__node_finish(&spent->node);
    free(spent);
    return now_us; /* there may be more */
}

/* ---- trips that wait ---- */

/* Sends the trip again at trip->again_us. */
static void delay(hf__cluster *cluster, hf__trip *trip)
{
    pthread_mutex_lock(&cluster->mutex);
    LL_PREPEND(cluster->later, trip);
    pthread_mutex_unlock(&cluster->mutex);
    hf__event_loop_wake(cluster->loop, &cluster->source);
}

static void cluster_route(hf__trip *trip, const char *key, size_t key_len)
{
    trip->slot = (uint16_t)hf__slot_of(key, key_len);
    trip->node = hf__cluster_node(hf__cluster_of(trip->router), trip->slot);
}

static void end(hf__trip *trip)
{
    hf_error err;

    hf__fail(&err, HF_EUNREACHABLE, "the Redis cluster did not serve the lock's slot in time");
    trip->steps = STEPS_MOST;
    trip->command.maybe_sent = false;
    trip->command.done(&trip->command, NULL, &err);
}

/* Takes its next node. */
static void turn(hf__trip *trip)
{
    hf__node *to = trip->to != NULL ? trip->to : hf__cluster_node(hf__cluster_of(trip->router), trip->slot);
    bool      other = to != trip->node;

    trip->to = NULL;
    hf__cluster_leave(trip->node);
    trip->node = to;
    if (other && trip->compose != NULL)
        trip->compose(trip);
}

static void send_again(hf__trip *trip)
{
    if (hf__now_us() >= trip->command.deadline_us || atomic_load(&hf__cluster_of(trip->router)->closing)) {
        end(trip);
        return;
    }
    turn(trip);
    if (trip->command.len == 0) /* no memory for its text */
        end(trip);
    else
        hf__trip_send(trip, NULL, trip->driven);
}

/* How long to wait before it is sent again; < 0: it is over. */
static int64_t judge(hf__trip *trip, const redisReply *reply, const hf_error *err)
{
    hf__cluster *cluster = hf__cluster_of(trip->router);
    hf__redirect redirect = hf__redirect_read(reply);
    int64_t      pause_ms = PAUSE_MS + hf__random_below(PAUSE_MS);

    if (reply == NULL && (trip->command.maybe_sent || err->status != HF_EUNREACHABLE))
        return -1;
    if (reply != NULL && redirect.what == HF__REDIRECT_NONE)
        return -1;
    trip->asking = redirect.what == HF__REDIRECT_ASK;
    if (redirect.what == HF__REDIRECT_MOVED || redirect.what == HF__REDIRECT_ASK) {
        trip->to = hf__cluster_follow(cluster, &redirect, trip->node);
        return trip->steps < STEPS_AT_ONCE ? 0 : pause_ms;
    }
    if (redirect.what == HF__REDIRECT_AGAIN)
        return pause_ms;
    mark_stale(cluster);
    return DOWN_PAUSE_MS + pause_ms;
}

static void cluster_learn(hf__trip *trip, const redisReply *reply)
{
    hf__cluster *cluster = hf__cluster_of(trip->router);
    hf__redirect redirect = hf__redirect_read(reply);
    hf__node    *node = redirect.what == HF__REDIRECT_MOVED ? hf__cluster_follow(cluster, &redirect, trip->node) : NULL;

    if (node != NULL)
        hf__cluster_leave(node);
    if (redirect.what == HF__REDIRECT_DOWN)
        mark_stale(cluster);
}

static bool cluster_retry(hf__trip *trip, redisReply *reply, const hf_error *err, bool lost)
{
    hf__cluster *cluster = hf__cluster_of(trip->router);
    int64_t      pause_ms, now_us;

    if (trip->steps == STEPS_MOST || atomic_load(&cluster->closing))
        return false;
    pause_ms = lost ? 0 : judge(trip, reply, err); /* to whoever has the slot by now */
    now_us = hf__now_us();
    trip->again_us = pause_ms > 0 ? hf__after_ms(now_us, pause_ms) : now_us;
    if (pause_ms < 0 || trip->again_us >= trip->command.deadline_us)
        return false;
    if (reply != NULL)
        freeReplyObject(reply);
    trip->steps++;
    if (trip->driven) {
        trip->turned = true;
        atomic_store(&trip->landed, true);
    } else if (pause_ms > 0) {
        delay(cluster, trip);
    } else {
        send_again(trip);
    }
    return true;
}

static int cluster_error(hf__multiplexer *mux, const redisReply *reply, hf_error *err)
{
    char said[160];

    if (hf__redirect_read(reply).what == HF__REDIRECT_NONE)
        return hf__answer_error(mux, reply, err);
    hf__name_show(reply->str, reply->len, said, sizeof said); /* foreign text */
    return hf__fail(err, HF_EUNREACHABLE, "the Redis cluster did not serve the lock's slot in time (it says: %s)",
                    said);
}

static bool cluster_resume(hf__trip *trip)
{
    if (!trip->turned)
        return false;
    trip->turned = false;
    atomic_store(&trip->landed, false);
    if (trip->again_us > hf__now_us())
        hf__socket_wait(-1, 0, trip->again_us);
    send_again(trip);
    return true;
}

/* Sends those whose time has come; when the next one's does. */
static int64_t send_due(hf__cluster *cluster, int64_t now_us)
{
    hf__trip *trip, *next, *due = NULL;
    int64_t   due_us = HF_NEVER_US;

    pthread_mutex_lock(&cluster->mutex);
    LL_FOREACH_SAFE (cluster->later, trip, next) {
        if (trip->again_us <= now_us) {
            LL_DELETE(cluster->later, trip);
            LL_PREPEND(due, trip);
        } else if (trip->again_us < due_us) {
            due_us = trip->again_us;
        }
    }
    pthread_mutex_unlock(&cluster->mutex);
    LL_FOREACH_SAFE (due, trip, next)
        send_again(trip);
    return due_us;
}

/* ---- the pump's part ---- */

/* What came from the scout. One that knows nothing new, or does not answer, is not asked twice in a row. */
static void take_view(hf__cluster *cluster, int64_t now_us)
{
    hf__scout *scout = &cluster->scout;
    int        word = hf__scout_take(scout);
    bool       changed;

    if (word == HF__SCOUT_NOTHING)
        return;
    changed = word == HF__SCOUT_VIEW && apply_topology(cluster, &scout->view);
    cluster->ask_us = hf__after_ms(now_us, ASK_MS);
    cluster->tries = word == HF__SCOUT_FAILED ? cluster->tries + 1 : 0;
    if (!changed)
        hf__scout_turn(scout);
    if (word == HF__SCOUT_FAILED && cluster->tries <= scout->view.count)
        atomic_store(&cluster->stale, true);
    if (changed)
        greet(cluster);
}

static int64_t cluster_step(void *arg, struct pollfd *poll)
{
    hf__cluster *cluster = arg;
    int64_t      now_us = hf__now_us(), due_us, swept_us;

    poll->fd = -1;
    take_view(cluster, now_us);
    if (!cluster->scout.asking && cluster->ask_us <= now_us && atomic_exchange(&cluster->stale, false))
        hf__scout_ask(&cluster->scout);
    due_us = send_due(cluster, now_us);
    swept_us = sweep(cluster, now_us);
    if (swept_us < due_us)
        due_us = swept_us;
    if (!cluster->scout.asking && atomic_load(&cluster->stale) && cluster->ask_us < due_us)
        due_us = cluster->ask_us;
    return due_us;
}

/* ---- who waits ---- */

/* Of the lock's name, where there is a cluster; without memory any, where its waiter is told less. */
static int slot_of(const hf__redis_config *config, const hf_claim *claim)
{
    char     room[HF_NAME_MAX + 256];
    hf__text key = {.bytes = room, .room = sizeof room, .borrowed = true};
    int      slot = 0;

    if (hf__layout_key(&key, config->prefix, strlen(config->prefix), claim->name, claim->name_len, true))
        slot = hf__slot_of(key.bytes, key.len);
    hf__text_finish(&key);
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
    for (hf__peer *m = cluster->members; m != NULL; m = m->hh.next)
        if (&m->node != node && hf__news_is_watched(m->node.news))
            hf__news_unwatch(m->node.news, claim);
    pthread_mutex_unlock(&cluster->mutex);
    hf__news_watch(node->news, claim, false, slot);
    pthread_mutex_lock(&cluster->mutex);
    moved = cluster->owner[slot] != (hf__peer *)node;
    pthread_mutex_unlock(&cluster->mutex);
    if (moved) /* meanwhile: who lost the slot was told before the claim was there to be told */
        slot_moved(node->news, slot);
    hf__cluster_leave(node);
}

static void cluster_unwatch(hf__router *router, const hf_claim *claim)
{
    hf__cluster *cluster = hf__cluster_of(router);

    pthread_mutex_lock(&cluster->mutex);
    for (hf__peer *m = cluster->members; m != NULL; m = m->hh.next)
        if (hf__news_is_watched(m->node.news))
            hf__news_unwatch(m->node.news, claim);
    pthread_mutex_unlock(&cluster->mutex);
}

/* ---- life ---- */

static void cluster_enter(hf__router *router)
{
    atomic_fetch_add(&hf__cluster_of(router)->inside, 1);
}

static void cluster_exit(hf__router *router)
{
    atomic_fetch_sub(&hf__cluster_of(router)->inside, 1);
}

/* No trip goes on from now on; what is under way is completed, and who drives leaves. */
static void cluster_shutdown(hf__router *router)
{
    hf__cluster *cluster = hf__cluster_of(router);
    hf_error     err;
    hf__peer    *m;

    pthread_mutex_lock(&cluster->mutex); /* from here on no node is added: what follows walks over them */
    atomic_store(&cluster->closing, true);
    pthread_mutex_unlock(&cluster->mutex);
    hf__event_loop_remove(cluster->loop, &cluster->source);
    hf__fail(&err, HF_ECLOSED, "the client was closed");
    for (m = cluster->members; m != NULL; m = m->hh.next) {
        hf__multiplexer_abandon(m->node.mux, &err);
        hf__wait_pool_switch_server(m->node.wait_pool, &err);
    }
    while (atomic_load(&cluster->inside) > 0)
        hf__socket_wait(-1, 0, hf__after_ms(hf__now_us(), 1));
    send_due(cluster, HF_NEVER_US);
    for (m = cluster->members; m != NULL; m = m->hh.next)
        hf__node_end(&m->node);
    send_due(cluster, HF_NEVER_US); /* of those who looked before we closed, and were late to say so */
    for (m = cluster->members; m != NULL; m = m->hh.next)
        hf__node_finish(&m->node);
    hf__scout_close(&cluster->scout);
}

static void cluster_destroy(hf__router *router)
{
    hf__cluster *cluster = hf__cluster_of(router);
    hf__peer    *m, *next;

    HASH_ITER (hh, cluster->members, m, next) {
        HASH_DEL(cluster->members, m);
        free(m);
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
    .unref = hf__cluster_leave,
    .enter = cluster_enter,
    .exit = cluster_exit,
    .retry = cluster_retry,
    .resume = cluster_resume,
    .learn = cluster_learn,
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
    status = hf__scout_open(&cluster->scout, config, env, loop, &cluster->source, err);
    if (status != HF_OK) {
        free(cluster);
        return status;
    }
    pthread_mutex_init(&cluster->mutex, NULL);
    status = hf__scout_ask_now(&cluster->scout, deadline_us, err);
    if (status == HF_OK && !apply_topology(cluster, &cluster->scout.view))
        status = hf__fail(err, HF_EEXHAUSTED, "out of memory for the nodes of a cluster");
    hf__event_loop_add(loop, &cluster->source);
    if (status == HF_OK) {
        greet(cluster);
        *result = &cluster->base;
        return HF_OK;
    }
    cluster_shutdown(&cluster->base);
    cluster_destroy(&cluster->base);
    return status;
}
