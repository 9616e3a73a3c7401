/* SPDX-License-Identifier: MIT */
/*
 * The state of a multiplexer, for its two kinds of driver: multiplexer.c drives one, and group.c drives several.
 *
 * ROLES. The leader connects and reads, and the sender writes. Each role is held by one thread at a time, and both
 * release the mutex during system calls. A thread that holds the mutex may take a free role. A driver that finds the
 * lead taken sleeps as a follower. The event loop takes the lead when there is work and no leader.
 *
 * NO WAKE-UP IS LOST, because each of these checks and the step that follows it happen under the mutex:
 *
 *  - A driver tests its `finished` flag, and then joins `followers`. A thread that has called done() takes the mutex
 *    afterwards, and wakes the followers whose flags are set. So either the driver sees its flag, or that thread sees
 *    the driver.
 *  - A thread that gives up the lead passes it on: to the first follower, or to the event loop if work is left. The
 *    follower may have finished meanwhile, but then passes the lead on in its turn.
 *  - A thread that adds work drives at once, or compares the work with `plan`. That is what the event loop will do
 *    unless it is woken, so the thread wakes it if the plan would miss a reply or a deadline.
 *  - Nobody waits for the sender, which goes on until the queue is sent. If the socket is full, the sender wakes the
 *    event loop.
 */
#ifndef HF_REDIS_MULTIPLEXER_STATE_H
#define HF_REDIS_MULTIPLEXER_STATE_H

#include <pthread.h>
#include <utlist.h>

#include "base/os/poll.h"
#include "base/os/wakeup.h"
#include "base/time/clock.h"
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

/*
 * The state of `conn`. A connection normally goes from CLOSED through OPENING to OPEN. Any thread may give it up, which
 * leads to one of the last four states. The next step of a leader tears it down, as soon as there is no sender, and the
 * state is CLOSED again. Commands that were sent then fail, and the others wait for the next connection.
 */
enum hf__mux_state : unsigned char {
    /* There is no connection, and no command is on its way. The leader opens one if a command is queued. */
    HF__MUX_CLOSED,
    /* Like CLOSED, after an attempt to connect has failed. While the next one is not allowed yet, commands fail at
     * once, unless Sentinel may announce a new address or they await a reply on `previous`. */
    HF__MUX_DOWN,
    /* The leader connects and runs the handshake. Commands stay in the queue. */
    HF__MUX_OPENING,
    /* The only state in which commands are sent. The leader may also come here from CLOSED, DOWN or OPENING, by taking
     * `previous` back into use. If it turns out that the server has closed an idle connection, CLOSED follows. */
    HF__MUX_OPEN,

    /* It was OPEN, and has failed or was dropped. Replies that the leader is just passing on still count. */
    HF__MUX_BROKEN,
    /* It was OPEN, and the server has not answered for a server timeout. Its commands may still arrive there, so the
     * socket is left intact, and may become `previous`. */
    HF__MUX_SILENT,
    /* It was OPEN, BROKEN or SILENT, and another server has become the master. No further reply counts. */
    HF__MUX_MOVED,
    /* It was OPENING, and another server has become the master. It has carried no command. */
    HF__MUX_CALLED_OFF,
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
    bool            leading, sending; /* the two roles are taken */
    bool            closing;          /* the client is being closed, in any state: no command is accepted */

    enum hf__mux_state state;
    hf__connection    *conn;       /* NULL in CLOSED and DOWN */
    hf_error           cause;      /* why the last connection was given up, or did not open */
    int64_t            started_us; /* when `conn` started to open */
    hf__reconnect      reconnect;  /* commands wait during its pause */
    hf__server_info    info;       /* of the latest handshake */
    char               address[400];

    /* These describe `conn` from OPEN on. */
    bool     unsent;        /* it has buffered output */
    uint64_t blocked;       /* queue position after a WAIT: nothing is sent until the queue's head reaches it */
    uint64_t undone;        /* queue position after the last undo that was sent */
    bool     timing;        /* the next reply measures the round trip */
    int64_t  last_trip_us;  /* the latest such measurement */
    int64_t  last_reply_us; /* or when the first command went out after an idle period */
    int64_t  held_until_us; /* until then, commands have had less time than the last WAIT has held them back */

    hf__silent_connection previous; /* kept until a new connection opens and no renewal awaits a reply on it */

    /* What the event loop will do unless it is woken. */
    struct {
        int64_t  due_us;         /* its next step */
        bool     reads;          /* until that step, input on `conn` wakes it */
        int64_t  watch_until_us; /* until then it polls `conn` even if no reply is due */
        int64_t  defer_until_us; /* until then it leaves unawaited replies unread */
        uint64_t undriven;       /* queue position after the last command that relies on it */
    } plan;

    /* See lending.h. While it is active, the event loop polls nothing, and plans only its end and the deadlines. */
    struct {
        bool    is_active; /* `conn` is in `borrower` */
        int64_t until_us;
        int64_t crowded_until_us; /* no lending until then, because in a crowd it would begin and end all the time */
    } lending;
};

static inline bool hf__mux_is_given_up(const hf__multiplexer *mux)
{
    return mux->state >= HF__MUX_BROKEN;
}

/* Whether `conn` is there, but has not finished its handshake. Its descriptor may still change. */
static inline bool hf__mux_is_unfinished(const hf__multiplexer *mux)
{
    return mux->state == HF__MUX_OPENING || mux->state == HF__MUX_CALLED_OFF;
}

/* Whether `conn` is there, and has finished its handshake. It may have been given up since. */
static inline bool hf__mux_has_opened(const hf__multiplexer *mux)
{
    return mux->conn != nullptr && !hf__mux_is_unfinished(mux);
}

/* When the server counts as silent, unless a reply comes first. */
static inline int64_t hf__mux_silent_from_us(const hf__multiplexer *mux)
{
    if (mux->queue.head == mux->queue.sent)
        return HF_NEVER_US;
    return hf__after_ms(mux->last_reply_us, mux->config->server_timeout_ms);
}

/* Whether a leader has something to do. */
static inline bool hf__mux_has_work(const hf__multiplexer *mux)
{
    return mux->queue.head < mux->queue.tail || mux->state == HF__MUX_OPENING || hf__mux_is_given_up(mux);
}

#endif
