/* SPDX-License-Identifier: MIT */
/*
 * The Redlock store between its files: one claim on several Redis servers that know nothing of each other. Each server
 * is a Redis store of its own (stores/redis/redlock_server.h), asked through the same verbs; all share one pump. A verb is a
 * round: it asks all servers at once, and ends when their answers decide it, whoever is silent.
 *
 *
 * ONE CLAIM, ONE ID
 *
 *  A claim has the same id and owner on every server and in every round, so an attempt that is repeated finds what an
 *  earlier one left. A round that got no majority takes back what it got before its verdict is told: from servers that
 *  granted by a release that is waited for, from those that have not answered by a release right behind the attempt on
 *  the same connection. Neither leaves a tombstone, so the claim may try again; a server that refused keeps the claim
 *  in its line of waiters. The last release (the core's verb, or the end of a round that takes no place) does leave
 *  one, at each server that has not answered an attempt of this claim: claim->mark says which. What no server answers
 *  for, this store delivers later (undo.c).
 *
 *
 * WHO VOTES
 *
 *  A server votes when it is older than the longest lease that is allowed (?max-lease), since a younger one may have
 *  forgotten what it granted; unless ?durable=yes. It is judged anew at each connection. The others are asked as well,
 *  so that they know of the claim when their time comes, but do not count. Two names of one server count once.
 *
 *  A server that is silent is asked one thing at a time, and nobody waits for it unless nothing can be decided without.
 *
 * Locks: round->mutex, then store->mutex; both for moments, never while a verb of a server is begun or done() or post()
 * is called.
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

    atomic_int           pending;       /* what it was asked and has not answered */
    atomic_int_least64_t last_reply_us; /* when it answered last, or was asked after an answer */
    atomic_int_least64_t probe_us;      /* silent: not asked before this time */
    atomic_bool          silent;        /* the last thing that came to an end did so without its answer */

    /* What its last connection told, written under the store's mutex. */
    atomic_uint_least64_t seen_generation; /* that connection */
    atomic_int_least64_t  votes_from_us;   /* HF_NEVER_US: never */
    atomic_bool           is_duplicate;    /* an earlier one is the same server */
    uint64_t              generation;
    bool                  evaluated;
    char                  run_id[48];
    int64_t               started_us; /* when it was started, at the latest */

    /* Under the store's mutex. */
    hf__server_release *pending_releases;
    size_t              pending_release_count;
    int64_t             retry_from_us;  /* it refused one: none is delivered before */
    int64_t             retry_pause_ms; /* after the next refusal; 0: it refused none since it took one */
} hf__server;

struct hf__redlock {
    hf_store            base;
    size_t              count, majority;
    bool                durable, fenced;
    int64_t             max_lease_ms;
    int64_t             reply_timeout_ms; /* how long a server that was not silent is waited for */
    hf__event_loop     *loop;
    hf__event_source    source; /* looks after waits and debts */
    hf__server          servers[HF__REDLOCK_SERVERS_MAX];
    pthread_mutex_t     mutex;
    hf__redlock_waiter *waiters;
    hf__renewed        *renewed;
    atomic_uint         waiter_count, renewed_count;
    atomic_bool         closing;     /* nothing is begun by itself any more */
    int                 wake_fds[8]; /* eventfds for drivers */
    size_t              wake_fd_count;
    int64_t             due_us; /* of waits and debts */
    struct startup     *startup;
};

/* ---- claim->mark */

typedef struct hf__mark {
    uint16_t contacted;  /* servers that were asked for the claim */
    uint16_t unanswered; /* of these, by an attempt that was not answered when its round ended */
    uint8_t  tries;      /* rounds in a row that ended with a part of the votes */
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

/* ---- servers.c: what is known of each */

/* Reads the URL and makes the servers, unconnected; connects to them all at once, and returns when a majority is there,
 * and those that are quick. After a failure of the second hf__servers_close(). */
int  hf__servers_create(hf__redlock *store, const hf_url *url, hf_error *err);
int  hf__servers_connect(hf__redlock *store, hf_error *err);
void hf__servers_close(hf__redlock *store);
void hf__servers_free_startup(hf__redlock *store); /* after all connections were closed */

bool hf__server_is_silent(const hf__server *server, int64_t now_us);

/* It is silent, and the others are a majority: nobody waits for it. */
bool hf__server_is_skippable(const hf__server *server, int64_t now_us);

/* Whether to ask it now: not where it is spare, and something is under way to it, or was just now. */
bool hf__server_may_send(hf__server *server, int64_t now_us);
void hf__server_on_sent(hf__server *server, int64_t now_us);

/* What it was asked has ended with this status; deadline_us: of that. */
void hf__server_on_done(hf__server *server, int status, int64_t deadline_us);

/* Whether its answer counts; else `why` says why not (may be NULL). */
bool hf__server_votes(hf__server *server, char *reason, size_t size);

/* A not-after of ours on this server's clock. */
int64_t hf__server_not_after_us(const hf__server *server, int64_t at_us);

/* ---- flight.c: what was begun at several servers and is driven as one */

typedef struct hf__quorum_request hf__quorum_request;
struct hf__quorum_request {
    hf__redlock *store;
    hf_request  *request;                        /* the core's, until it is done */
    void (*destroy)(hf__quorum_request *quorum); /* frees it */
    void (*decide)(hf__quorum_request *quorum);  /* does what is ready */
    atomic_uint     refs;
    atomic_bool     finished; /* the request is done */
    atomic_bool     ready;    /* it is decided, and could be done */
    int64_t         started_us;
    pthread_mutex_t mutex;      /* of the rest, and of what it is a part of */
    int             wake_fd;    /* of the thread that drives; -1: none does */
    pthread_t       driver;     /* that one */
    bool            driven;     /* it comes, or is there, and has not left */
    bool            decide_now; /* what is ready is to be done now */
    uint16_t        contacted;  /* the servers that it drives */
};

/* With a reference of the caller's, and one of the driver's where the request will be driven. */
void hf__quorum_init(hf__quorum_request *quorum, hf__redlock *store, hf_request *request,
                     void (*destroy)(hf__quorum_request *quorum));
void hf__quorum_ref(hf__quorum_request *quorum);
void hf__quorum_unref(hf__quorum_request *quorum);

/* Whether what is decided may be left for a moment, for those servers that are about to answer: then whoever drives
 * calls decide() when that is over. Under the mutex. */
bool hf__quorum_may_linger(hf__quorum_request *quorum);

/* The request is its owner's again. Not under the mutex. */
void hf__quorum_complete(hf__quorum_request *quorum);

/* drive() of the request whose flight it is. */
void hf__quorum_drive(hf__quorum_request *quorum, int64_t until_us);

/* How long a server is waited for; `late`: one that was silent. */
int64_t hf__quorum_deadline_us(const hf__quorum_request *quorum, int64_t now_us, bool late);

/* ---- round.c: one question to several servers */

typedef struct hf__round hf__round;

typedef struct hf__server_request {
    hf_request  request;
    hf_claim    claim;
    hf__round  *round;
    hf__server *server;
} hf__server_request;

struct hf__round {
    hf__quorum_request quorum;
    bool               sending;          /* not all asks are begun */
    bool               decided;          /* the verdict stands */
    bool               retries_failures; /* release: what fails from now on is a debt */
    int64_t            fence;
    uint16_t           failed; /* release: servers that gave no answer, and owe none yet */
    hf__mark           mark;   /* of the claim, when the round was begun */
    unsigned           undo_left;
    hf_request original; /* a copy of what was asked, for what comes after the request is done; not its pointers */
    hf_claim   claim;
    uint8_t    votes[HF__REDLOCK_SERVERS_MAX];
    char      *name;

    /* Attempt: called when the fence has been written back, and when an awaited undo has ended. */
    void (*on_raised)(hf__round *round, bool raised);
    void (*on_undone)(hf__round *round);

    hf__server_request requests[]; /* then the name */
};

/* A round for the request's claim; `judge` is called without the mutex when its answers are to be looked at. NULL: no
 * memory; the request is over. */
hf__round *hf__round_new(hf__redlock *store, hf_request *request, void (*evaluate)(hf__quorum_request *quorum));

/* Makes the ask of this server ready, with a copy of the claim; and begins it: `done` is called in any case. */
hf__server_request *hf__server_request_init(hf__round *round, size_t server, int verb,
                                            void (*done)(hf_request *request));
void                hf__server_request_begin(hf__server_request *sub, bool driven);

/* Status and text of a round that too few servers answered, with what each said. Under the mutex. */
int hf__round_no_quorum(hf__round *round, const char *what, hf_error *err);

static inline hf__round *hf__round_of(hf_request *request)
{
    return ((hf__server_request *)request->owner)->round;
}

/* ---- attempt.c, release.c, renew.c: begin a request */
void hf__redlock_attempt(hf__redlock *store, hf_request *request);
void hf__redlock_release(hf__redlock *store, hf_request *request);
void hf__redlock_renew(hf__redlock *store, hf_request *request);

/* ---- fence.c: writes a fence back to these servers, and then says whether a majority has it */
void hf__fence_raise(hf__round *round, uint16_t servers, int64_t fence);

/* The claim is being released: what a renewal still asks for it is taken back. */
void hf__redlock_renewed_end(hf__redlock *store, const hf_id *claim);

/* ---- undo.c: releases that nobody waits for, or only a round does */

typedef struct hf__undo {
    int64_t unanswered_until_us; /* 0; else a tombstone until then */
    int64_t keep_until_us;
    bool    to_shared;
    int64_t expires_us; /* the server has the claim no longer than this: so long it is tried */
} hf__undo;

/* Begins a release at one server. `round`: told when it has ended (hf__round_undone); NULL: nobody. `insists`: what is
 * not answered becomes a debt. */
void hf__undo_begin(hf__server *server, const hf_claim *claim, const hf__undo *undo, hf__round *round,
                    bool must_deliver);

void    hf__undo_later(hf__server *server, const hf_claim *claim, const hf__undo *undo);
int64_t hf__undo_step(hf__redlock *store, int64_t now_us);
void    hf__undo_drop_all(hf__redlock *store);

/* ---- waits.c: who waits, and who has been told by which server */

/* Before a round that takes a place: fills the asks' marks. `open`: the servers that would grant. */
bool hf__redlock_waiters_begin(hf__redlock *store, const hf_claim *claim);
void hf__redlock_waiters_fill(hf__redlock *store, const hf_id *claim, size_t server, hf_claim *sub);
/* Its verdict: refused, by `refusers`, whose marks the asks have; `open` granted. */
void hf__redlock_waiters_refused(hf__round *round, uint16_t refusers, uint16_t open);
void hf__redlock_waiters_end(hf__redlock *store, const hf_id *claim);

void hf__redlock_waiters_watch(hf__redlock *store, hf_claim *claim);
void hf__redlock_waiters_unwatch(hf__redlock *store, hf_claim *claim);

/* The servers' news. */
void hf__redlock_waiters_post(void *server, const char *name, size_t name_len);
void hf__redlock_waiters_post_claim(void *server, const hf_id *claim);

/* Tells those whose time has come; when there is something to do next. */
int64_t hf__redlock_waiters_step(hf__redlock *store, int64_t now_us);
void    hf__redlock_waiters_drop(hf__redlock *store);

/* The part is to step by then at the latest. Under the mutex. */
static inline void hf__redlock_wake_at(hf__redlock *store, int64_t at_us)
{
    if (at_us >= store->due_us)
        return;
    store->due_us = at_us;
    hf__event_loop_wake(store->loop, &store->source);
}

/* ---- look.c: list, break, check; inside drive(), or begin() */
void hf__redlock_admin(hf__redlock *store, hf_request *request);

#endif
