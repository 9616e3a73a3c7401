/* SPDX-License-Identifier: MIT */
/* The state of one client of a store with records. */
#ifndef HF_RECORD_STATE_H
#define HF_RECORD_STATE_H

#include <pthread.h>

#include "base/table.h"
#include "base/threads/fair_mutex.h"
#include "stores/kubernetes/record/backend.h"
#include "stores/shared/executor.h"

#define HF__RECORD_WATCHERS 5 /* the last one follows all names */

struct hf__record_store;
struct hf__record_waiter;

/* What this client knows of a name. The store's mutex guards all but the fair mutexes. */
typedef struct hf__known_name {
    UT_hash_handle hh;
    unsigned       users;
    hf__record     record;     /* the last version seen, with its timers; empty if there is none */
    int64_t        arrived_us; /* when that version did */
    hf__record     erased;     /* see erased.h */
    size_t         bytes;      /* roughly, of this struct and the records */

    /* These only keep the client's threads from racing each other. An attempt takes `attempts` and `turn`, so a
     * renewal never waits behind more than one attempt. Other requests take `gate` and `turn`. Attempts must pass the
     * gate, so none begins while such a request has given up waiting for its turn. */
    hf__fair_mutex attempts, gate, turn;

    struct hf__record_waiter *waiters;
    bool                      watched; /* by a thread of its own */
    char                      text[];
} hf__known_name;

/* A thread that follows a stream of versions. */
typedef struct hf__record_watcher {
    struct hf__record_store *store;
    hf__known_name          *name; /* NULL: all names */
    pthread_t                thread;
    bool                     running, joinable;
} hf__record_watcher;

/* A backend's state begins with this. */
typedef struct hf__record_store {
    hf_store                  base;
    const hf__record_backend *backend;
    int64_t                   skew_ms; /* how far the clocks of the servers may differ; the backend sets it */
    hf__server_time           opened;  /* the time of a reply during open(); the backend sets it */
    hf__executor              executor;
    atomic_llong              renewal_us; /* how long the last renewal of one name took */

    pthread_mutex_t    mutex; /* guards the members below */
    pthread_cond_t     closed;
    bool               closing;
    hf__known_name    *names; /* the oldest comes first */
    size_t             bytes; /* of all names */
    hf__record_watcher watchers[HF__RECORD_WATCHERS];
} hf__record_store;

#endif
