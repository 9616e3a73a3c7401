/* SPDX-License-Identifier: MIT */
/*
 * The shared state of a ZooKeeper store, and its mutex.
 *
 * Three kinds of thread use it. Callers begin operations and read the replies (io.h). The timer thread does the
 * remaining I/O, times requests out and ends expired leases. The session thread opens connections, which blocks, and
 * closes broken ones (connect.h).
 *
 * The mutex is never held while done() or post() runs: completions and notifications are deferred until
 * hf__zk_unlock(). Sends and receives happen under the mutex, and do not block.
 */
#ifndef HF_ZOOKEEPER_SESSION_STATE_H
#define HF_ZOOKEEPER_SESSION_STATE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include <holdfast/store.h>

#include "base/heap.h"
#include "base/table.h"
#include "base/threads/loop.h"
#include "stores/zookeeper/net/connection.h"
#include "stores/zookeeper/net/hosts.h"
#include "stores/zookeeper/protocol/config.h"
#include "stores/zookeeper/protocol/mark_data.h"

typedef struct hf__zk        hf__zk;
typedef struct hf__zk_claim  hf__zk_claim;
typedef struct hf__zk_op     hf__zk_op;
typedef struct hf__zk_call   hf__zk_call;
typedef struct hf__zk_watch  hf__zk_watch;
typedef struct hf__zk_driver hf__zk_driver;
typedef struct hf__zk_folder hf__zk_folder;

/* A caller that waits for a reply. Lives on that caller's stack. */
struct hf__zk_driver {
    bool           finished; /* the request is complete, or its results are ready */
    bool           has_waited;
    pthread_cond_t wake;
    hf__zk_driver *prev, *next;
};

/* An interval in which the server received something from this client. */
typedef struct hf__zk_heartbeat {
    int64_t from_us, until_us;
} hf__zk_heartbeat;

#define HF__ZK_HEARTBEATS 32

/* A completion or notification that is delivered after the mutex is released. */
typedef struct hf__zk_completion {
    struct hf__zk_completion *next;
    hf_request               *request;    /* the request to complete; NULL for a notification */
    bool                      notify_all; /* notify all waiters, not only `claim` */
    hf_id                     claim;
} hf__zk_completion;

struct hf__zk {
    hf_store        base;
    hf__zk_config   config;
    bool            is_traced;
    pthread_mutex_t mutex;   /* guards everything below */
    pthread_cond_t  changed; /* signals changes of the session's state */
    bool            closing;

    /* The search for a server. */
    hf__zk_hosts    hosts;
    hf__dial_state  furthest;         /* of all rounds; the session thread alone uses it, without the mutex */
    _Atomic int64_t furthest_us;      /* when a server first got that far */
    unsigned        dials;            /* since the last reply */
    unsigned        refused_dials;    /* consecutive failures of TLS */
    hf_error        refusal;          /* the last of them since there was a connection; else HF_OK */
    int64_t         backoff_until_us; /* no new connection before this time */
    unsigned        failovers;        /* consecutive servers abandoned for silence */
    unsigned        timeouts;         /* connections given up for silence, since the last prompt reply */
    int64_t         disconnected_us;  /* when the session lost its connection; else 0 */
    bool            verified;         /* a server has executed a request */
    bool            auth_failed;      /* the servers have rejected the credentials */
    bool            auth_required;    /* they demand credentials that were not given */
    int             probe;            /* enum hf__zk_probe, if open() got no session */

    /* The session. */
    int64_t            session;    /* its id; 0: none yet; -1: ended */
    int64_t            session_ms; /* negotiated timeout */
    hf__zk_session_key key;        /* all 0: the next connection opens a new session */
    int64_t            last_zxid;  /* the latest transaction that this client has seen */
    unsigned           generation; /* counts how often last_zxid was forgotten */

    /* The connection. */
    hf__zk_connection *connection;
    bool               connected; /* false: no thread may use it, and the session thread will close it */
    int                broken_rc; /* then the result of its calls */
    int32_t            last_xid;
    hf__zk_call       *sent_calls;       /* without a reply, oldest first */
    int64_t            pending_since_us; /* since when there has been such a call */
    int64_t            last_input_us, last_output_us;
    int64_t            ping_sent_us;                  /* 0: no ping is in flight */
    int64_t            connect_start_us;              /* the leader saw the connection open after this time */
    hf__zk_heartbeat   heartbeats[HF__ZK_HEARTBEATS]; /* ring buffer */
    unsigned           heartbeat_count;
    int64_t            round_trip_us; /* the shortest on this connection */

    hf__loop           timer_loop, session_loop;
    int64_t            timer_next_us; /* the timer thread's next run; 0: running */
    hf__heap           deadlines;     /* of operations */
    hf__heap           leases;        /* of claims */
    hf__zk_claim      *claims;        /* by id */
    int64_t            claim_bytes;   /* the sum of their `bytes` */
    hf__zk_watch      *watches;       /* by path; of the current connection */
    hf__zk_op         *ops, *parked;
    bool               driver_polling; /* a driver polls the socket or handles input */
    bool               driver_polled;  /* a driver has polled since the timer thread's last run */
    bool               timer_polling;  /* the timer thread polls the socket */
    unsigned           driver_count;   /* threads in hf__zk_io_drive() */
    hf__zk_driver     *waiting_drivers;
    hf__zk_completion *deferred_completions, **deferred_tail;
    bool               bucket_exists[HF__ZK_BUCKETS]; /* as far as this client knows */
    bool               sweeping;
    hf__zk_folder     *folders; /* that this client has created, oldest first */
    size_t             folder_count;
};

void hf__zk_lock(hf__zk *zk);
void hf__zk_unlock(hf__zk *zk); /* also delivers the deferred completions */

/* Under the mutex: queues a completion for hf__zk_unlock(), which frees it. */
void hf__zk_defer(hf__zk *zk, hf__zk_completion *completion);

/* Under the mutex: defers a notification for one claim, or for all if `claim` is NULL. */
void hf__zk_notify(hf__zk *zk, const hf_id *claim);

/* The message for ZSESSIONCLOSEDREQUIRESASLAUTH, after which the server closes the connection. Takes the hosts. */
#define HF__ZK_AUTH_REQUIRED                                                                                           \
    "ZooKeeper at %.150s requires authentication: put a user and password in the URL "                                 \
    "(zookeeper://user:password@host); SASL is not supported"

/* Records that the driver has finished, and wakes it. */
void hf__zk_driver_finish(hf__zk_driver *driver);

/* The id for the next request. Negative ids have other meanings. */
static inline int32_t hf__zk_next_xid(hf__zk *zk)
{
    return zk->last_xid = zk->last_xid % INT32_MAX + 1;
}

/* Under the mutex: sends the queued calls. Unless a driver will read their replies, makes sure that a thread does. */
void hf__zk_send(hf__zk *zk, int64_t now_us, bool has_driver);

/* Under the mutex: gives the connection up, if it is in use. The session thread will fail its calls with `rc`. */
void hf__zk_disconnect(hf__zk *zk, int rc);

/* True if a round trip takes so much of the server timeout that an attempt should spend writes to save one. */
bool hf__zk_is_far(const hf__zk *zk);

/* How long to wait for a silent server: `ms`, doubled for each earlier wait in vain, up to a limit. */
int64_t hf__zk_patience_ms(int64_t ms, size_t waits);

/* Under the mutex: says why a request got no reply. Returns HF_EUNREACHABLE. */
[[nodiscard]] int hf__zk_fail_unanswered(const hf__zk *zk, hf_error *err);

/* Prints a line if HOLDFAST_TRACE was set at the open. */
void hf__zk_trace(const hf__zk *zk, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
