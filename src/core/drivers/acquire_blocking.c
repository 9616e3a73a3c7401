/* SPDX-License-Identifier: MIT */
/*
 * Drives an acquire on the calling thread. One blocked thread per client, the poller, sleeps in the store's doze().
 * It receives notifications itself, which saves a thread switch. The other threads sleep on condition variables.
 * When the poller leaves, the next blocked thread takes over.
 */
#include "core/drivers/acquire_blocking.h"

#include <pthread.h>
#include <stddef.h>
#include <string.h>
#include <utlist.h>

#include "base/threads/chore.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/drivers/worker.h"

typedef struct blocking {
    hf__acquire    acquire;
    pthread_cond_t cond;
} blocking;

static void wake(hf__acquire *acquire)
{
    blocking *run = (blocking *)((char *)acquire - offsetof(blocking, acquire));

    hf_client *client = acquire->lock->client;

    if (client->poller != acquire)
        pthread_cond_signal(&run->cond);
    else if (!pthread_equal(client->poller_thread, pthread_self())) /* doze() returns by itself after its own post */
        client->store->ops->rouse(client->store);
}

/* Under the mutex, which it unlocks while it waits. */
static void poll_store(hf__acquire *a, int64_t wake_us)
{
    hf_client *client = a->lock->client;
    hf_store  *store = client->store;

    client->poller = a;
    client->poller_thread = pthread_self();
    hf__client_unlock(client);
    store->ops->doze(store, wake_us);
    hf__client_lock(client);
    client->poller = NULL;
}

/* Under the mutex. */
static void sleep_once(blocking *run, int64_t latest_us)
{
    hf__acquire *a = &run->acquire;
    hf_client   *client = a->lock->client;
    int64_t      wake_us = a->wake_us < latest_us ? a->wake_us : latest_us;

    if (a->polls_store && client->poller == NULL)
        poll_store(a, wake_us);
    else
        hf__cond_wait_until(&run->cond, &client->mutex, wake_us);
}

/* Returns whether the acquire is due, or else false at `latest_us`. */
static bool sleep_until(blocking *run, int64_t latest_us)
{
    hf__acquire *a = &run->acquire;
    hf_client   *client = a->lock->client;
    bool         is_due;

    hf__client_lock(client);
    hf__acquire_park(a);
    DL_APPEND2(client->blocked, a, blocked_prev, blocked_next);
    for (int64_t now_us = hf__now_us(); !(is_due = hf__acquire_is_due(a, now_us)) && now_us < latest_us;
         now_us = hf__now_us())
        sleep_once(run, latest_us);
    DL_DELETE2(client->blocked, a, blocked_prev, blocked_next);
    if (client->poller == NULL && client->blocked != NULL && client->blocked->polls_store)
        client->blocked->wake(client->blocked);
    hf__client_unlock(client);
    return is_due;
}

static enum hf__next sleep_until_due(blocking *run)
{
    while (!sleep_until(run, hf__chore_due_us()))
        hf__chore_run();
    return hf__acquire_on_wake(&run->acquire);
}

int hf__acquire_blocking(hf_lock *lock, int64_t wait_ms, const hf__bounds *bounds, hf_grant *grant, hf_error *err)
{
    blocking      run;
    enum hf__next next;
    int           status;

    if (bounds != NULL && bounds->stop != NULL && (status = hf__worker_listen_for_stops(lock->client, err)) != HF_OK)
        return status;
    memset(&run.acquire, 0, offsetof(hf__acquire, request));
    run.acquire.wake = wake;
    run.acquire.polls_store = lock->client->polls_store;
    hf__cond_init(&run.cond);
    next = hf__acquire_begin(&run.acquire, lock, wait_ms, false, bounds);
    while (next != HF__NEXT_DONE) {
        if (next == HF__NEXT_SEND) {
            hf__call(lock->client, &run.acquire.request, NULL, run.acquire.beside);
            next = hf__acquire_on_reply(&run.acquire);
        } else {
            next = sleep_until_due(&run);
        }
    }
    pthread_cond_destroy(&run.cond);
    if (run.acquire.status == HF_OK && grant != NULL)
        *grant = run.acquire.grant;
    if (run.acquire.status != HF_OK && err != NULL)
        *err = run.acquire.err;
    return run.acquire.status;
}
