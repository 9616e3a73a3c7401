/* SPDX-License-Identifier: MIT */
/*
 * The internals of the Redlock store, which holds one claim on several independent Redis servers. Each server is a
 * Redis store (stores/redis/redlock_server.h), and all share one event loop. An operation is a round: it goes to all
 * servers at once and ends when their replies decide it, even if some servers are silent.
 *
 * ONE CLAIM, ONE ID
 *
 * A claim has the same id and owner on every server and in every round, so a repeated attempt finds what an earlier
 * one left. A round without a majority undoes its grants before it reports the verdict. It waits for the release on
 * servers that granted. On servers that have not replied, the release follows the attempt on the same connection.
 * Neither release leaves a tombstone, so the claim can try again. A server that refused keeps the claim among its
 * waiters.
 *
 * The final release comes from the core, or ends a round that does not queue. It leaves a tombstone on each server
 * with an unanswered attempt, as recorded in claim->mark. The store retries unanswered releases later (undo.c).
 *
 * WHICH SERVERS VOTE
 *
 * A server votes once its uptime exceeds the longest allowed lease (?max-lease), because a restart may have lost its
 * grants. With ?durable=yes it votes at once. This is evaluated for each new connection. Servers without a vote
 * still get the requests, so that they know the claim when they start to vote. Two addresses of one server count
 * once.
 *
 * A silent server gets one request at a time. A round waits for it only if it cannot be decided otherwise.
 *
 * Locks: quorum->mutex, then store->mutex. Both are held briefly, and never during a server's begin(), done() or
 * post().
 */
#ifndef HF_STORES_REDLOCK_REDLOCK_H
#define HF_STORES_REDLOCK_REDLOCK_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/table.h"
#include "stores/redis/redlock_server.h"
#include "stores/redlock/votes.h"

typedef struct hf__redlock        hf__redlock;
typedef struct hf__server_release hf__server_release;
typedef struct hf__redlock_waiter hf__redlock_waiter;
typedef struct hf__renewed        hf__renewed;

#define HF__LABEL 128

typedef struct hf__server {
    hf__redlock *store;
    size_t       index;
    hf_store_env env;
    hf_store    *redis;
    char         label[HF__LABEL];

    atomic_int           pending;       /* number of unanswered requests */
    atomic_int_least64_t last_reply_us; /* or when the first request went out after an idle period */
    atomic_int_least64_t probe_us;      /* if silent, it gets no request before this time */
    atomic_bool          silent;        /* its latest request ended without a reply */

    /* Derived from the latest handshake. Written under the store's mutex. */
    atomic_uint_least64_t seen_generation; /* the connection of that handshake */
    atomic_int_least64_t  votes_from_us;   /* HF_NEVER_US: never */
    atomic_bool           is_duplicate;    /* an earlier entry is the same server */
    uint64_t              generation;
    bool                  evaluated;
    char                  run_id[48];
    int64_t               started_us; /* upper bound of the server's start time */

    /* Guarded by the store's mutex. */
    hf__server_release *pending_releases;
    size_t              pending_release_count;
    int64_t             retry_from_us;  /* after an error reply, no release is retried before this time */
    int64_t             retry_pause_ms; /* backoff after the next error reply; 0 after a success */
} hf__server;

struct hf__redlock {
    hf_store            base;
    size_t              count, majority;
    bool                durable, fenced;
    int64_t             max_lease_ms;
    int64_t             reply_timeout_ms; /* how long to wait for a responsive server */
    hf__event_loop     *loop;
    hf__event_source    source; /* wakes waiters and retries releases */
    hf__server          servers[HF__REDLOCK_SERVERS_MAX];
    pthread_mutex_t     mutex;
    hf__redlock_waiter *waiters;
    hf__renewed        *renewed;
    atomic_uint         waiter_count, renewed_count;
    atomic_bool         closing;     /* the store starts no more requests of its own */
    int                 wake_fds[8]; /* cached eventfds for drivers */
    size_t              wake_fd_count;
    int64_t             due_us; /* the source's next step */
    struct startup     *startup;
};

/* ---- the contents of claim->mark ---- */

typedef struct hf__mark {
    uint16_t contacted;  /* bitmap of the servers that were sent an attempt */
    uint16_t unanswered; /* those that had not replied when the round ended */
    uint8_t  tries;      /* consecutive rounds with split votes */
} hf__mark;

static inline hf__mark hf__redlock_mark(const hf_claim *claim)
{
    uint64_t mark = (uint64_t)__atomic_load_n(&claim->mark, __ATOMIC_RELAXED);

    return (hf__mark){(uint16_t)mark, (uint16_t)(mark >> 16), (uint8_t)(mark >> 32)};
}

static inline void hf__redlock_mark_set(hf_claim *claim, hf__mark mark)
{
    uint64_t bits = (uint64_t)mark.tries << 32 | (uint64_t)mark.unanswered << 16 | mark.contacted;

    __atomic_store_n(&claim->mark, (int64_t)bits, __ATOMIC_RELAXED);
}

/* ---- servers.c: the state of each server ---- */

/* hf__servers_create() parses the URL. hf__servers_connect() connects to all servers in parallel, and returns
 * shortly after a majority has replied. Call hf__servers_close() even after a failure. */
int  hf__servers_create(hf__redlock *store, const hf_url *url, hf_error *err);
int  hf__servers_connect(hf__redlock *store, hf_error *err);
void hf__servers_close(hf__redlock *store);
void hf__servers_free_startup(hf__redlock *store); /* after all connections were closed */

bool hf__server_is_silent(const hf__server *server, int64_t now_us);

/* Whether the server is silent while the others form a majority. No round waits for such a server. */
bool hf__server_is_skippable(const hf__server *server, int64_t now_us);

/* Returns false for a skippable server that has a request pending or was probed recently. */
bool hf__server_may_send(hf__server *server, int64_t now_us);
void hf__server_on_sent(hf__server *server, int64_t now_us);

/* Records that a request with this deadline has ended with this status. */
void hf__server_on_done(hf__server *server, int status, int64_t deadline_us);

/* Whether the server's reply counts. If it does not, this writes `reason`, which may be NULL. */
bool hf__server_votes(hf__server *server, char *reason, size_t size);

/* Converts a local time to the server's clock. */
int64_t hf__server_not_after_us(const hf__server *server, int64_t at_us);

/* ---- quorum_request.c: a request to several servers, driven as one ---- */

typedef struct hf__quorum_request hf__quorum_request;
struct hf__quorum_request {
    hf__redlock *store;
    hf_request  *request;                        /* the core's request, until it is completed */
    void (*destroy)(hf__quorum_request *quorum); /* frees the containing object */
    void (*decide)(hf__quorum_request *quorum);  /* completes a request that is ready */
    atomic_uint     refs;
    atomic_bool     finished; /* the request is done */
    atomic_bool     ready;    /* the outcome is known, and the request could be completed */
    int64_t         started_us;
    pthread_mutex_t mutex;   /* guards the fields below and the containing object */
    int             wake_fd; /* the driver's eventfd, or -1 */
    pthread_t       driver;
    bool            driven;     /* a driver is expected or present */
    bool            decide_now; /* do not wait for further replies */
    uint16_t        contacted;  /* bitmap of the servers to drive */
};

/* Starts with one reference for the caller, plus one for the driver if the request is driven. */
void hf__quorum_init(hf__quorum_request *quorum, hf__redlock *store, hf_request *request,
                     void (*destroy)(hf__quorum_request *quorum));
void hf__quorum_ref(hf__quorum_request *quorum);
void hf__quorum_unref(hf__quorum_request *quorum);

/* Whether a decided request may wait briefly for the remaining replies. If so, the driver calls decide() afterwards.
 * The caller holds the mutex. */
bool hf__quorum_may_linger(hf__quorum_request *quorum);

/* Completes the core's request. The caller must not hold the mutex. */
void hf__quorum_complete(hf__quorum_request *quorum);

/* Implements drive(). */
void hf__quorum_drive(hf__quorum_request *quorum, int64_t until_us);

/* The deadline for one server's reply. `late`: the server has been silent. */
int64_t hf__quorum_deadline_us(const hf__quorum_request *quorum, int64_t now_us, bool late);

/* ---- round.c: an operation for one claim on several servers ---- */

typedef struct hf__round hf__round;

typedef struct hf__server_request {
    hf_request  request;
    hf_claim    claim;
    hf__round  *round;
    hf__server *server;
} hf__server_request;

struct hf__round {
    hf__quorum_request quorum;
    bool               sending;          /* not all server requests have been sent */
    bool               decided;          /* the verdict is final */
    bool               retries_failures; /* release: this store retries further failures */
    int64_t            fence;
    uint16_t           failed; /* release: servers that failed and have no retry scheduled yet */
    hf__mark           mark;   /* the claim's mark when the round began */
    unsigned           undo_left;
    hf_request         original; /* a copy of the core's request; its pointers may dangle */
    hf_claim           claim;
    uint8_t            votes[HF__REDLOCK_SERVERS_MAX];
    char              *name;

    /* Attempt: called when the fence has been written back, and when an awaited undo has ended. */
    void (*on_raised)(hf__round *round, bool raised);
    void (*on_undone)(hf__round *round);

    hf__server_request requests[]; /* followed by the name */
};

/* Creates a round for the request's claim. `evaluate` is called without the mutex to examine the replies. If memory
 * runs out, this completes the request and returns NULL. */
hf__round *hf__round_new(hf__redlock *store, hf_request *request, void (*evaluate)(hf__quorum_request *quorum));

/* Fails the request, and returns true, if its lease is longer than max-lease. */
bool hf__round_refuse_long_lease(hf__redlock *store, hf_request *request);

/* The lease that a majority of the servers with HF__VOTE_GRANTED have reported. The caller holds the mutex. */
int64_t hf__round_common_lease_ms(const hf__round *round);

/* Prepare a request to one server, with a copy of the claim, and send it. `done` is always called. */
hf__server_request *hf__server_request_init(hf__round *round, size_t server, int verb,
                                            void (*done)(hf_request *request));
void                hf__server_request_begin(hf__server_request *sub, bool driven);

/* Sends the prepared requests to these servers, clears round->sending, and evaluates the round. */
void hf__round_send(hf__round *round, uint16_t servers, bool driven);

/* Records a server's vote, evaluates the round, and drops that request's reference. */
void hf__round_count_vote(hf__server_request *sub, uint8_t vote);

/* Reports that too few servers replied, with each server's result. The caller holds the mutex. */
int hf__round_no_quorum(hf__round *round, const char *what, hf_error *err);

static inline hf__round *hf__round_of(hf_request *request)
{
    return ((hf__server_request *)request->owner)->round;
}

/* ---- attempt.c, release.c, renew.c, detach.c: begin() ---- */
void hf__redlock_attempt(hf__redlock *store, hf_request *request);
void hf__redlock_release(hf__redlock *store, hf_request *request);
void hf__redlock_renew(hf__redlock *store, hf_request *request);
void hf__redlock_detach(hf__redlock *store, hf_request *request); /* also attaches */

/* fence.c: writes a fence back to these servers, then calls round->on_raised() with whether a majority has it. */
void hf__fence_raise(hf__round *round, uint16_t servers, int64_t fence);

/* renew.c: marks the claim as released, so that a concurrent renewal undoes its joins. */
void hf__redlock_renewed_end(hf__redlock *store, const hf_id *claim);

/* ---- undo.c: releases on one server that the core does not wait for ---- */

typedef struct hf__undo {
    int64_t unanswered_until_us; /* leave a tombstone until then; 0: none */
    int64_t keep_until_us;
    bool    to_shared;
    int64_t expires_us; /* the claim expires on the server by then, and retries stop */
} hf__undo;

/* Begins a release on one server. If `round` is not NULL, its on_undone() is called at the end. With `must_deliver`,
 * a failed release is retried. */
void hf__undo_begin(hf__server *server, const hf_claim *claim, const hf__undo *undo, hf__round *round,
                    bool must_deliver);

void    hf__undo_later(hf__server *server, const hf_claim *claim, const hf__undo *undo);
int64_t hf__undo_step(hf__redlock *store, int64_t now_us);
void    hf__undo_drop_all(hf__redlock *store);

/* ---- waiters.c: waiting claims, and the servers that have notified each ---- */

/* Before a round that queues: register the waiter (false if out of memory), and restore its mark for one server. */
bool hf__redlock_waiters_begin(hf__redlock *store, const hf_claim *claim);
void hf__redlock_waiters_fill(hf__redlock *store, const hf_id *claim, size_t server, hf_claim *sub);
/* Records a refusal, with the marks from the `refusers`. `open` are the servers that granted. */
void hf__redlock_waiters_refused(hf__round *round, uint16_t refusers, uint16_t open);
void hf__redlock_waiters_end(hf__redlock *store, const hf_id *claim);

void hf__redlock_waiters_watch(hf__redlock *store, hf_claim *claim);
void hf__redlock_waiters_unwatch(hf__redlock *store, hf_claim *claim);

/* The servers' post() and post_claim() callbacks. */
void hf__redlock_waiters_post(void *server, const char *name, size_t name_len);
void hf__redlock_waiters_post_claim(void *server, const hf_id *claim);

/* Wakes the waiters that are due, and returns when the next one is. */
int64_t hf__redlock_waiters_step(hf__redlock *store, int64_t now_us);
void    hf__redlock_waiters_drop(hf__redlock *store);

/* Makes the event source step by at_us. The caller holds the store's mutex. */
static inline void hf__redlock_wake_at(hf__redlock *store, int64_t at_us)
{
    if (at_us >= store->due_us)
        return;
    store->due_us = at_us;
    hf__event_loop_wake(store->loop, &store->source);
}

/* ---- admin.c: list, break and check, which run inside drive() or begin() ---- */
void hf__redlock_admin(hf__redlock *store, hf_request *request);

#endif
