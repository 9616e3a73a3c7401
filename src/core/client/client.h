/* SPDX-License-Identifier: MIT */
/*
 * The state of a client. api/open.c opens and closes it.
 *
 * Throughout the core, "the mutex" is client->mutex, and "Under the mutex" means that the caller holds it. "Contract
 * N" is rule N in <holdfast/store.h>.
 */
#ifndef HF_CORE_CLIENT_H
#define HF_CORE_CLIENT_H

#include <pthread.h>
#include <stdbool.h>

#include <holdfast/store.h>

#include "base/assert.h"
#include "base/prefixes.h"
#include "base/threads/fork.h"
#include "core/client/callbacks.h"
#include "core/client/grant_state.h"
#include "core/client/renewer_state.h"
#include "core/client/waiters.h"
#include "core/client/window.h"
#include "core/client/worker_state.h"
#include "core/values/url_review.h"

struct hf_client {
    pthread_mutex_t mutex; /* guards the fields below, grants and handles; take it with hf__client_lock() */
    hf__held_grant *grants;
    hf__held_grant *grants_by_id;
    hf__waiters     waiters;
    hf__window      window;
    hf_snapshot     stats;
    hf__prefixes    prefixes;

    struct hf__acquire     *acquires; /* in progress */
    struct hf__acquire     *blocked;  /* acquires whose threads sleep; `poller` is the one in doze() */
    struct hf__acquire     *poller;
    hf_lock                *forced;        /* the handles that have a forced claim */
    struct hf__local_queue *local_queues;  /* used if the store does not order waiters */
    pthread_t               poller_thread; /* valid while poller is set */
    unsigned                refs;          /* one from hf_open(), one per handle */
    unsigned                active;        /* calls in progress that use the store */
    pthread_cond_t          idle;          /* signals: active is 0, or a pending release or an op has ended */
    bool                    closed;
    bool                    has_given_up_force; /* so the renewer may have a release that hf_close() must await */
    int64_t close_by_us;      /* set by hf_close(): the latest deadline for acquires, and then for releases */
    int64_t lingers_until_us; /* until then, closing would free names kept for min_hold_ms */

    /* Each header says which fields the mutex guards. */
    hf__renewer   renewer;
    hf__worker    worker;
    hf__callbacks callbacks;

    /* A pool of random ids, which saves a system call per acquire. A forked child never uses the client, so no id is
     * used twice. */
    hf_id    ids[32];
    unsigned ids_left;

    /* Never changed after hf_open(). */
    hf_store       *store; /* NULL after hf_close() */
    const char     *scheme;
    unsigned        caps;
    const char     *lacks; /* hf_store.lacks */
    hf__fork_guard *guard;
    hf_store_env    env;
    hf_holder       info; /* host, pid and note of this client; owns the strings of env */
    char           *url;
    int64_t         epoch;
    int64_t         watchdog_ms;
    int64_t         server_timeout_ms;
    int64_t         grace_ms;
    bool            has_own_timeout; /* the program chose server_timeout_ms, so the URL's does not apply */
    bool            manual;          /* no threads: a test steps the client */
    bool            polls_store;     /* blocked threads wait in the store's doze() */

    hf__url_review   url_review;
    hf__inherited_fd life_fd; /* see hf_store_env.set_life_fd */
    const char      *life_path;
};

/* Frees the memory of a client whose threads and store have been stopped. */
void hf__client_free(hf_client *client);

/* Returns the time between two renewals of a lease: a third of what the holder can use of it. */
int64_t hf__client_renew_ms(const hf_client *client, int64_t lease_ms);

/* Under the mutex. Draws a random id. Returns false if the system has no random bytes. */
bool hf__client_new_id(hf_client *client, hf_id *id);

/* Take a reference under the mutex, and drop it without. Dropping the last reference frees the client. */
void hf__client_ref(hf_client *client);
void hf__client_unref(hf_client *client);

/* Under the mutex. These bracket a call that may use the store. Entering returns HF_OK or HF_ECLOSED. */
[[nodiscard]] int hf__client_enter(hf_client *client, hf_error *err);
void              hf__client_leave(hf_client *client);

/* Returns HF_EUNSUPPORTED, with the store's reason for lacking `what`. */
[[nodiscard]] int hf__client_unsupported(const hf_client *client, const char *what, hf_error *err);

/* Adds the server timeout to the message of a failure, if the call that began at begun_us has waited for the store. */
void hf__client_name_timeout(const hf_client *client, int64_t begun_us, hf_error *err);

/* Returns HF_EFORKED in a forked child, otherwise HF_OK. */
[[nodiscard]] int hf__client_check_fork(const hf_client *client, hf_error *err);

/* Under the mutex, after a successful release. Records how long the client must stay open for its keep_ms. */
void hf__client_note_release(hf_client *client, const hf_request *release, int64_t now_us);

/* Only for assertions: whether the calling thread holds the mutex of any client. */
bool *hf__client_locked(void);

#define HF_ASSERT_UNLOCKED(rule) HF_ASSERT(!*hf__client_locked(), rule)

static inline void hf__client_lock(hf_client *client)
{
    HF_ASSERT_UNLOCKED("a thread holds one client's mutex at a time, so clock_us() and rouse() must not post");
    pthread_mutex_lock(&client->mutex);
    if (HF_ASSERTS)
        *hf__client_locked() = true;
}

static inline void hf__client_unlock(hf_client *client)
{
    if (HF_ASSERTS)
        *hf__client_locked() = false;
    pthread_mutex_unlock(&client->mutex);
}

static inline bool hf__client_can(const hf_client *client, unsigned capability)
{
    return (client->caps & capability) != 0;
}

/* Whether one thread can have several requests at the store. */
static inline bool hf__client_overlaps_requests(const hf_client *client)
{
    return !client->manual && !hf__client_can(client, HF_CAP_IN_CALL);
}

#endif
