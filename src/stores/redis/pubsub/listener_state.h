/* SPDX-License-Identifier: MIT */
/*
 * The state of a listener, for listener.c and listener_io.c.
 *
 * The thread that sets `reading`, under the mutex, owns the read side, and no other thread closes the connection
 * meanwhile. Everything else happens under the mutex, including writes, which never block.
 */
#ifndef HF_REDIS_LISTENER_STATE_H
#define HF_REDIS_LISTENER_STATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/os/wakeup.h"
#include "stores/net/event_loop.h"
#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/net/connection.h"
#include "stores/redis/net/reconnect.h"
#include "stores/redis/pubsub/messages.h"
#include "stores/redis/pubsub/subscriptions.h"

typedef struct hf__listener {
    const hf__redis_config *config;
    hf__endpoint           *endpoint;
    const hf_store_env     *env;
    hf__event_loop         *loop;
    hf__multiplexer        *mux; /* may be NULL */
    hf__event_source        source;
    hf__wakeup              wakeup;
    atomic_bool             dozing;       /* a thread is in doze() */
    atomic_bool             wake_pending; /* ends the current or the next doze() */

    /* These can be read without the mutex. */
    atomic_bool     unavailable;
    _Atomic int64_t seen;

    hf__connection *opening; /* a connection that the event loop is opening */

    pthread_mutex_t   mutex; /* guards the fields below */
    hf__subscriptions subs;
    hf__pending_queue queue;
    hf__connection   *conn; /* the open connection, or NULL */
    int64_t           opened_us;
    int64_t           last_reply_us;
    int64_t           unsubscribed_us; /* since when waiters have lacked a working connection, or 0 */
    bool              reading;
    bool              was_confirmed; /* this connection has confirmed a subscription */
    bool              server_moved;  /* the connection, open or not, must be dropped */
    hf__reconnect     reconnect;
    int64_t           subscribe_us; /* no SUBSCRIBE before this time after a denial, or 0 */
    int64_t           loop_due_us;  /* the event loop's next scheduled step */
    short             loop_events;  /* the events that the event loop polls for */
    atomic_size_t     watched;      /* number of watchers, readable without the mutex */
    uint64_t          generation;   /* the multiplexer's generation when the servers were last compared */
    char              reason[256];  /* why notifications are unavailable */
} hf__listener;

#endif
