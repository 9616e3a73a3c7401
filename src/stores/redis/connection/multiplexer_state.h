/* SPDX-License-Identifier: MIT */
/*
 * The inside of a connection, for conn.c (who drives) and traffic.c (what a driver does).
 *
 * Two roles, each had by one thread at a time, without the mutex while it is in a system call: who leads connects and
 * reads; who sends writes. Whoever has the mutex and finds a role free may take it. The link is replaced only by who
 * leads while nobody sends.
 */
#ifndef HF_REDIS_MULTIPLEXER_STATE_H
#define HF_REDIS_MULTIPLEXER_STATE_H

#include <pthread.h>
#include <utlist.h>

#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/connection/park.h"
#include "stores/redis/connection/pipeline.h"

/* A thread that waits for its command while another one leads. */
typedef struct hf__follower hf__follower;
struct hf__follower {
    hf__park           park;
    const atomic_bool *finished;
    const int         *wake_fd; /* NULL: it sleeps in its park; else it is told by this eventfd */
    hf__follower      *prev, *next;
    bool               listed;
};

enum hf__follower_state {
    HF__FOLLOWER_FINISHED = 1, /* it is off the list, and needs the connection no more */
    HF__FOLLOWER_LEADS = 2,    /* it is off the list, and should look whether it leads */
};

struct hf__multiplexer {
    const hf__redis_config *config;
    hf__endpoint           *endpoint;
    const hf_store_env     *env;
    hf__event_loop         *loop;
    hf__event_source        source;
    atomic_int              drivers; /* threads in hf__conn_drive() */
    atomic_int_least64_t    offset_us;
    atomic_uint_least64_t   generation;

    pthread_mutex_t mutex; /* of all that follows */
    hf__pipeline    queue;
    hf__follower   *followers;
    bool            leading, sending, closing;
    int64_t         loop_due_us;    /* when the pump looks by itself */
    int64_t         defer_until_us; /* before that the pump leaves alone what is pending: nobody waits for it */
    uint64_t        undriven;       /* the place behind the last command that nobody drives */

    hf__connection *conn;           /* NULL: none */
    bool            opening;        /* the link is not open yet */
    bool            broken;         /* the link is to be torn down, `why` says why */
    bool            silent;         /* beside that: requests may still arrive there, though no answer comes back */
    bool            server_moved;   /* beside that: the server is elsewhere by now, and what it still says is void */
    bool            unsent;         /* the link could not send all of it */
    bool            connect_failed; /* the last link could not be opened */
    uint64_t        blocked;        /* nothing is sent until the queue's head is at this place */
    hf__connection *previous;       /* the one before, which fell silent; until there is a new one */
    bool            release_sent;   /* a release was sent there */
    int64_t         last_reply_us;  /* when something came, or the first command went out after silence */
    int64_t         started_us;     /* when the link began to open */
    int64_t         next_stale_us;  /* its silence makes the place doubtful again at this time */
    int64_t         rate_limit_us;  /* when another connection would be due at a steady pace */
    int64_t         pause_us;       /* no connection before this time, and what is to be sent waits (at->explain) */
    hf_error        cause;          /* why there is no link */

    hf__server_info info;
    char            address[400];
};

/* All with the mutex held, which they may release meanwhile. */

/* One step of whoever leads: connects, or sends and receives and completes; waits until until_us at most, and looks up
 * every 100 ms. 0: does not wait. */
void hf__multiplexer_step(hf__multiplexer *mux, int64_t until_us, bool readable);

/* Sends what is unsent, unless another thread does. */
void hf__multiplexer_flush(hf__multiplexer *mux);

void hf__multiplexer_expire(hf__multiplexer *mux);

void hf__multiplexer_remove_follower(hf__multiplexer *mux, hf__follower *follower);

/* Nobody leads any more: whoever is next, a follower or the pump, is told. */
void hf__multiplexer_hand_over(hf__multiplexer *mux);

#endif
