/* SPDX-License-Identifier: MIT */
/* See waiters.h. */
#include "stores/sql/server/client/waiters.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/id.h"

#define WAKES_AT_ONCE 32

/* Waiters of one name that are woken after the mutex is released. */
typedef struct wakes {
    hf_id  ids[WAKES_AT_ONCE];
    size_t count; /* may exceed WAKES_AT_ONCE */
} wakes;

static void add_wake(wakes *woken, const hf__db_waiter *waiter)
{
    if (woken->count < WAKES_AT_ONCE)
        woken->ids[woken->count] = waiter->id;
    woken->count++;
}

/* If there are many, as with readers that enter together, all waiters of the name are woken. */
static void post_wakes(const wakes *woken, const hf_store_env *env, const char *name, size_t len)
{
    if (woken->count > WAKES_AT_ONCE) {
        env->post(env->core, name, len);
        return;
    }
    for (size_t i = 0; i < woken->count; i++)
        env->post_claim(env->core, &woken->ids[i]);
}

void hf__db_waiters_init(hf__db_waiters *waiters)
{
    memset(waiters, 0, sizeof *waiters);
    pthread_mutex_init(&waiters->mutex, NULL);
}

static void unlink_waiter(hf__db_waiters *waiters, hf__db_waiter *waiter)
{
    HASH_DEL(waiters->by_id, waiter);
    DL_DELETE(waiters->list, waiter);
    if (waiter->wants_listener)
        waiters->listening--;
}

void hf__db_waiters_finish(hf__db_waiters *waiters)
{
    while (waiters->list != NULL) {
        hf__db_waiter *waiter = waiters->list;

        unlink_waiter(waiters, waiter);
        free(waiter);
    }
    pthread_mutex_destroy(&waiters->mutex);
}

hf__db_waiter *hf__db_waiters_find(hf__db_waiters *waiters, const hf_id *id)
{
    hf__db_waiter *waiter;

    HASH_FIND(hh, waiters->by_id, id, sizeof *id, waiter);
    return waiter;
}

hf__db_waiter *hf__db_waiters_get(hf__db_waiters *waiters, const hf_claim *claim)
{
    hf__db_waiter *waiter = hf__db_waiters_find(waiters, &claim->id);

    if (waiter != NULL)
        return waiter;
    waiter = calloc(1, sizeof *waiter + claim->name_len + 1);
    if (waiter == NULL)
        return NULL;
    waiter->id = claim->id;
    waiter->is_exclusive = claim->mode == HF_MODE_EXCLUSIVE;
    waiter->name_len = claim->name_len;
    memcpy(waiter->name, claim->name, claim->name_len);
    HASH_ADD(hh, waiters->by_id, id, sizeof waiter->id, waiter);
    if (waiter->hh.tbl == NULL) {
        free(waiter);
        return NULL;
    }
    DL_APPEND(waiters->list, waiter);
    return waiter;
}

/* Readers that may enter together share a leader, so that they are woken together. */
hf__db_waiter *hf__db_waiters_leader(hf__db_waiters *waiters, const hf__place *first, const hf__place *place)
{
    for (const hf__place *at = place; at > first;) {
        hf__db_waiter *leader = hf__db_waiters_find(waiters, &(--at)->id);

        if (leader == NULL)
            continue;
        if (place->mode == HF_MODE_SHARED && at->mode == HF_MODE_SHARED && leader->leader != NULL)
            leader = leader->leader;
        leader->has_led = true;
        return leader;
    }
    return NULL;
}

static void dismiss_followers(hf__db_waiters *waiters, const hf__db_waiter *leader, bool granted, wakes *woken)
{
    hf__db_waiter *waiter;

    DL_FOREACH (waiters->list, waiter) {
        if (waiter->leader != leader)
            continue;
        waiter->leader = NULL;
        waiter->pace = (hf__db_pace){0}; /* the queue has just moved */
        if (!granted || !hf__id_equal(&waiter->pred_id, &leader->id))
            add_wake(woken, waiter);
    }
}

static void unregister(hf__db_waiters *waiters, const hf_store_env *env, const hf_id *id, bool granted)
{
    hf__db_waiter *waiter;
    wakes          woken = {.count = 0};

    pthread_mutex_lock(&waiters->mutex);
    waiter = hf__db_waiters_find(waiters, id);
    if (waiter != NULL)
        unlink_waiter(waiters, waiter);
    if (waiter != NULL && waiter->has_led)
        dismiss_followers(waiters, waiter, granted, &woken);
    pthread_mutex_unlock(&waiters->mutex);
    if (waiter != NULL)
        post_wakes(&woken, env, waiter->name, waiter->name_len);
    free(waiter);
}

void hf__db_waiters_remove(hf__db_waiters *waiters, const hf_store_env *env, const hf_id *id)
{
    unregister(waiters, env, id, false);
}

void hf__db_waiters_remove_granted(hf__db_waiters *waiters, const hf_store_env *env, const hf_id *id)
{
    unregister(waiters, env, id, true);
}

uint64_t hf__db_waiters_wake_count(hf__db_waiters *waiters)
{
    uint64_t wake_count;

    pthread_mutex_lock(&waiters->mutex);
    wake_count = waiters->wake_count;
    pthread_mutex_unlock(&waiters->mutex);
    return wake_count;
}

bool hf__db_waiters_missed(const hf__db_waiters *waiters, const hf__db_waiter *waiter, uint64_t wake_count)
{
    unsigned name;

    if (waiters->wake_count - wake_count > HF__RECENT_WAKES)
        return true;
    name = wake_count < waiters->wake_count ? hf__db_name_hash(waiter->name, waiter->name_len) : 0;
    for (; wake_count < waiters->wake_count; wake_count++) {
        const hf__recent_wake *woken = &waiters->recent[wake_count % HF__RECENT_WAKES];
        if (woken->name == name && (woken->ticket == waiter->pred || waiter->pred == 0 || woken->ticket == 0))
            return true;
    }
    return false;
}

void hf__db_waiters_wake(hf__db_waiters *waiters, const hf_store_env *env, const char *name, size_t len, int64_t ticket)
{
    wakes          woken = {.count = 0};
    hf__db_waiter *waiter;

    pthread_mutex_lock(&waiters->mutex);
    waiters->recent[waiters->wake_count++ % HF__RECENT_WAKES] = (hf__recent_wake){hf__db_name_hash(name, len), ticket};
    DL_FOREACH (waiters->list, waiter)
        if (waiter->name_len == len && memcmp(waiter->name, name, len) == 0 &&
            (waiter->pred == ticket || waiter->pred == 0 || ticket == 0))
            add_wake(&woken, waiter);
    pthread_mutex_unlock(&waiters->mutex);
    post_wakes(&woken, env, name, len);
}
