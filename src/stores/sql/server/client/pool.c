/* SPDX-License-Identifier: MIT */
/* See pool.h. A returned connection is handed directly to the next waiter. */
#include "stores/sql/server/client/pool.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "base/threads/thread.h"
#include "base/time/clock.h"

#define BORROWED_WAIT_MS 200
#define FULL_MS 1000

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

bool hf__pool_has_open(const hf__pool *pool)
{
    for (int i = 0; i < pool->size; i++)
        if (pool->conns[i].open)
            return true;
    return false;
}

void hf__pool_note_failed_login(hf__pool *pool)
{
    hf__pool_waiter *waiter;

    pthread_mutex_lock(&pool->mutex);
    pool->full_until_us = hf__after_ms(hf__now_us(), FULL_MS);
    DL_FOREACH (pool->waiters, waiter)
        pthread_cond_signal(&waiter->cond); /* so that it wakes again at that time */
    pthread_mutex_unlock(&pool->mutex);
}

/* The caller holds the mutex. */
static bool is_full(const hf__pool *pool)
{
    return pool->full_until_us != 0 && hf__now_us() < pool->full_until_us && hf__pool_has_open(pool);
}

bool hf__pool_is_full(hf__pool *pool)
{
    bool full;

    pthread_mutex_lock(&pool->mutex);
    full = is_full(pool);
    pthread_mutex_unlock(&pool->mutex);
    return full;
}

/* The caller holds the mutex. */
static bool suits(const hf__pool *pool, hf__pool_wish wish, const hf__db_conn *conn)
{
    if (wish.number != HF__POOL_ANY)
        return wish.number == conn->number;
    return conn->open || !(wish.polls ? hf__pool_has_open(pool) : is_full(pool));
}

/* The caller holds the mutex. */
static hf__db_conn *free_conn(hf__pool *pool, hf__pool_wish wish)
{
    hf__db_conn *found = NULL;

    for (int i = 0; i < pool->size; i++) {
        hf__db_conn *conn = &pool->conns[i];
        if (!conn->taken && suits(pool, wish, conn) && (found == NULL || (conn->open && (wish.last || !found->open))))
            found = conn;
    }
    return found;
}

static void give(hf__db_conn *conn, hf__pool_wish wish)
{
    conn->taken = true;
    conn->name = wish.name;
    conn->polls = wish.polls;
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

/* When the pool stops being full, no connection is returned, so the waiter looks for itself. The caller holds the
 * mutex. */
static void sleep_in_queue(hf__pool *pool, hf__pool_waiter *me, int64_t until_us)
{
    bool was_full = is_full(pool);

    hf__cond_wait_until(&me->cond, &pool->mutex, was_full ? MIN(until_us, pool->full_until_us) : until_us);
    if (me->conn != NULL || !was_full || has_its_share(pool, me->wish.name))
        return;
    me->conn = free_conn(pool, me->wish);
    if (me->conn == NULL)
        return;
    DL_DELETE(pool->waiters, me);
    give(me->conn, me->wish);
}

/* The caller holds the mutex. */
static hf__db_conn *wait_for_conn(hf__pool *pool, hf__pool_wish wish, int64_t until_us)
{
    hf__pool_waiter me = {.wish = wish};

    hf__cond_init(&me.cond);
    enqueue(pool, &me);
    while (me.conn == NULL && hf__now_us() < until_us)
        sleep_in_queue(pool, &me, until_us);
    if (me.conn == NULL)
        DL_DELETE(pool->waiters, &me);
    pthread_cond_destroy(&me.cond);
    return me.conn;
}

/* The caller holds the mutex. */
static hf__db_conn *take(hf__pool *pool, hf__pool_wish wish, int64_t until_us)
{
    hf__db_conn *conn = free_conn(pool, wish);

    if (conn == NULL || has_its_share(pool, wish.name))
        return wait_for_conn(pool, wish, until_us);
    give(conn, wish);
    return conn;
}

/* Whether background work has a connection that the caller may have next. The caller holds the mutex. */
static bool is_borrowed(const hf__pool *pool)
{
    for (int i = 0; i < pool->size && pool->waiters == NULL; i++)
        if (pool->conns[i].polls)
            return true;
    return pool->borrowed;
}

/* Waits only to save a new connection, and leaves most of the time for opening one. The caller holds the mutex. */
static hf__db_conn *wait_for_borrowed(hf__pool *pool, hf__pool_wish wish, int64_t until_us)
{
    const hf__db_conn *other = free_conn(pool, wish);
    int64_t            now_us = hf__now_us(), wait_ms = hf__ms_until(until_us, now_us) / 4;

    if (other == NULL || other->open)
        return NULL;
    return wait_for_conn(pool, wish, hf__after_ms(now_us, wait_ms < BORROWED_WAIT_MS ? wait_ms : BORROWED_WAIT_MS));
}

hf__db_conn *hf__pool_take(hf__pool *pool, hf__pool_wish wish, int64_t until_us)
{
    hf__db_conn *conn = NULL;

    pthread_mutex_lock(&pool->mutex);
    if (wish.number == HF__POOL_ANY && is_borrowed(pool))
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
    other = free_conn(pool, any);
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

bool hf__pool_has_free(hf__pool *pool, int number, unsigned name)
{
    bool found;

    pthread_mutex_lock(&pool->mutex);
    found = free_conn(pool, (hf__pool_wish){.number = number}) != NULL ||
            (number != HF__POOL_ANY && pool->conns[number].polls);
    found = found && !has_its_share(pool, name);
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
    conn->polls = false;
    DL_FOREACH (pool->waiters, waiter)
        if (suits(pool, waiter->wish, conn) && !has_its_share(pool, waiter->wish.name))
            break;
    if (waiter != NULL) {
        DL_DELETE(pool->waiters, waiter);
        waiter->conn = conn;
        give(conn, waiter->wish);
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
