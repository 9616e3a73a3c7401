/* SPDX-License-Identifier: MIT */
/*
 * The shared state of a ZooKeeper store, and its mutex.
 *
 * Three kinds of thread use it. Callers begin operations and read the replies (io.h). The timer thread does the
 * remaining I/O, times requests out and ends expired leases. The session thread opens and closes handles of the C
 * client, which can block.
 *
 * The mutex is never held while done() or post() runs: completions and notifications are deferred until
 * hf__zk_unlock(). The C client is called under the mutex, and so it calls back under the mutex. None of these calls
 * blocks.
 */
#ifndef HF_ZOOKEEPER_SESSION_STATE_H
#define HF_ZOOKEEPER_SESSION_STATE_H

#include <pthread.h>
#include <stdbool.h>

#include <holdfast/store.h>

#include "base/heap.h"
#include "base/loop.h"
#include "base/table.h"
#include "stores/zookeeper/net/c_client.h"
#include "stores/zookeeper/protocol/config.h"
#include "stores/zookeeper/protocol/mark_data.h"

typedef struct hf__zk        hf__zk;
typedef struct hf__zk_claim  hf__zk_claim;
typedef struct hf__zk_op     hf__zk_op;
typedef struct hf__zk_call   hf__zk_call;
typedef struct hf__zk_watch  hf__zk_watch;
typedef struct hf__zk_driver hf__zk_driver;

/* An interval in which the server received something from this client. */
typedef struct hf__zk_heartbeat {
    int64_t from_us, until_us;
} hf__zk_heartbeat;

#define HF__ZK_HEARTBEATS 16

/* A completion or notification that is delivered after the mutex is released. */
typedef struct hf__zk_completion {
    struct hf__zk_completion *next;
    hf_request               *request;    /* the request to complete; NULL for a notification */
    bool                      notify_all; /* notify all waiters, not only `claim` */
    hf_id                     claim;
} hf__zk_completion;

struct hf__zk {
    hf_store           base;
    hf__zk_config      config;
    pthread_mutex_t    mutex;   /* guards everything below */
    pthread_cond_t     changed; /* signals changes of the session's state */
    zhandle_t         *handle;
    bool               connected, expired, auth_failed, closing, opening;
    bool               verified;        /* the peer has replied to a request, so it is ZooKeeper */
    bool               auth_required;   /* the servers demand credentials that were not given */
    int                probe;           /* enum hf__zk_probe, if open() got no session */
    bool               keepalive_set;   /* on the current socket */
    bool               skip_backoff;    /* just disconnected: skip the C client's backoff */
    bool               stale;           /* replace the handle, but keep its session */
    int64_t            disconnected_us; /* when the handle lost its connection; else 0 */
    clientid_t         resume_id;       /* the session for the next handle; all 0: a new one */
    unsigned           generation;      /* counts the handles opened */
    char              *addresses;       /* the resolved hosts; owned by the session thread */
    size_t             address_count;
    size_t             pending_calls;                 /* calls without a reply */
    int64_t            pending_since_us;              /* since when there has been such a call */
    int64_t            last_input_us;                 /* last input, or last time without a socket */
    unsigned           failovers;                     /* consecutive servers abandoned for silence */
    int64_t            session;                       /* its id; 0: none yet; -1: ended */
    int64_t            session_ms;                    /* negotiated timeout */
    int64_t            connect_start_us;              /* the leader saw the connection open after this time */
    hf__zk_heartbeat   heartbeats[HF__ZK_HEARTBEATS]; /* ring buffer, for this connection */
    unsigned           heartbeat_count;
    hf__loop           timer_loop, session_loop;
    int64_t            timer_next_us; /* the timer thread's next run; 0: running */
    hf__heap           deadlines;     /* of operations */
    hf__heap           leases;        /* of claims */
    hf__zk_claim      *claims;        /* by id */
    hf__zk_watch      *watches;       /* by path; of the current handle */
    hf__zk_op         *ops, *parked;
    bool               driver_polling;   /* a driver polls the socket or handles input */
    bool               driver_polled;    /* a driver has polled since the timer thread's last run */
    bool               timer_polling;    /* the timer thread polls the socket */
    unsigned           driver_count;     /* threads in hf__zk_io_drive() */
    int64_t            backoff_until_us; /* no new connection before this time */
    hf__zk_driver     *waiting_drivers;
    hf__zk_completion *deferred_completions, **deferred_tail;
    bool               bucket_exists[HF__ZK_BUCKETS]; /* as far as this client knows */
    bool               sweeping;
};

void hf__zk_lock(hf__zk *zk);
void hf__zk_unlock(hf__zk *zk); /* also delivers the deferred completions */

/* Bracket every callback from the C client. They lock the mutex only for callbacks from zookeeper_close(), which
 * runs unlocked while zk->handle is NULL. */
void hf__zk_callback_enter(hf__zk *zk);
void hf__zk_callback_leave(hf__zk *zk);

/* Under the mutex: queues a completion for hf__zk_unlock(), which frees it. */
void hf__zk_defer(hf__zk *zk, hf__zk_completion *completion);

/* Under the mutex: defers a notification for one claim, or for all if `claim` is NULL. */
void hf__zk_notify(hf__zk *zk, const hf_id *claim);

/* The message for ZSESSIONCLOSEDREQUIRESASLAUTH, after which the server closes the connection. Takes the hosts. */
#define HF__ZK_AUTH_REQUIRED                                                                                           \
    "ZooKeeper at %.150s requires authentication: put a user and password in the URL "                                 \
    "(zookeeper://user:password@host); SASL is not supported"

/* Why a request got no reply. The text continues "ZooKeeper at HOSTS". */
const char *hf__zk_timeout_reason(const hf__zk *zk);

/* True if no thread may do the handle's I/O any more. The session thread will close it. */
bool hf__zk_handle_is_retired(const hf__zk *zk);

#endif
