/* SPDX-License-Identifier: MIT */
/* See pool.h. A returned connection is handed directly to the next waiter. */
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
    hf__pool_wish           wish;
    hf__db_conn            *conn;
};
typedef struct hf__pool_waiter hf__pool_waiter;

bool hf__pool_init(hf__pool *pool, const hf__driver *driver, int size)
{
    bool complete = true;

    memset(pool, 0, sizeof *pool);
    pthread_mutex_init(&pool->mutex, NULL);
    pool->driver = driver;
    pool->size = size;
    for (int i = 0; i < pool->size; i++) {
        pool->conns[i].number = i;
        pool->conns[i].native = calloc(1, driver->size);
        complete = complete && pool->conns[i].native != NULL;
    }
    if (!complete)
        hf__pool_finish(pool);
    return complete;
}

void hf__pool_finish(hf__pool *pool)
{
    for (int i = 0; i < pool->size; i++) {
        hf__pool_close_conn(pool, &pool->conns[i]);
        free(pool->conns[i].native);
        pool->conns[i].native = NULL;
    }
    pthread_mutex_destroy(&pool->mutex);
}

void hf__pool_close_conn(hf__pool *pool, hf__db_conn *conn)
{
    if (!conn->open)
        return;
    pool->driver->close(conn->native);
    memset(conn->native, 0, pool->driver->size);
    conn->open = false;
}

void hf__pool_adopt(hf__pool *pool, hf__db_conn *conn, hf__db_conn *spare)
{
    if (conn->open || conn->opening != NULL)
        return;
    memcpy(conn->native, spare->native, pool->driver->size);
    conn->open = true;
    spare->open = false;
}

/* The caller holds the mutex. */
static hf__db_conn *free_conn(hf__pool *pool, int number)
{
    hf__db_conn *found = NULL;

    if (number != HF__POOL_ANY)
        return pool->conns[number].taken ? NULL : &pool->conns[number];
    for (int i = pool->size - 1; i >= 0; i--) {
        hf__db_conn *conn = &pool->conns[i];
        if (!conn->taken && (found == NULL || conn->open || !found->open))
            found = conn;
    }
    return found;
}

/* Whether one more connection for this name would leave none for the others. The caller holds the mutex. */
static bool has_its_share(const hf__pool *pool, unsigned name)
{
    int count = 0;

    for (int i = 0; i < pool->size && name != 0; i++)
        count += pool->conns[i].name == name;
    return count > 0 && count >= pool->size - 1;
}

/* An urgent waiter queues behind the other urgent ones, any other at the end. The caller holds the mutex. */
static void enqueue(hf__pool *pool, hf__pool_waiter *me)
{
    hf__pool_waiter *other = NULL;

    if (me->wish.urgent)
        DL_FOREACH (pool->waiters, other)
            if (!other->wish.urgent)
                break;
    if (other != NULL)
        DL_PREPEND_ELEM(pool->waiters, other, me);
    else
        DL_APPEND(pool->waiters, me);
}

/* The caller holds the mutex. */
static hf__db_conn *wait_for_conn(hf__pool *pool, hf__pool_wish wish, int64_t until_us)
{
    hf__pool_waiter me = {.wish = wish};

    hf__cond_init(&me.cond);
    enqueue(pool, &me);
    while (me.conn == NULL && hf__now_us() < until_us)
        hf__cond_wait_until(&me.cond, &pool->mutex, until_us);
    if (me.conn == NULL)
        DL_DELETE(pool->waiters, &me);
    pthread_cond_destroy(&me.cond);
    return me.conn;
}

/* The caller holds the mutex. */
static hf__db_conn *take(hf__pool *pool, hf__pool_wish wish, int64_t until_us)
{
    hf__db_conn *conn = free_conn(pool, wish.number);

    if (conn == NULL || has_its_share(pool, wish.name))
        return wait_for_conn(pool, wish, until_us);
    conn->taken = true;
    conn->name = wish.name;
    return conn;
}

/* Waits only to save a new connection, and leaves most of the time for opening one. The caller holds the mutex. */
static hf__db_conn *wait_for_borrowed(hf__pool *pool, hf__pool_wish wish, int64_t until_us)
{
    const hf__db_conn *other = free_conn(pool, HF__POOL_ANY);
    int64_t            now_us = hf__now_us(), wait_ms = hf__ms_until(until_us, now_us) / 4;

    if (other == NULL || other->open)
        return NULL;
    return wait_for_conn(pool, wish, hf__after_ms(now_us, wait_ms < BORROWED_WAIT_MS ? wait_ms : BORROWED_WAIT_MS));
}

hf__db_conn *hf__pool_take(hf__pool *pool, hf__pool_wish wish, int64_t until_us)
{
    hf__db_conn *conn = NULL;

    pthread_mutex_lock(&pool->mutex);
    if (pool->borrowed && wish.number == HF__POOL_ANY)
        conn = wait_for_borrowed(pool, wish, until_us);
    if (conn == NULL)
        conn = take(pool, wish, until_us);
    pthread_mutex_unlock(&pool->mutex);
    return conn;
}

/* The caller holds the mutex. */
static int count_taken(const hf__pool *pool)
{
    int count = 0;

    for (int i = 0; i < pool->size; i++)
        count += pool->conns[i].taken;
    return count;
}

hf__db_conn *hf__pool_trade(hf__pool *pool, hf__db_conn *closed, int64_t until_us)
{
    hf__pool_wish any = {.number = HF__POOL_ANY, .urgent = true}; /* the caller has had its turn, and its share */
    hf__db_conn  *other;

    pthread_mutex_lock(&pool->mutex);
    other = free_conn(pool, HF__POOL_ANY);
    if (other != NULL && other->open)
        other = take(pool, any, until_us);
    else
        other = count_taken(pool) > 1 ? wait_for_conn(pool, any, until_us) : NULL;
    if (other != NULL)
        other->name = closed->name;
    pthread_mutex_unlock(&pool->mutex);
    if (other == NULL)
        return closed;
    bool trades = other->open;
    hf__pool_return(pool, trades ? closed : other);
    return trades ? other : closed;
}

bool hf__pool_has_free(hf__pool *pool, int number)
{
    bool found;

    pthread_mutex_lock(&pool->mutex);
    found = free_conn(pool, number) != NULL;
    pthread_mutex_unlock(&pool->mutex);
    return found;
}

hf__db_conn *hf__pool_borrow(hf__pool *pool, int64_t until_us)
{
    hf__db_conn *conn;

    pthread_mutex_lock(&pool->mutex);
    pool->borrowed = true;
    conn = take(pool, (hf__pool_wish){.number = 0}, until_us);
    pool->borrowed = conn != NULL;
    pthread_mutex_unlock(&pool->mutex);
    return conn;
}

void hf__pool_return(hf__pool *pool, hf__db_conn *conn)
{
    hf__pool_waiter *waiter;

    conn->patient = conn->attempts = false;
    conn->stop_fd = 0;
    pthread_mutex_lock(&pool->mutex);
    conn->name = 0;
    DL_FOREACH (pool->waiters, waiter)
        if ((waiter->wish.number == HF__POOL_ANY || waiter->wish.number == conn->number) &&
            !has_its_share(pool, waiter->wish.name))
            break;
    if (waiter != NULL) {
        DL_DELETE(pool->waiters, waiter);
        waiter->conn = conn;
        conn->name = waiter->wish.name;
        pthread_cond_signal(&waiter->cond);
    } else {
        conn->taken = false;
    }
    pthread_mutex_unlock(&pool->mutex);
}

void hf__pool_return_borrowed(hf__pool *pool)
{
    hf__pool_return(pool, &pool->conns[0]);
    pthread_mutex_lock(&pool->mutex);
    pool->borrowed = false;
    pthread_mutex_unlock(&pool->mutex);
}
