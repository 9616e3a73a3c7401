/* SPDX-License-Identifier: MIT */
/*
 * This client's queued claims, each with its predecessor. A release uses them to wake a successor in the same client
 * without the server. The notifier and the poller use them to know what to look for.
 *
 * A queue is served in order, so a waiter cannot enter while an earlier one waits. It may therefore *follow* an earlier
 * waiter of this client, its leader: it neither listens nor polls, and is woken when the leader stops waiting.
 */
#ifndef HF_STORES_DATABASE_WAITERS_H
#define HF_STORES_DATABASE_WAITERS_H

#include <pthread.h>

#include <holdfast/store.h>

#include "base/table.h"
#include "stores/sql/queue/row.h"
#include "stores/sql/server/client/pace.h"

/* See locks/stay.h. */
typedef struct hf__db_span {
    int64_t first, last; /* tickets */
    int64_t weight;      /* of all its claims; 0: there is no span */
} hf__db_span;

typedef struct hf__db_waiter {
    UT_hash_handle        hh; /* by id */
    struct hf__db_waiter *prev, *next;
    struct hf__db_waiter *leader; /* NULL: it follows none */
    hf_id                 id;
    hf__db_pace           pace;
    hf__db_span           span;
    int64_t               ticket;
    int64_t               pred;           /* the predecessor's ticket; 0: any claim of the name */
    hf_id                 pred_id;        /* the predecessor's id, which names its named lock */
    hf_id                 unlocked_pred;  /* a predecessor whose named lock was free while it lived */
    int64_t               quiet_until_us; /* an attempt before this time was caused by a wake */
    int64_t               poll_us;        /* when a read of its queue is due; 0: it does not poll */
    int64_t               polled_us;      /* when that time was set */
    bool                  in_poll;        /* the poller's request includes it */
    bool                  is_exclusive;   /* it fits only when it is first */
    bool                  has_led;        /* other waiters may follow it */
    bool                  wants_listener; /* the waiter needs a listener */
    bool                  has_listener;   /* a listener is serving the waiter */
    size_t                name_len;
    char                  name[];
} hf__db_waiter;

#define HF__RECENT_WAKES 256

/* A recent wake. A waiter registers after it has read the queue, so it checks these for a wake in between. */
typedef struct hf__recent_wake {
    unsigned name; /* hash of the name */
    int64_t  ticket;
} hf__recent_wake;

typedef struct hf__db_waiters {
    pthread_mutex_t mutex;      /* guards all fields; never held during a post */
    uint64_t        wake_count; /* total number of wakes */
    hf__recent_wake recent[HF__RECENT_WAKES];
    hf__db_waiter  *by_id;
    hf__db_waiter  *list;
    size_t          listening;
} hf__db_waiters;

static inline unsigned hf__db_name_hash(const char *name, size_t len)
{
    unsigned hash;

    HASH_VALUE(name, len, hash);
    return hash;
}

static inline void hf__db_waiter_stop_polling(hf__db_waiter *waiter)
{
    waiter->poll_us = 0;
    waiter->in_poll = false;
}

void hf__db_waiters_init(hf__db_waiters *waiters);
void hf__db_waiters_finish(hf__db_waiters *waiters);

/* Both return the claim's waiter, and need the mutex held. hf__db_waiters_get() creates it if needed, and returns NULL
 * if out of memory. */
hf__db_waiter *hf__db_waiters_get(hf__db_waiters *waiters, const hf_claim *claim);
hf__db_waiter *hf__db_waiters_find(hf__db_waiters *waiters, const hf_id *id);

/* Returns the waiter that the claim at `place` may follow, or NULL. It looks no further ahead than `first`. The caller
 * holds the mutex. */
hf__db_waiter *hf__db_waiters_leader(hf__db_waiters *waiters, const hf__place *first, const hf__place *place);

/* Both unregister a claim that no longer waits, and wake its followers. After a grant, those that have the claim as
 * their predecessor sleep on until its release. */
void hf__db_waiters_remove(hf__db_waiters *waiters, const hf_store_env *env, const hf_id *id);
void hf__db_waiters_remove_granted(hf__db_waiters *waiters, const hf_store_env *env, const hf_id *id);

/* hf__db_waiters_wake() wakes the successors of the claim with this ticket (0: of any claim), and raises the count. */
uint64_t hf__db_waiters_wake_count(hf__db_waiters *waiters);
void     hf__db_waiters_wake(hf__db_waiters *waiters, const hf_store_env *env, const char *name, size_t len,
                             int64_t ticket);

/* Whether the waiter missed a wake since the count was `wake_count`. The caller holds the mutex. */
bool hf__db_waiters_missed(const hf__db_waiters *waiters, const hf__db_waiter *waiter, uint64_t wake_count);

#endif
