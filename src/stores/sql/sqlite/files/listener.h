/* SPDX-License-Identifier: MIT */
/*
 * The listener: this client's waiters with their blockers, and the thread that wakes them. The thread polls the
 * client's own FIFO for wakes, and the blockers' FIFOs for deaths. It starts with the first watch. Earlier wakes
 * stay in the FIFO until then.
 *
 * Its mutex is taken after the connection's. Neither is held during a post.
 */
#ifndef HF_STORES_SQLITE_LISTENER_H
#define HF_STORES_SQLITE_LISTENER_H

#include <pthread.h>

#include "base/os/poll.h"
#include "base/os/wakeup.h"
#include "stores/sql/sqlite/files/fifo.h"

typedef struct hf__sqlite_waiter hf__sqlite_waiter;
typedef struct hf__peer          hf__peer;

typedef struct hf__sqlite_listener {
    const hf_store_env *env;
    const hf__fifos    *fifos;
    pthread_mutex_t     mutex;
    hf__sqlite_waiter  *waiters; /* by claim id */
    hf__peer           *peers;   /* the watched clients, by client id */
    pthread_t           thread;
    bool                started;
    bool                stop;
    uint64_t            next_serial;
    hf__poll_set       *polled;
    hf__wakeup          stopped;
} hf__sqlite_listener;

[[nodiscard]] int hf__sqlite_listener_open(hf__sqlite_listener *listener, const hf_store_env *env,
                                           const hf__fifos *fifos, hf_error *err);
void              hf__sqlite_listener_close(hf__sqlite_listener *listener);

/* Registers a waiting claim with the clients that it must watch. Returns false if out of memory. */
bool hf__sqlite_listener_add(hf__sqlite_listener *listener, const hf_claim *claim, const hf__liveness *clients,
                             size_t count);
void hf__sqlite_listener_remove(hf__sqlite_listener *listener, const hf_claim *claim);

/* The seam's watch() and unwatch(). */
void hf__sqlite_listener_watch(hf__sqlite_listener *listener, const hf_claim *claim);
void hf__sqlite_listener_unwatch(hf__sqlite_listener *listener, const hf_claim *claim);

#endif
