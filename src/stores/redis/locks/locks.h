/* SPDX-License-Identifier: MIT */
/*
 * The lock operations: attempt, release, renew and detach. Each is one Lua script per claim. begin() builds the
 * command, the router sends it, and the reply completes the request on whichever thread reads it.
 *
 * A release only wakes a waiter. Granting it the lock would save a round trip, but the server cannot tell a stopped
 * waiter from one that has entered. A whole lease would block the lock, and a short one would not survive a stall.
 */
#ifndef HF_REDIS_LOCKS_H
#define HF_REDIS_LOCKS_H

#include "stores/redis/connection/client_info.h"
#include "stores/redis/locks/fair_entries.h"
#include "stores/redis/routing/router.h"

/* The part of the store's state that the lock operations use. */
typedef struct hf__redis {
    hf_store         base;
    hf__redis_config config;
    hf__router      *router;
    hf__event_loop  *loop;
    hf__fair_entries fair_entries;
    hf__client_info  client_info;
    size_t           prefix_len;       /* length of config.prefix */
    atomic_bool      has_met_replicas; /* a master has had some, or may have */
    atomic_bool      refuses_sets;     /* the server has refused the script of a set */
} hf__redis;

/* These implement begin(). */
void hf__redis_attempt(hf__redis *store, hf_request *request);
void hf__redis_release(hf__redis *store, hf_request *request);
void hf__redis_detach(hf__redis *store, hf_request *request); /* also attaches, and renews request->claim */
void hf__redis_renew_confirmed(hf__redis *store, hf_request *request);

/* Implements begin_all(). */
void hf__redis_begin_all(hf__redis *store, hf_request *const requests[], size_t count);

/* Implements begin() too. Redlock passes the time until which a late reply is useful (connection/command.h), and others
 * pass NULL. */
void hf__redis_renew(hf__redis *store, hf_request *request, const atomic_int_least64_t *useful_until_us);

/* Implements drive() for hf__redis_renew(). */
void hf__redis_renew_drive(hf_request *request);

/* The server stores each permit as its own entry, so a larger claim would stall it. */
#define HF__WEIGHT_MAX 10000

/* For Redlock: raises the lock's last fence to at least `fence`, if request->claim holds the lock. verdict.found
 * reports success. */
void hf__redis_raise(hf_store *store, hf_request *request, int64_t fence);

/* For Redlock: begins a release after which the claim may try again. With `in_order`, later commands must not overtake
 * it. It then carries its script's source, because a retry after NOSCRIPT would change the order. The server
 * ignores it after request->not_after_us. */
void hf__redis_undo(hf_store *store, hf_request *request, bool in_order);

/* Appends the key of the claim's lock. Returns false if out of memory. */
static inline bool hf__redis_lock_key(const hf__redis *store, const hf_claim *claim, hf__buffer *key)
{
    return hf__layout_key(key, store->config.prefix, store->prefix_len, claim->name, claim->name_len,
                          store->config.cluster);
}

/*
 * Completes a request. The request may be gone when this returns.
 *
 * `finished` is the flag that drive() waits for. drive() then frees the state in request->store_data. Pass NULL if that
 * state is already freed or never existed.
 */
static inline void hf__redis_complete(hf_request *request, int status, atomic_bool *finished)
{
    request->status = status;
    if (finished == NULL)
        request->store_data = NULL;
    request->done(request);
    if (finished != NULL)
        atomic_store(finished, true);
}

#endif
