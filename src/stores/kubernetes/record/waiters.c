/* SPDX-License-Identifier: MIT */
/* See waiters.h. */
#include "stores/kubernetes/record/waiters.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "base/id.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/kubernetes/record/names.h"

#define POLL_MS 1000           /* of waiters without a stream */
#define LINGER_MS 2000         /* a stream outlives its last waiter, because the next one may come soon */
#define STREAM_MS 300000       /* then it is replaced, because a dead connection is silent too */
#define REFUSED_PAUSE_MS 60000 /* before the server is asked again for a stream that it has refused */
#define EARLIER_MS 20          /* an expiry that has moved forward by less is not worth an attempt */

typedef struct hf__record_waiter {
    struct hf__record_waiter *prev, *next;
    hf_id                     id;
    hf__demand                demand;
    int64_t                   retry_us; /* the cookie */
    enum { ASLEEP, DUE, POSTED } phase;
} waiter;

/* ---- Waking; the caller holds the mutex -------------------------------------------------------------------------- */

static bool concerns(const hf__record *record, const waiter *w, const hf__moment *at)
{
    const hf__record_claim *own = hf__record_find(record, &w->id);
    hf__standing            standing = hf__record_standing(record, own, w->demand, at);

    if (own != NULL && own->state == HF__CLAIM_BROKEN)
        return true;
    return standing.place == 0 || hf__after_ms(at->now_us, standing.again_ms + EARLIER_MS) < w->retry_us;
}

/* Unlocks the mutex during each post. */
static void post_due(hf__record_store *store, hf__known_name *name)
{
    const hf_store_env *env = store->base.env;

    name->users++;
    for (;;) {
        waiter *w;
        hf_id   id;

        DL_SEARCH_SCALAR(name->waiters, w, phase, DUE);
        if (w == NULL)
            break;
        w->phase = POSTED;
        id = w->id;
        pthread_mutex_unlock(&store->mutex);
        env->post_claim(env->core, &id);
        pthread_mutex_lock(&store->mutex);
    }
    name->users--;
}

/* Wakes the waiters that the last version concerns, or all if it is not at hand. `only` may name one of them. */
static void wake_concerned(hf__record_store *store, hf__known_name *name, const waiter *only)
{
    hf__record record = {.count = 0};
    hf__moment at = hf__moment_now(&name->record.time, store->skew_ms);
    bool    known = name->waiters != NULL && name->record.time.date_us != 0 && hf__record_copy(&record, &name->record);
    waiter *w;

    hf__record_expire(&record, &at);
    DL_FOREACH (name->waiters, w)
        if (w->phase == ASLEEP && (only == NULL || w == only) && (!known || concerns(&record, w, &at)))
            w->phase = DUE;
    hf__record_finish(&record);
    post_due(store, name);
}

/* ---- A watcher's thread; it holds the mutex except while it waits ------------------------------------------------ */

static bool relies_on(const hf__known_name *name, const hf__record_watcher *watcher)
{
    return name->waiters != NULL && (watcher->name != NULL ? name == watcher->name : !name->watched);
}

static bool is_needed(const hf__record_watcher *watcher)
{
    const hf__known_name *name = watcher->name != NULL ? watcher->name : watcher->store->names;

    while (watcher->name == NULL && name != NULL && !relies_on(name, watcher))
        name = name->hh.next;
    return !watcher->store->closing && name != NULL && name->waiters != NULL;
}

static void wake_all(hf__record_watcher *watcher)
{
    for (hf__known_name *name = watcher->store->names; name != NULL; name = name->hh.next) {
        if (!relies_on(name, watcher))
            continue;
        for (waiter *w = name->waiters; w != NULL; w = w->next)
            w->phase = DUE;
        post_due(watcher->store, name);
    }
}

static void take_in(hf__record_store *store, hf__record *record)
{
    hf__known_name *name = hf__known_name_find(store, record->name, strlen(record->name));

    if (name == NULL)
        return;
    name->users++;
    pthread_mutex_unlock(&store->mutex);
    hf__known_name_remember(store, name, record);
    pthread_mutex_lock(&store->mutex);
    name->users--;
    wake_concerned(store, name, NULL);
}

/* Returns the status that has ended the stream, or HF_OK if the stream is no longer wanted. */
static int follow(hf__record_watcher *watcher)
{
    hf__record_store *store = watcher->store;
    int64_t           ends_us = hf__after_ms(hf__now_us(), STREAM_MS), idle_us = 0;
    void *stream = store->backend->watch_open(&store->base, watcher->name != NULL ? watcher->name->text : NULL);
    int   status = stream != NULL ? HF_OK : HF_EEXHAUSTED;

    while (status == HF_OK && hf__now_us() < ends_us && (is_needed(watcher) || hf__now_us() < idle_us)) {
        hf__record record = {.count = 0};
        if (is_needed(watcher))
            idle_us = hf__after_ms(hf__now_us(), LINGER_MS);
        pthread_mutex_unlock(&store->mutex);
        status = store->backend->watch_next(stream, &record, idle_us);
        pthread_mutex_lock(&store->mutex);
        if (status == HF_OK)
            take_in(store, &record);
        hf__record_finish(&record);
    }
    pthread_mutex_unlock(&store->mutex);
    if (stream != NULL)
        store->backend->watch_close(stream);
    pthread_mutex_lock(&store->mutex);
    return status;
}

/* Without a stream any change may have been missed (contract 6), so the waiters poll. */
static void poll_until(hf__record_watcher *watcher, int64_t until_us)
{
    hf__record_store *store = watcher->store;

    do {
        int64_t next_us = MIN(until_us, hf__after_ms(hf__now_us(), POLL_MS));
        while (!store->closing && hf__now_us() < next_us)
            hf__cond_wait_until(&store->closed, &store->mutex, next_us);
        wake_all(watcher);
    } while (is_needed(watcher) && hf__now_us() < until_us);
}

static void *watcher_run(void *arg)
{
    hf__record_watcher *watcher = arg;
    hf__record_store   *store = watcher->store;

    pthread_mutex_lock(&store->mutex);
    while (is_needed(watcher)) {
        int64_t begun_us = hf__now_us();
        int     status = follow(watcher);
        if (status != HF_OK)
            poll_until(watcher, hf__after_ms(begun_us, status == HF_EREFUSED ? REFUSED_PAUSE_MS : POLL_MS));
    }
    if (watcher->name != NULL) {
        watcher->name->watched = false;
        watcher->name->users--;
    }
    watcher->running = false;
    pthread_mutex_unlock(&store->mutex);
    return NULL;
}

static void start_watcher(hf__record_store *store, hf__known_name *name)
{
    hf__record_watcher *watcher = store->watchers, *last = &store->watchers[HF__RECORD_WATCHERS - 1];

    while (watcher != last && watcher->running)
        watcher++;
    if (watcher->running)
        return;
    if (watcher->joinable)
        pthread_join(watcher->thread, NULL); /* it has unlocked the mutex for the last time */
    *watcher = (hf__record_watcher){.store = store, .name = watcher != last ? name : NULL};
    watcher->running = watcher->joinable = hf__thread_start(&watcher->thread, watcher_run, watcher, "hf-listen") == 0;
    name->watched = watcher->running && watcher != last;
    name->users += name->watched;
}

/* ---- For the store ----------------------------------------------------------------------------------------------- */

static waiter *waiter_of(const hf__known_name *name, const hf_claim *claim)
{
    waiter *w = name != NULL ? name->waiters : NULL;

    while (w != NULL && !hf__id_equal(&w->id, &claim->id))
        w = w->next;
    return w;
}

/* If memory or threads have run out, the waiter relies on again_ms. */
void hf__record_watch(hf_store *base, hf_claim *claim, bool dozes)
{
    hf__record_store *store = (hf__record_store *)base;
    hf__known_name   *name;
    waiter           *w;

    (void)dozes;
    if (claim->cookie < 0) {
        hf__record_unwatch(base, claim);
        return;
    }
    pthread_mutex_lock(&store->mutex);
    name = hf__known_name_find(store, claim->name, claim->name_len);
    w = waiter_of(name, claim);
    if (name != NULL && w == NULL && (w = calloc(1, sizeof *w)) != NULL)
        DL_APPEND(name->waiters, w);
    if (w != NULL) {
        *w = (waiter){w->prev, w->next, claim->id, hf__claim_demand(claim), claim->cookie, ASLEEP};
        if (!name->watched)
            start_watcher(store, name);
        wake_concerned(store, name, w);
    }
    pthread_mutex_unlock(&store->mutex);
    if (name == NULL) /* forgotten since the verdict */
        base->env->post_claim(base->env->core, &claim->id);
}

void hf__record_unwatch(hf_store *base, hf_claim *claim)
{
    hf__record_store *store = (hf__record_store *)base;
    hf__known_name   *name;
    waiter           *w;

    pthread_mutex_lock(&store->mutex);
    name = hf__known_name_find(store, claim->name, claim->name_len);
    w = waiter_of(name, claim);
    if (w != NULL)
        DL_DELETE(name->waiters, w);
    pthread_mutex_unlock(&store->mutex);
    free(w);
}

void hf__record_waiters_finish(hf__record_store *store)
{
    waiter *w, *next;

    pthread_mutex_lock(&store->mutex);
    store->closing = true;
    pthread_cond_broadcast(&store->closed);
    pthread_mutex_unlock(&store->mutex);
    for (size_t i = 0; i < HF__RECORD_WATCHERS; i++)
        if (store->watchers[i].joinable)
            pthread_join(store->watchers[i].thread, NULL);
    for (hf__known_name *name = store->names; name != NULL; name = name->hh.next)
        DL_FOREACH_SAFE (name->waiters, w, next)
            free(w);
}
