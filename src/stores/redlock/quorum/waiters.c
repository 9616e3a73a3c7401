/* SPDX-License-Identifier: MIT */
/*
 * A refused claim waits on each server that refused it, and receives notifications from those. One server cannot
 * grant the lock. So the waiter is woken when the servers that have notified it, plus those that granted last time,
 * form a majority. With fewer notifications it is woken after a short delay, because the order of waiters may differ
 * between servers.
 */
#include "stores/redlock/quorum/waiters.h"

#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "base/table.h"
#include "base/time/clock.h"

#define WAKE_DELAY_MIN_US 2000
#define WAKE_DELAY_MAX_US 10000
#define STEP_MAX 64

struct hf__redlock_waiter {
    UT_hash_handle hh; /* keyed by claim id */
    hf_id          id;
    int64_t        cookies[HF__REDLOCK_SERVERS_MAX]; /* the cookie of each server's store */
    uint16_t       refusers;
    uint16_t       open;     /* servers that would have granted */
    uint16_t       notified; /* servers that have notified since the last attempt */
    int64_t        due_us;   /* time of the delayed wake, or HF_NEVER_US */
    size_t         name_len;
    char           name[];
};

static hf__redlock_waiter *find(hf__redlock *store, const hf_id *claim)
{
    hf__redlock_waiter *waiter;

    HASH_FIND(hh, store->waiters, claim, sizeof *claim, waiter);
    return waiter;
}

/* Returns NULL if out of memory. The caller holds the mutex. */
static hf__redlock_waiter *add(hf__redlock *store, const hf_claim *claim)
{
    hf__redlock_waiter *waiter = calloc(1, sizeof *waiter + claim->name_len + 1);

    if (waiter == NULL)
        return NULL;
    waiter->id = claim->id;
    waiter->name_len = claim->name_len;
    memcpy(waiter->name, claim->name, claim->name_len);
    HASH_ADD(hh, store->waiters, id, sizeof waiter->id, waiter);
    if (waiter->hh.tbl != NULL) {
        atomic_fetch_add(&store->waiter_count, 1);
        return waiter;
    }
    free(waiter);
    return NULL;
}

bool hf__redlock_waiters_begin(hf__redlock *store, const hf_claim *claim)
{
    hf__redlock_waiter *waiter;

    pthread_mutex_lock(&store->mutex);
    waiter = find(store, &claim->id);
    if (waiter == NULL)
        waiter = add(store, claim);
    if (waiter != NULL) {
        waiter->notified = waiter->open = 0;
        waiter->due_us = HF_NEVER_US;
    }
    pthread_mutex_unlock(&store->mutex);
    return waiter != NULL;
}

void hf__redlock_waiters_fill(hf__redlock *store, const hf_id *claim, size_t server, hf_claim *server_claim)
{
    hf__redlock_waiter *waiter;

    pthread_mutex_lock(&store->mutex);
    waiter = find(store, claim);
    if (waiter != NULL)
        server_claim->cookie = waiter->cookies[server];
    pthread_mutex_unlock(&store->mutex);
}

void hf__redlock_waiters_end(hf__redlock *store, const hf_id *claim)
{
    hf__redlock_waiter *waiter;

    if (atomic_load(&store->waiter_count) == 0) /* if this claim waited, the count would include it */
        return;
    pthread_mutex_lock(&store->mutex);
    waiter = find(store, claim);
    if (waiter != NULL) {
        HASH_DEL(store->waiters, waiter);
        atomic_fetch_sub(&store->waiter_count, 1);
        free(waiter);
    }
    pthread_mutex_unlock(&store->mutex);
}

/* ---- notifications ---- */

/* Returns true if the waiter must be woken now. The caller holds the mutex. */
static bool count_notification(hf__redlock *store, hf__redlock_waiter *waiter, uint16_t server)
{
    int64_t now_us;

    waiter->notified |= server;
    if ((size_t)__builtin_popcount(waiter->notified | waiter->open) >= store->majority) {
        waiter->due_us = HF_NEVER_US;
        return true;
    }
    if (waiter->due_us == HF_NEVER_US) {
        now_us = hf__now_us();
        waiter->due_us = now_us + WAKE_DELAY_MIN_US + hf__random_below(WAKE_DELAY_MAX_US - WAKE_DELAY_MIN_US);
        hf__redlock_wake_at(store, waiter->due_us);
    }
    return false;
}

void hf__redlock_waiters_post_claim(void *arg, const hf_id *claim)
{
    hf__server         *server = arg;
    hf__redlock        *store = server->store;
    hf__redlock_waiter *waiter;
    bool                wakes;

    pthread_mutex_lock(&store->mutex);
    waiter = find(store, claim);
    wakes = waiter == NULL ||
            count_notification(store, waiter, (uint16_t)(1u << server->index)); /* NULL: a broken holder */
    pthread_mutex_unlock(&store->mutex);
    if (wakes)
        store->base.env->post_claim(store->base.env->core, claim);
}

static bool matches(const hf__redlock_waiter *waiter, const char *name, size_t name_len)
{
    return name == NULL || (waiter->name_len == name_len && memcmp(waiter->name, name, name_len) == 0);
}

void hf__redlock_waiters_post(void *arg, const char *name, size_t name_len)
{
    hf__server         *server = arg;
    hf__redlock        *store = server->store;
    hf__redlock_waiter *waiter, *next;
    bool                wakes = false;

    pthread_mutex_lock(&store->mutex);
    HASH_ITER (hh, store->waiters, waiter, next)
        if (matches(waiter, name, name_len) && count_notification(store, waiter, (uint16_t)(1u << server->index)))
            wakes = true;
    pthread_mutex_unlock(&store->mutex);
    if (wakes)
        store->base.env->post(store->base.env->core, name, name_len);
}

void hf__redlock_waiters_refused(hf__round *round, uint16_t refusers, uint16_t open)
{
    hf__redlock        *store = round->quorum.store;
    hf__redlock_waiter *waiter;
    bool                wakes = false;

    pthread_mutex_lock(&store->mutex);
    waiter = find(store, &round->claim.id);
    if (waiter != NULL) {
        for (size_t i = 0; i < store->count; i++)
            if (refusers & 1u << i)
                waiter->cookies[i] = round->requests[i].claim.cookie;
        waiter->refusers = refusers;
        waiter->open = open;
        wakes = waiter->notified != 0 && count_notification(store, waiter, 0);
    }
    pthread_mutex_unlock(&store->mutex);
    if (wakes)
        store->base.env->post_claim(store->base.env->core, &round->claim.id);
}

int64_t hf__redlock_waiters_step(hf__redlock *store, int64_t now_us)
{
    hf_id               due[STEP_MAX];
    size_t              found = 0;
    int64_t             due_us = HF_NEVER_US;
    hf__redlock_waiter *waiter, *next;

    pthread_mutex_lock(&store->mutex);
    HASH_ITER (hh, store->waiters, waiter, next) {
        if (waiter->due_us <= now_us && found < STEP_MAX) {
            waiter->due_us = HF_NEVER_US;
            due[found++] = waiter->id;
        }
        due_us = waiter->due_us < due_us ? waiter->due_us : due_us;
    }
    pthread_mutex_unlock(&store->mutex);
    for (size_t i = 0; i < found; i++)
        store->base.env->post_claim(store->base.env->core, &due[i]);
    return due_us;
}

/* ---- watching ---- */

/* Calls the servers without the mutex, because they may post at once. */
void hf__redlock_waiters_watch(hf__redlock *store, hf_claim *claim)
{
    hf_claim            own = *claim;
    hf__redlock_waiter *waiter;
    int64_t             cookies[HF__REDLOCK_SERVERS_MAX];
    uint16_t            refusers = 0;

    pthread_mutex_lock(&store->mutex);
    waiter = find(store, &claim->id);
    if (waiter != NULL) {
        refusers = waiter->refusers;
        memcpy(cookies, waiter->cookies, sizeof cookies);
    }
    pthread_mutex_unlock(&store->mutex);
    for (size_t i = 0; i < store->count; i++) {
        if ((refusers & 1u << i) == 0)
            continue;
        own.cookie = cookies[i];
        hf__redis_ops.watch(store->servers[i].redis, &own, false);
    }
}

/* Frees the waiter here, because the core sends no release if the lease has already ended. A further attempt
 * registers it again. */
void hf__redlock_waiters_unwatch(hf__redlock *store, hf_claim *claim)
{
    hf__redlock_waiters_end(store, &claim->id);
    for (size_t i = 0; i < store->count; i++)
        hf__redis_ops.unwatch(store->servers[i].redis, claim);
}

void hf__redlock_waiters_drop(hf__redlock *store)
{
    hf__redlock_waiter *waiter, *next;

    HASH_ITER (hh, store->waiters, waiter, next) {
        HASH_DEL(store->waiters, waiter);
        free(waiter);
    }
}
