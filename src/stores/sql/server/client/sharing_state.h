/* SPDX-License-Identifier: MIT */
/* The state of sharing.c, which is a part of hf__db. */
#ifndef HF_STORES_DATABASE_SHARING_STATE_H
#define HF_STORES_DATABASE_SHARING_STATE_H

#include "base/time/clock.h"
#include "stores/sql/server/client/pool.h"

#define HF__SHARING_GATHER_MS 2

enum { HF__SHARING_RELEASES, HF__SHARING_ATTEMPTS, HF__SHARING_QUEUES };

struct hf__db;
struct hf__db_member;

/* A thread that ends when it is idle, and is started again. */
typedef struct hf__db_thread {
    pthread_t id;
    bool      running, joinable;
} hf__db_thread;

/* The thread that sends the groups of one connection. */
typedef struct hf__db_sender {
    struct hf__db *db;
    hf__db_thread  thread;
    hf__batch      unlocks; /* rows of the named locks that the connection must release */
} hf__db_sender;

typedef struct hf__db_sharing {
    pthread_mutex_t       mutex;                      /* guards the members below, the senders included */
    struct hf__db_member *queues[HF__SHARING_QUEUES]; /* by deadline */
    size_t                queued, sent;
    size_t                groups; /* in flight */
    bool                  closing;

    size_t  expected;    /* attempts of waiters that were woken together, and have not arrived yet */
    int64_t expected_us; /* until then, the attempts wait for each other */

    pthread_cond_t senders_wake;
    hf__db_sender  senders[HF__POOL_SIZE_MAX];

    pthread_cond_t timeouts_wake;
    hf__db_thread  timeouts;    /* fails queued requests at their deadlines */
    int64_t        timeouts_us; /* when that thread next looks at the queues */
} hf__db_sharing;

/* Announces the attempts of waiters that are about to be woken. If they came one by one, the first few would take all
 * connections, and the others would wait for a further round trip. */
static inline void hf__sharing_expect(hf__db_sharing *sharing, size_t attempts)
{
    pthread_mutex_lock(&sharing->mutex);
    sharing->expected = attempts;
    if (sharing->queued == 0)
        sharing->expected_us = hf__after_ms(hf__now_us(), HF__SHARING_GATHER_MS);
    pthread_mutex_unlock(&sharing->mutex);
}

#endif
