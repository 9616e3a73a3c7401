/* SPDX-License-Identifier: MIT */
/* See listener.h. */
#include "stores/sql/sqlite/files/listener.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/id.h"
#include "base/table.h"
#include "base/threads/thread.h"

#define WAKES_AT_ONCE 256 /* a longer read wakes all waiters */
#define POSTS_AT_ONCE 256

/* The tags of the polled descriptors. */
#define EVENT_FIFO UINT64_C(1)
#define EVENT_STOP UINT64_C(2)
#define EVENT_PEER UINT64_C(3) /* and above: a peer's serial */

struct hf__peer {
    UT_hash_handle hh;
    hf__liveness   liveness; /* the key is life.client */
    uint64_t       serial;   /* never reused, so a late event of a closed descriptor matches no peer */
    int            fd;       /* -1: closed, and removed from the table */
    unsigned       refs;
};

typedef struct blocker {
    hf__liveness liveness;
    hf__peer    *peer; /* a reference while watched; NULL if only the lease decides */
} blocker;

struct hf__sqlite_waiter {
    UT_hash_handle hh;
    hf_id          id;
    blocker       *blockers;
    size_t         count;
};

/* Claims to post, once the mutex is free. */
typedef struct post_list {
    hf_id  claims[POSTS_AT_ONCE];
    size_t count;
    bool   every; /* overflow, or a wake was lost: wake all waiters */
} post_list;

/* An initializer would needlessly clear the whole array. */
static void post_list_init(post_list *list)
{
    list->count = 0;
    list->every = false;
}

static void post_later(post_list *list, const hf_id *claim)
{
    if (list->count == POSTS_AT_ONCE)
        list->every = true;
    else
        list->claims[list->count++] = *claim;
}

/* The caller must not hold the mutex. */
static void post_now(const hf__sqlite_listener *listener, const post_list *list)
{
    const hf_store_env *env = listener->env;

    if (list->every)
        env->post(env->core, NULL, 0);
    for (size_t i = 0; i < list->count && !list->every; i++)
        env->post_claim(env->core, &list->claims[i]);
}

static hf__sqlite_waiter *find_waiter(const hf__sqlite_listener *listener, const hf_claim *claim)
{
    hf__sqlite_waiter *waiter;

    HASH_FIND(hh, listener->waiters, &claim->id, sizeof claim->id, waiter);
    return waiter;
}

/* Removes the peer from the table, even if waiters still refer to it, so that the next watch probes it again. */
static void remove_peer(hf__sqlite_listener *listener, hf__peer *peer)
{
    HASH_DEL(listener->peers, peer);
    hf__poll_set_remove(listener->polled, peer->fd);
    close(peer->fd);
    peer->fd = -1;
}

/* Takes ownership of `fd`. Returns NULL if out of memory; then only the lease decides. */
static hf__peer *peer_new(hf__sqlite_listener *listener, const hf__liveness *liveness, int fd)
{
    hf__peer *peer = calloc(1, sizeof *peer);

    if (peer != NULL) {
        peer->liveness = *liveness;
        HASH_ADD(hh, listener->peers, liveness.client, sizeof peer->liveness.client, peer);
    }
    if (peer == NULL || peer->hh.tbl == NULL) {
        free(peer);
        close(fd);
        return NULL;
    }
    peer->fd = fd;
    peer->serial = listener->next_serial++;
    hf__poll_set_add(listener->polled, fd, false, peer->serial);
    return peer;
}

/* Starts to watch the blocker's client. Returns false if that client is dead. */
static bool join_peer(hf__sqlite_listener *listener, blocker *b)
{
    hf__liveness_state alive = HF__ALIVE;

    HASH_FIND(hh, listener->peers, &b->liveness.client, sizeof b->liveness.client, b->peer);
    if (b->peer == NULL && !hf__id_equal(&b->liveness.client, &listener->fifos->self.client)) {
        int fd = hf__fifos_watch(listener->fifos, &b->liveness, &alive);
        if (fd >= 0)
            b->peer = peer_new(listener, &b->liveness, fd);
    }
    if (b->peer == NULL)
        return alive != HF__DEAD;
    b->peer->refs++;
    return true;
}

static void leave_peer(hf__sqlite_listener *listener, blocker *b)
{
    hf__peer *peer = b->peer;

    b->peer = NULL;
    if (peer == NULL || --peer->refs > 0)
        return;
    if (peer->fd >= 0)
        remove_peer(listener, peer);
    free(peer);
}

static void disarm(hf__sqlite_listener *listener, hf__sqlite_waiter *waiter)
{
    for (size_t i = 0; i < waiter->count; i++)
        leave_peer(listener, &waiter->blockers[i]);
}

static void on_wakes(hf__sqlite_listener *listener, post_list *list)
{
    hf_id   claims[WAKES_AT_ONCE];
    ssize_t got = read(listener->fifos->read_fd, claims, sizeof claims);

    if (got < 0)
        return;
    /* After a full buffer or a partial id, all waiters are woken and the rest is discarded. */
    if (got == (ssize_t)sizeof claims || got % (ssize_t)sizeof claims[0] != 0)
        list->every = true;
    while (got == (ssize_t)sizeof claims)
        got = read(listener->fifos->read_fd, claims, sizeof claims);
    for (size_t i = 0; !list->every && i < (size_t)got / sizeof claims[0]; i++)
        post_later(list, &claims[i]);
}

static void on_death(hf__sqlite_listener *listener, uint64_t serial, post_list *list)
{
    hf__peer *peer = listener->peers;

    while (peer != NULL && peer->serial != serial)
        peer = peer->hh.next;
    if (peer == NULL)
        return;
    remove_peer(listener, peer);
    for (hf__sqlite_waiter *w = listener->waiters; w != NULL; w = w->hh.next) {
        for (size_t i = 0; i < w->count; i++) {
            if (w->blockers[i].peer == peer)
                post_later(list, &w->id);
        }
    }
}

/* A client that has closed the store has no FIFO any more, and counts as dead too. */
static void examine_peers(hf__sqlite_listener *listener, post_list *list)
{
    hf__peer *peer, *next;

    HASH_ITER (hh, listener->peers, peer, next) {
        if (hf__fifos_alive(listener->fifos, &peer->liveness) != HF__ALIVE)
            on_death(listener, peer->serial, list);
    }
}

static void *run(void *arg)
{
    hf__sqlite_listener *listener = arg;
    uint64_t             events[HF__POLL_SET_TAGS];
    bool                 stop = false;

    while (!stop) {
        size_t    count = hf__poll_set_wait(listener->polled, events);
        post_list list;
        post_list_init(&list);
        pthread_mutex_lock(&listener->mutex);
        for (size_t i = 0; i < count; i++) {
            if (events[i] == EVENT_FIFO)
                on_wakes(listener, &list);
            else if (events[i] == HF__POLL_SET_EXAMINE)
                examine_peers(listener, &list);
            else if (events[i] >= EVENT_PEER)
                on_death(listener, events[i], &list);
        }
        stop = listener->stop;
        pthread_mutex_unlock(&listener->mutex);
        if (!stop)
            post_now(listener, &list);
    }
    return NULL;
}

int hf__sqlite_listener_open(hf__sqlite_listener *listener, const hf_store_env *env, const hf__fifos *fifos,
                             hf_error *err)
{
    memset(listener, 0, sizeof *listener);
    listener->env = env;
    listener->fifos = fifos;
    listener->next_serial = EVENT_PEER;
    listener->stopped = HF__WAKEUP_CLOSED;
    listener->polled = hf__poll_set_new();
    if (listener->polled == NULL || !hf__wakeup_open(&listener->stopped) ||
        (fifos->read_fd >= 0 && !hf__poll_set_add(listener->polled, fifos->read_fd, true, EVENT_FIFO)) ||
        !hf__poll_set_add(listener->polled, listener->stopped.fd, true, EVENT_STOP)) {
        int sys = errno;
        hf__poll_set_free(listener->polled);
        hf__wakeup_close(&listener->stopped);
        return hf__fail_sys(err, HF_EEXHAUSTED, sys, "no descriptor left for waiting");
    }
    pthread_mutex_init(&listener->mutex, NULL);
    return HF_OK;
}

static void stop_thread(hf__sqlite_listener *listener)
{
    bool started;

    pthread_mutex_lock(&listener->mutex);
    listener->stop = true;
    started = listener->started;
    pthread_mutex_unlock(&listener->mutex);
    if (!started)
        return;
    hf__wakeup_set(&listener->stopped);
    pthread_join(listener->thread, NULL);
}

static void drop_waiter(hf__sqlite_listener *listener, hf__sqlite_waiter *waiter)
{
    disarm(listener, waiter);
    HASH_DEL(listener->waiters, waiter);
    free(waiter->blockers);
    free(waiter);
}

void hf__sqlite_listener_close(hf__sqlite_listener *listener)
{
    hf__sqlite_waiter *waiter, *next;

    stop_thread(listener);
    HASH_ITER (hh, listener->waiters, waiter, next) {
        drop_waiter(listener, waiter);
    }
    hf__poll_set_free(listener->polled);
    hf__wakeup_close(&listener->stopped);
    pthread_mutex_destroy(&listener->mutex);
}

static hf__sqlite_waiter *waiter_new(hf__sqlite_listener *listener, const hf_claim *claim)
{
    hf__sqlite_waiter *waiter = calloc(1, sizeof *waiter);

    if (waiter == NULL)
        return NULL;
    waiter->id = claim->id;
    HASH_ADD(hh, listener->waiters, id, sizeof waiter->id, waiter);
    if (waiter->hh.tbl != NULL)
        return waiter;
    free(waiter);
    return NULL;
}

/* Drops the current watches. The core calls watch() again after the verdict. */
static bool set_blockers(hf__sqlite_listener *listener, hf__sqlite_waiter *waiter, const hf__liveness *clients,
                         size_t count)
{
    blocker *blockers = calloc(count > 0 ? count : 1, sizeof *blockers);

    if (blockers == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        blockers[i].liveness = clients[i];
    disarm(listener, waiter);
    free(waiter->blockers);
    waiter->blockers = blockers;
    waiter->count = count;
    return true;
}

bool hf__sqlite_listener_add(hf__sqlite_listener *listener, const hf_claim *claim, const hf__liveness *clients,
                             size_t count)
{
    hf__sqlite_waiter *waiter;
    bool               noted;

    pthread_mutex_lock(&listener->mutex);
    waiter = find_waiter(listener, claim);
    if (waiter == NULL)
        waiter = waiter_new(listener, claim);
    noted = waiter != NULL && set_blockers(listener, waiter, clients, count);
    pthread_mutex_unlock(&listener->mutex);
    return noted;
}

void hf__sqlite_listener_remove(hf__sqlite_listener *listener, const hf_claim *claim)
{
    hf__sqlite_waiter *waiter;

    pthread_mutex_lock(&listener->mutex);
    waiter = find_waiter(listener, claim);
    if (waiter != NULL)
        drop_waiter(listener, waiter);
    pthread_mutex_unlock(&listener->mutex);
}

/* If the thread cannot be started, the waiters rely on their retry timers. */
static void start_thread(hf__sqlite_listener *listener)
{
    if (!listener->started && !listener->stop)
        listener->started = hf__thread_start(&listener->thread, run, listener, "hf-listen") == 0;
}

void hf__sqlite_listener_watch(hf__sqlite_listener *listener, const hf_claim *claim)
{
    post_list          list;
    hf__sqlite_waiter *waiter;

    post_list_init(&list);
    pthread_mutex_lock(&listener->mutex);
    start_thread(listener);
    waiter = find_waiter(listener, claim);
    if (waiter == NULL) /* the claim is not queued, so no releaser will wake it */
        post_later(&list, &claim->id);
    if (waiter != NULL) {
        disarm(listener, waiter);
        for (size_t i = 0; i < waiter->count; i++) {
            if (!join_peer(listener, &waiter->blockers[i]))
                post_later(&list, &waiter->id);
        }
    }
    pthread_mutex_unlock(&listener->mutex);
    post_now(listener, &list);
}

void hf__sqlite_listener_unwatch(hf__sqlite_listener *listener, const hf_claim *claim)
{
    hf__sqlite_waiter *waiter;

    pthread_mutex_lock(&listener->mutex);
    waiter = find_waiter(listener, claim);
    if (waiter != NULL)
        disarm(listener, waiter);
    pthread_mutex_unlock(&listener->mutex);
}
