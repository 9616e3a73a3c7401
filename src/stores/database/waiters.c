/* SPDX-License-Identifier: MIT */
/* See waiters.h. */
#include "stores/database/waiters.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#define WAKES_AT_ONCE 32

void hf__db_waiters_init(hf__db_waiters *waiters)
{
    memset(waiters, 0, sizeof *waiters);
    pthread_mutex_init(&waiters->mutex, NULL);
}

static void drop(hf__db_waiters *waiters, hf__db_waiter *waiter)
{
    HASH_DEL(waiters->by_id, waiter);
    DL_DELETE(waiters->list, waiter);
    if (waiter->wants_listener)
        waiters->listening--;
    free(waiter);
}

void hf__db_waiters_finish(hf__db_waiters *waiters)
{
    while (waiters->list != NULL)
        drop(waiters, waiters->list);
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

void hf__db_waiters_remove(hf__db_waiters *waiters, const hf_id *id)
{
    hf__db_waiter *waiter;

    pthread_mutex_lock(&waiters->mutex);
    waiter = hf__db_waiters_find(waiters, id);
    if (waiter != NULL)
        drop(waiters, waiter);
    pthread_mutex_unlock(&waiters->mutex);
}

static unsigned hash_of(const char *name, size_t len)
{
    unsigned hash;

    HASH_VALUE(name, len, hash);
    return hash;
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
    name = wake_count < waiters->wake_count ? hash_of(waiter->name, waiter->name_len) : 0;
    for (; wake_count < waiters->wake_count; wake_count++) {
        const hf__recent_wake *woken = &waiters->recent[wake_count % HF__RECENT_WAKES];
        if (woken->name == name && (woken->ticket == waiter->pred || waiter->pred == 0 || woken->ticket == 0))
            return true;
    }
    return false;
}

/* If there are many successors, as with readers that enter together, all waiters of the name are woken. */
void hf__db_waiters_wake(hf__db_waiters *waiters, const hf_store_env *env, const char *name, size_t len, int64_t ticket)
{
    hf_id          woken[WAKES_AT_ONCE];
    size_t         count = 0;
    bool           more = false;
    hf__db_waiter *waiter;

    pthread_mutex_lock(&waiters->mutex);
    waiters->recent[waiters->wake_count++ % HF__RECENT_WAKES] = (hf__recent_wake){hash_of(name, len), ticket};
    DL_FOREACH (waiters->list, waiter) {
        if (waiter->name_len != len || memcmp(waiter->name, name, len) != 0 ||
            (waiter->pred != ticket && waiter->pred != 0 && ticket != 0))
            continue;
        more = count == WAKES_AT_ONCE;
        if (more)
            break;
        woken[count++] = waiter->id;
    }
    pthread_mutex_unlock(&waiters->mutex);
    if (more) {
        env->post(env->core, name, len);
        return;
    }
    for (size_t i = 0; i < count; i++)
        env->post_claim(env->core, &woken[i]);
}
