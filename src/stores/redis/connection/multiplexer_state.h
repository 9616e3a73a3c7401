/* SPDX-License-Identifier: MIT */
/*
 * The state of a multiplexer, for its two kinds of driver: multiplexer.c drives one, and group.c drives several.
 *
 * There are two roles, each held by one thread at a time. The leader connects and reads, and the sender writes. Both
 * release the mutex during system calls. A thread that holds the mutex may take a free role. Only the leader
 * replaces the connection, and only while there is no sender.
 */
#ifndef HF_REDIS_MULTIPLEXER_STATE_H
#define HF_REDIS_MULTIPLEXER_STATE_H

#include <pthread.h>
#include <utlist.h>

#include "base/os/poll.h"
#include "base/os/wakeup.h"
#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/connection/park.h"
#include "stores/redis/connection/pipeline.h"
#include "stores/redis/connection/silent_connection.h"
#include "stores/redis/net/reconnect.h"

/* A thread that waits for its command while another one leads. */
typedef struct hf__follower hf__follower;
struct hf__follower {
    hf__park           park;
    const atomic_bool *finished;
    const hf__wakeup  *wakeup; /* NULL if it sleeps in `park` */
    hf__follower      *prev, *next;
    bool               listed;
};

enum hf__follower_state {
    HF__FOLLOWER_FINISHED = 1, /* removed from the list; its command is done */
    HF__FOLLOWER_LEADS = 2,    /* removed from the list; it should try to take the lead */
};

struct hf__multiplexer {
    const hf__redis_config *config;
    hf__endpoint           *endpoint;
    const hf_store_env     *env;
    hf__event_loop         *loop;
    hf__event_source        source, late_source; /* for `conn`, and for `previous` */
    atomic_int              drivers;             /* number of threads that drive */
    atomic_int_least64_t    offset_us, round_trip_us;
    atomic_uint_least64_t   scripts_used;                 /* a bit for each script */
    atomic_int_least64_t    reloaded_us[HF__SCRIPTS_MAX]; /* when each was last sent after NOSCRIPT */
    atomic_uint_least64_t   generation;
    _Atomic(hf__poll_set *) borrower; /* what the program's own event loop polls, or NULL; see lending.h */

    pthread_mutex_t mutex; /* guards the fields below */
    hf__pipeline    queue;
    hf__follower   *followers;
    bool            leading, sending, closing;
    int64_t         loop_due_us;    /* the event loop's next scheduled step */
    bool            loop_reads;     /* until that step, input on `conn` wakes the event loop */
    int64_t         watch_until_us; /* until then the event loop polls `conn` even if no reply is due */
    int64_t         defer_until_us; /* until then the event loop leaves unawaited replies unread */
    uint64_t        undriven;       /* queue position after the last undriven command */

    bool    is_lent; /* `conn` is in `borrower` */
    int64_t lent_until_us;
    int64_t crowded_until_us; /* no lending until then, because in a crowd it would begin and end all the time */

    hf__connection *conn;           /* NULL: none */
    bool            opening;        /* `conn` is not open yet */
    bool            broken;         /* `conn` must be torn down; see `cause` */
    bool            silent;         /* broken, but commands may still reach the server */
    bool            server_moved;   /* broken, and further replies must be ignored */
    bool            unsent;         /* `conn` has buffered output */
    bool            connect_failed; /* the last connection attempt failed */
    uint64_t        blocked;        /* nothing is sent until the queue's head reaches this position */
    uint64_t        undone;         /* queue position after the last undo that was sent */
    bool            timing;         /* the next reply measures the round trip */
    int64_t         last_trip_us;   /* the latest such measurement */
    int64_t         last_reply_us;  /* or when the first command went out after an idle period */
    int64_t         started_us;     /* when `conn` started to open */
    hf__reconnect   reconnect;      /* commands wait during its pause */
    hf_error        cause;          /* why there is no connection */

    hf__silent_connection previous; /* kept until a new connection opens and no renewal awaits a reply on it */

    hf__server_info info;
    char            address[400];
};

#endif
