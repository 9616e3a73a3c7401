/* SPDX-License-Identifier: MIT */
/* See pool.h. A returned slot is handed directly to the next waiter. */
#include "stores/database/pool.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/clock.h"
#include "base/thread.h"

#define BORROWED_WAIT_MS 200

struct hf__pool_waiter {
    struct hf__pool_waiter *prev, *next;
    pthread_cond_t          cond;
    int                     number;
    bool                    urgent;
    hf__slot               *slot;
};
typedef struct hf__pool_waiter hf__pool_waiter;

bool hf__pool_init(hf__pool *pool, const hf__driver *driver)
{
    bool complete = true;

    memset(pool, 0, sizeof *pool);
    pthread_mutex_init(&pool->mutex, NULL);
    pool->driver = driver;
    for (int i = 0; i < HF__POOL_SLOTS; i++) {
        pool->slots[i].number = i;
        pool->slots[i].conn = calloc(1, driver->size);
        complete = complete && pool->slots[i].conn != NULL;
    }
    if (!complete)
        hf__pool_finish(pool);
    return complete;
}

void hf__pool_finish(hf__pool *pool)
{
    for (int i = 0; i < HF__POOL_SLOTS; i++) {
        hf__slot_close(pool, &pool->slots[i]);
        free(pool->slots[i].conn);
        pool->slots[i].conn = NULL;
    }
    pthread_mutex_destroy(&pool->mutex);
}

void hf__slot_close(hf__pool *pool, hf__slot *slot)
{
    if (!slot->open)
        return;
    pool->driver->close(slot->conn);
    memset(slot->conn, 0, pool->driver->size);
    slot->open = false;
}

/* The caller holds the mutex. */
static hf__slot *free_slot(hf__pool *pool, int number)
{
    hf__slot *found = NULL;

    if (number != HF__POOL_ANY)
        return pool->slots[number].taken ? NULL : &pool->slots[number];
    for (int i = HF__POOL_SLOTS - 1; i >= 0; i--) {
        hf__slot *slot = &pool->slots[i];
        if (!slot->taken && (found == NULL || slot->open || !found->open))
            found = slot;
    }
    return found;
}

/* An urgent waiter queues behind the other urgent ones, any other at the end. The caller holds the mutex. */
static void enqueue(hf__pool *pool, hf__pool_waiter *me)
{
    hf__pool_waiter *other = NULL;

    if (me->urgent)
        DL_FOREACH (pool->waiters, other)
            if (!other->urgent)
                break;
    if (other != NULL)
        DL_PREPEND_ELEM(pool->waiters, other, me);
    else
        DL_APPEND(pool->waiters, me);
}

/* The caller holds the mutex. */
static hf__slot *wait_for_slot(hf__pool *pool, int number, bool urgent, int64_t until_us)
{
    hf__pool_waiter me = {.number = number, .urgent = urgent};

    hf__cond_init(&me.cond);
    enqueue(pool, &me);
    while (me.slot == NULL && hf__now_us() < until_us)
        hf__cond_wait_until(&me.cond, &pool->mutex, until_us);
    if (me.slot == NULL)
        DL_DELETE(pool->waiters, &me);
    pthread_cond_destroy(&me.cond);
    return me.slot;
}

/* The caller holds the mutex. */
static hf__slot *take(hf__pool *pool, int number, bool urgent, int64_t until_us)
{
    hf__slot *slot = free_slot(pool, number);

    if (slot == NULL)
        return wait_for_slot(pool, number, urgent, until_us);
    slot->taken = true;
    return slot;
}

/* Waits only to save a new connection, and leaves most of the time for opening one. The caller holds the mutex. */
static hf__slot *wait_for_borrowed(hf__pool *pool, bool urgent, int64_t until_us)
{
    const hf__slot *other = free_slot(pool, HF__POOL_ANY);
    int64_t         now_us = hf__now_us(), wait_ms = hf__ms_until(until_us, now_us) / 4;

    if (other == NULL || other->open)
        return NULL;
    return wait_for_slot(pool, HF__POOL_ANY, urgent,
                         hf__after_ms(now_us, wait_ms < BORROWED_WAIT_MS ? wait_ms : BORROWED_WAIT_MS));
}

hf__slot *hf__pool_take(hf__pool *pool, int number, bool urgent, int64_t until_us)
{
    hf__slot *slot = NULL;

    pthread_mutex_lock(&pool->mutex);
    if (pool->borrowed && number == HF__POOL_ANY)
        slot = wait_for_borrowed(pool, urgent, until_us);
    if (slot == NULL)
        slot = take(pool, number, urgent, until_us);
    pthread_mutex_unlock(&pool->mutex);
    return slot;
}

hf__slot *hf__pool_borrow(hf__pool *pool, int64_t until_us)
{
    hf__slot *slot;

    pthread_mutex_lock(&pool->mutex);
    pool->borrowed = true;
    slot = take(pool, 0, false, until_us);
    pool->borrowed = slot != NULL;
    pthread_mutex_unlock(&pool->mutex);
    return slot;
}

void hf__pool_return(hf__pool *pool, hf__slot *slot)
{
    hf__pool_waiter *waiter;

    pthread_mutex_lock(&pool->mutex);
    DL_FOREACH (pool->waiters, waiter)
        if (waiter->number == HF__POOL_ANY || waiter->number == slot->number)
            break;
    if (waiter != NULL) {
        DL_DELETE(pool->waiters, waiter);
        waiter->slot = slot;
        pthread_cond_signal(&waiter->cond);
    } else {
        slot->taken = false;
    }
    pthread_mutex_unlock(&pool->mutex);
}

void hf__pool_return_borrowed(hf__pool *pool)
{
    hf__pool_return(pool, &pool->slots[0]);
    pthread_mutex_lock(&pool->mutex);
    pool->borrowed = false;
    pthread_mutex_unlock(&pool->mutex);
}
