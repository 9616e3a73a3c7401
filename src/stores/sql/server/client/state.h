/* SPDX-License-Identifier: MIT */
/* The state of a database store, which all files of this folder share. */
#ifndef HF_STORES_DATABASE_STATE_H
#define HF_STORES_DATABASE_STATE_H

#include <stdatomic.h>

#include "base/os/wakeup.h"
#include "base/threads/loop.h"
#include "stores/shared/executor.h"
#include "stores/shared/renewal_pace.h"
#include "stores/sql/server/client/pool.h"
#include "stores/sql/server/client/scan_plan.h"
#include "stores/sql/server/client/sharing_state.h"
#include "stores/sql/server/client/waiters.h"

#define HF__HINTS 256

/* A name whose queue this client left empty, and its last ticket at that time. */
typedef struct hf__db_idle_name {
    char   *name;
    size_t  len;
    int64_t ticket;
} hf__db_idle_name;

struct hf__db;

/* How waiters learn of releases by other clients. */
typedef struct hf__db_notifier {
    /* Whether the waiter will be notified when waiter->pred_id leaves. Called after each refusal, with the waiters'
     * mutex held. */
    bool (*subscribe)(struct hf__db *db, hf__db_waiter *waiter, bool has_named_lock);
    /* Starts or stops listening after the waiters have changed. Called without the mutex. */
    void (*update)(struct hf__db *db);
    void (*close)(struct hf__db *db);
} hf__db_notifier;

/* The state of poller.c, under the waiters' mutex. */
typedef struct hf__db_poller {
    pthread_t        thread;
    pthread_cond_t   wake;
    int64_t          next_us; /* when the thread next looks at the waiters */
    int64_t          sent_us; /* of its last poll by names */
    hf__db_scan_plan plan;
    size_t           polled;    /* waiters, when it last looked */
    size_t           scannable; /* of those, the ones that a scan can serve */
    size_t           extra;     /* requests that it may send early */
    bool             started, closing;
} hf__db_poller;

typedef struct hf__db {
    hf_store               base;
    const hf__driver      *driver;
    void                  *target; /* the driver's connection parameters */
    const char            *url;    /* without secrets, for messages */
    bool                   create;
    int                    connections;
    const hf__db_notifier *notifier; /* NULL: all waiters poll */
    void                  *notifier_state;
    bool                   named_locks; /* use HF__DB_JOIN_LOCKED and HF__DB_UNLOCK */
    bool                   has_notify;  /* use HF__DB_NOTIFY */
    bool                   is_pooled;   /* a pooler makes the server plan each request anew */
    bool                   ascii;
    char                   description[128];      /* the last column of HF__DB_OPEN */
    atomic_uint            hints[HF__HINTS];      /* by hash of the name; see uncontended.c */
    atomic_uint            new_names;             /* how many unknown names in a row have had no row */
    hf__db_idle_name       idle_names[HF__HINTS]; /* by hash of the name */
    pthread_mutex_t        idle_names_mutex;      /* a leaf lock */
    int (*check)(struct hf__db *db, hf__db_conn *conn, hf_request *request); /* server-specific checks */
    /* Runs before the tables are first read; may be NULL. */
    int (*find_tables)(struct hf__db *db, hf__db_conn *conn, int64_t deadline_us, hf_error *err);

    hf__wakeup          closing; /* cancels work that close() must not wait for */
    hf__pool            pool;
    hf__db_waiters      waiters;
    atomic_int_fast64_t offset_us;    /* the server's clock minus the client's, as last seen */
    atomic_int_fast64_t answered_us;  /* when the last round trip succeeded */
    atomic_int_fast64_t trip_us;      /* the shortest round trip so far; 0: none */
    atomic_int_fast64_t login_ms;     /* how long the last login took */
    hf__pace            renewal_pace; /* limits a chunk of renewals */
    atomic_bool         renewal_was_slow;

    hf__executor   executor;
    hf__db_sharing sharing;
    hf__db_poller  poller;

    hf__loop sweeper; /* its thread owns the next two fields */
    int64_t  sweep_us;
    bool     sweep_unfinished; /* the last sweep left rows, so this client continues it soon */
} hf__db;

#endif
