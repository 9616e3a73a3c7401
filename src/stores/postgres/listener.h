/* SPDX-License-Identifier: MIT */
/*
 * The listener: one thread and connection per client, which LISTENs on the client's own channel. It starts with the
 * first waiter. A pooler may drop notifications, so the listener first sends itself a probe. Waiters poll until the
 * probe arrives, and whenever the connection is lost.
 */
#ifndef HF_STORES_POSTGRES_LISTENER_H
#define HF_STORES_POSTGRES_LISTENER_H

#include <pthread.h>

#include "stores/database/database.h"
#include "stores/postgres/connect.h"

typedef struct hf__pg_listener {
    hf__db   *db;
    pthread_t thread;
    bool      started; /* the waiters' mutex guards this, `ready` and `reason` */
    bool      ready;
    bool      off;         /* the URL has news=no */
    char      reason[200]; /* why it is not ready */
    int       stop_fd;     /* becomes readable to stop the thread */
} hf__pg_listener;

extern const hf__db_notifier hf__postgres_notifier;

bool hf__pg_listener_init(hf__pg_listener *listener, hf__db *db);

/* Probes on a temporary connection. Returns HF_EUNSUPPORTED if the notification does not arrive. */
int hf__pg_listener_probe(hf__pg_listener *listener, int64_t deadline_us, hf_error *err);

#endif
