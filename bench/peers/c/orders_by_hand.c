/* SPDX-License-Identifier: MIT */
/*
 * See orders.h: locks by hand on a pool of 10 connections, without lease, renewal or fence.
 *
 *   rows       INSERT and DELETE. Each statement borrows a connection. It cannot wait, so it takes no part in a sale.
 *   advisory   the server's session locks. An order keeps its connection while it waits for the lock and holds it.
 */
#include <pthread.h>
#include <string.h>

#include "by_hand.h"
#include "orders.h"

#define POOL 10

static bool            advisory;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t  returned = PTHREAD_COND_INITIALIZER;
static connection     *idle[POOL];
static int             idle_count;

static connection *borrow(void)
{
    pthread_mutex_lock(&mutex);
    while (idle_count == 0)
        pthread_cond_wait(&returned, &mutex);
    connection *c = idle[--idle_count];
    pthread_mutex_unlock(&mutex);
    return c;
}

static void give_back(connection *c)
{
    pthread_mutex_lock(&mutex);
    idle[idle_count++] = c;
    pthread_mutex_unlock(&mutex);
    pthread_cond_signal(&returned);
}

static bool run_pooled(enum statement statement, const char *name)
{
    connection *c = borrow();
    bool        ok = by_hand_run(c, statement, name);

    give_back(c);
    return ok;
}

const char *orders_open(const char *url, const char *method)
{
    advisory = strcmp(method, "advisory") == 0;
    if (!advisory && strcmp(method, "rows") != 0)
        agent_fail("the argument must be rows or advisory", method);
    for (int i = 0; i < POOL; i++)
        give_back(by_hand_connect(url));
    return by_hand_version();
}

bool orders_pair(const char *name, int wait_ms)
{
    (void)wait_ms;
    if (!advisory)
        return run_pooled(ROW_INSERT, name) && run_pooled(ROW_DELETE, name);

    connection *c = borrow();
    bool        ok = by_hand_run(c, ADVISORY_LOCK, name);

    if (ok) {
        orders_work();
        ok = by_hand_run(c, ADVISORY_UNLOCK, name);
    }
    give_back(c);
    return ok;
}

void orders_begin(void)
{
}

int orders_end(void)
{
    return -1;
}
