/* SPDX-License-Identifier: MIT */
#include "connection.h"

#include <pthread.h>
#include <utlist.h>

#define DRAIN_MS 1000

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the list, `calls` and `is_open` */
static pthread_cond_t  idle = PTHREAD_COND_INITIALIZER;
static connection     *open_connections;
static unsigned        generation; /* rises in each forked child */

int connection_open(connection *conn, const char *url, const hf_client_options *options, hf_error *err)
{
    int status = hf_open(&conn->client, url, options, err);

    if (status != HF_OK)
        return status;
    pthread_mutex_lock(&mutex);
    conn->generation = generation;
    conn->is_open = true;
    DL_APPEND(open_connections, conn);
    pthread_mutex_unlock(&mutex);
    return HF_OK;
}

void connection_close(connection *conn)
{
    bool was_open;

    if (connection_is_inherited(conn))
        return;
    pthread_mutex_lock(&mutex);
    was_open = conn->is_open;
    conn->is_open = false;
    if (was_open)
        DL_DELETE(open_connections, conn);
    while (conn->calls > 0)
        pthread_cond_wait(&idle, &mutex);
    pthread_mutex_unlock(&mutex);
    if (was_open)
        hf_close(conn->client, DRAIN_MS);
}

bool connection_is_inherited(const connection *conn)
{
    return conn->generation != generation;
}

int connection_enter(connection *conn)
{
    int status;

    if (connection_is_inherited(conn))
        return HF_EFORKED;
    pthread_mutex_lock(&mutex);
    status = conn->is_open ? HF_OK : HF_ECLOSED;
    if (status == HF_OK)
        conn->calls++;
    pthread_mutex_unlock(&mutex);
    return status;
}

void connection_leave(connection *conn)
{
    pthread_mutex_lock(&mutex);
    if (--conn->calls == 0)
        pthread_cond_broadcast(&idle);
    pthread_mutex_unlock(&mutex);
}

static connection *first_open(void)
{
    connection *conn;

    pthread_mutex_lock(&mutex);
    conn = open_connections;
    pthread_mutex_unlock(&mutex);
    return conn;
}

void connections_close_all(void)
{
    connection *conn;

    while ((conn = first_open()) != NULL)
        connection_close(conn);
}

void connections_after_fork(void)
{
    pthread_mutex_init(&mutex, NULL);
    pthread_cond_init(&idle, NULL);
    open_connections = NULL;
    generation++;
}
