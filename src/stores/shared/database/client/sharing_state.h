/* SPDX-License-Identifier: MIT */
/* The state of sharing.c, which is a part of hf__db. */
#ifndef HF_STORES_DATABASE_SHARING_STATE_H
#define HF_STORES_DATABASE_SHARING_STATE_H

#include "stores/shared/database/client/pool.h"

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
    bool                  closing;

    pthread_cond_t senders_wake;
    hf__db_sender  senders[HF__POOL_SIZE_MAX];

    pthread_cond_t timeouts_wake;
    hf__db_thread  timeouts;    /* fails queued requests at their deadlines */
    int64_t        timeouts_us; /* when that thread next looks at the queues */
} hf__db_sharing;

#endif
