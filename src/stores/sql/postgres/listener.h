/* SPDX-License-Identifier: MIT */
/*
 * The listener receives notifications on the client's own channel, from the first wait on. Sessions are scarce on
 * PostgreSQL, so it listens on the first connection of the pool, which also serves requests. The listener's thread
 * reads that connection while it is idle. A thread that sends a request there delivers the notifications that it reads.
 *
 * A pooler may drop notifications, so the listener first sends itself a probe. Waiters poll until the probe arrives,
 * and whenever the connection is lost. Behind a pooler the listener has a connection of its own.
 *
 * A request on the shared connection that waits for a row lock can delay the waking of this client's waiters by up to a
 * second.
 */
#ifndef HF_STORES_POSTGRES_LISTENER_H
#define HF_STORES_POSTGRES_LISTENER_H

#include <pthread.h>

#include "base/os/poll.h"
#include "base/os/wakeup.h"
#include "stores/sql/postgres/connect.h"
#include "stores/sql/server/client/state.h"

typedef struct hf__pg_listener {
    hf__db       *db;
    pthread_t     thread;
    bool          started; /* the waiters' mutex guards this, `ready` and `reason` */
    bool          ready;
    bool          off;         /* the URL has news=no */
    char          reason[200]; /* why it is not ready */
    hf__wakeup    stopped;     /* stops the thread */
    hf__wakeup    lost;        /* set when the listening connection has ended */
    hf__poll_set *idle;        /* those two, and the socket while no thread uses the connection */

    pthread_mutex_t conn_mutex; /* guards `conn` and its I/O; posts happen under it */
    hf__pg_conn    *conn;       /* NULL: not listening */
} hf__pg_listener;

extern const hf__driver      hf__postgres_driver; /* shares the first connection with the listener */
extern const hf__db_notifier hf__postgres_notifier;

bool hf__pg_listener_init(hf__pg_listener *listener, hf__db *db);

/* Probes on a temporary connection. Returns HF_EUNSUPPORTED if the notification does not arrive. */
[[nodiscard]] int hf__pg_listener_probe(hf__pg_listener *listener, hf_error *err);

#endif
