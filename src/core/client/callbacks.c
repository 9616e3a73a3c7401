/* SPDX-License-Identifier: MIT */
/* The queue of lost callbacks and the thread that runs them. */
#include "core/client/callbacks.h"

#include <stdlib.h>
#include <utlist.h>

#include "base/threads/thread.h"
#include "core/client/client.h"
#include "core/client/grant_state.h"
#include "core/client/lock.h"

typedef struct hf__callback {
    struct hf__callback *prev, *next;
    hf_lock             *lock;
    hf__held_grant      *held; /* only compared, never dereferenced */
} hf__callback;

void hf__callbacks_init(hf__callbacks *callbacks)
{
    *callbacks = (hf__callbacks){0};
    hf__cond_init(&callbacks->changed);
}

/* Under the mutex, which it unlocks while the callback runs. Returns false if the queue is empty. */
static bool run_first(hf_client *client)
{
    hf__callbacks *callbacks = &client->callbacks;
    hf__callback  *call = callbacks->queue;

    if (call == NULL)
        return false;
    DL_DELETE(callbacks->queue, call);
    callbacks->running_lock = call->lock;
    callbacks->running_grant = call->held;
    hf__client_unlock(client);
    HF_ASSERT_UNLOCKED("the core holds no lock when it runs a callback");
    call->lock->lost(call->lock, call->lock->lost_arg);
    hf__client_lock(client);
    callbacks->running_lock = NULL;
    callbacks->running_grant = NULL;
    free(call);
    pthread_cond_broadcast(&callbacks->changed);
    return true;
}

bool hf__callbacks_step(hf_client *client)
{
    bool any = false;

    hf__client_lock(client);
    while (run_first(client))
        any = true;
    hf__client_unlock(client);
    return any;
}

/* The thread hf-callbacks starts at the first callback, and runs the callbacks one at a time. */
static void *callbacks_run(void *arg)
{
    hf_client *client = arg;

    hf__client_lock(client);
    while (!client->callbacks.stop)
        if (!run_first(client))
            pthread_cond_wait(&client->callbacks.changed, &client->mutex);
    hf__client_unlock(client);
    return NULL;
}

int hf__callbacks_start(hf_client *client)
{
    int result;

    if (client->callbacks.started || client->manual)
        return 0;
    result = hf__thread_start(&client->callbacks.thread, callbacks_run, client, "hf-callbacks");
    client->callbacks.started = result == 0;
    return result;
}

void hf__callbacks_finish(hf_client *client)
{
    hf__callbacks *callbacks = &client->callbacks;
    hf__callback  *call, *next;

    hf__client_lock(client);
    callbacks->stop = true;
    pthread_cond_broadcast(&callbacks->changed);
    hf__client_unlock(client);
    if (callbacks->started)
        pthread_join(callbacks->thread, NULL);
    DL_FOREACH_SAFE (callbacks->queue, call, next) {
        DL_DELETE(callbacks->queue, call);
        free(call);
    }
    pthread_cond_destroy(&callbacks->changed);
}

void hf__callbacks_queue(hf_lock *lock, hf__held_grant *held)
{
    hf__callbacks *callbacks = &lock->client->callbacks;
    hf__callback  *call;

    if (lock->lost == NULL || lock->dropped)
        return;
    call = calloc(1, sizeof *call);
    if (call == NULL)
        return; /* the lost fd and hf_left() still report the loss */
    call->lock = lock;
    call->held = held;
    DL_APPEND(callbacks->queue, call);
    pthread_cond_broadcast(&callbacks->changed);
}

static bool matches(const void *want_held, const void *want_lock, const void *held, const void *lock)
{
    return held != NULL && (want_held == NULL || want_held == held) && (want_lock == NULL || want_lock == lock);
}

void hf__callbacks_cancel(hf_client *client, const hf__held_grant *held, const hf_lock *lock)
{
    hf__callbacks *callbacks = &client->callbacks;
    hf__callback  *call, *next;

    DL_FOREACH_SAFE (callbacks->queue, call, next) {
        if (!matches(held, lock, call->held, call->lock))
            continue;
        DL_DELETE(callbacks->queue, call);
        free(call);
    }
    if (callbacks->started && pthread_equal(callbacks->thread, pthread_self()))
        return; /* a callback must not wait for itself */
    while (matches(held, lock, callbacks->running_grant, callbacks->running_lock) && !client->manual)
        pthread_cond_wait(&callbacks->changed, &client->mutex);
}
