/* SPDX-License-Identifier: MIT */
/*
 * The state of the Redlock store, which holds one claim on several independent Redis servers. Each server is a
 * Redis store (stores/redis/redlock_server.h), and all share one event loop. An operation is a round: it goes to all
 * servers at once and ends when their replies decide it, even if some servers are silent.
 *
 * ONE CLAIM, ONE ID
 *
 * A claim has the same id and owner on every server and in every round, so a repeated attempt finds what an earlier
 * one left. A round without a majority undoes its grants before it reports the verdict. It waits for the release on
 * servers that granted. On servers that have not replied, the release follows the attempt on the same connection.
 * Neither release leaves a tombstone, so the claim can try again. A server that refused keeps the claim among its
 * waiters. doubts.h covers an undo that arrives late.
 *
 * The final release comes from the core, or ends a round that does not queue. It leaves a tombstone on each server
 * with an unanswered attempt, as recorded in the cookie. The store retries unanswered releases later (undo.c).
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
#ifndef HF_STORES_REDLOCK_STATE_H
#define HF_STORES_REDLOCK_STATE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/os/wakeup.h"
#include "stores/redis/redlock_server.h"
#include "stores/shared/renewal_pace.h"

typedef struct hf__redlock        hf__redlock;
typedef struct hf__server_release hf__server_release;
typedef struct hf__redlock_waiter hf__redlock_waiter;
typedef struct hf__doubt          hf__doubt;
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
    bool                  is_unsafe; /* see redis/net/unsafe.h */
    char                  run_id[48];
    int64_t               started_us; /* upper bound of the server's start time */

    /* Guarded by the store's mutex. */
    hf__server_release *pending_releases;
    size_t              pending_release_count;
    int64_t             retry_from_us;  /* after an error reply, no release is retried before this time */
    int64_t             retry_pause_ms; /* backoff after the next error reply; 0 after a success */

    /* See doubts.h. Written under the store's mutex. */
    hf__doubt           *doubts;                  /* oldest first */
    atomic_int_least64_t doubts_until_us;         /* the latest end of any doubt */
    int64_t              dropped_doubts_until_us; /* the same, of those that were dropped without a reply */
} hf__server;

struct hf__redlock {
    hf_store            base;
    size_t              count, majority;
    bool                durable, fenced;
    int64_t             max_lease_ms;
    int64_t             reply_timeout_ms; /* how long to wait for a responsive server, besides its round trips */
    hf__event_loop     *loop;
    hf__event_source    source; /* wakes waiters and retries releases */
    hf__server          servers[HF__REDLOCK_SERVERS_MAX];
    pthread_mutex_t     mutex;
    hf__redlock_waiter *waiters;
    hf__renewed        *renewed;
    hf__pace            pace; /* of the majority */
    atomic_uint         waiter_count, renewed_count;
    atomic_bool         closing;    /* the store starts no more requests of its own */
    hf__wakeup          wakeups[8]; /* cached for drivers */
    size_t              wakeup_count;
    int64_t             due_us; /* the source's next step */
    struct startup     *startup;
};

/* Makes the event source step by at_us. The caller holds the store's mutex. */
static inline void hf__redlock_wake_at(hf__redlock *store, int64_t at_us)
{
    if (at_us >= store->due_us)
        return;
    store->due_us = at_us;
    hf__event_loop_wake(store->loop, &store->source);
}

#endif
