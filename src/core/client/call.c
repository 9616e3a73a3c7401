/* SPDX-License-Identifier: MIT */
/* A blocking request: the store's begin(), its drive(), then a wait for the completion. */
#include "core/client/call.h"

#include <pthread.h>
#include <string.h>

#include "base/threads/thread.h"

typedef struct completion {
    pthread_mutex_t mutex;
    pthread_cond_t  cond;
    size_t          pending;
} completion;

void hf__call_done_again(hf_request *request)
{
    HF_ASSERT(request->done != hf__call_done_again, "a store calls done() once for each request");
}

/* The completion is on the waiting thread's stack, and may be gone as soon as its mutex is unlocked. */
static void call_done(hf_request *request)
{
    completion *done = request->owner;

    hf__call_note_done(request);
    pthread_mutex_lock(&done->mutex);
    done->pending--;
    pthread_cond_signal(&done->cond);
    pthread_mutex_unlock(&done->mutex);
}

void hf__call(hf_client *client, hf_request *request, hf_request *next, hf__beside *beside)
{
    hf_store  *store = client->store;
    size_t     further = beside != NULL ? beside->count : 0;
    completion done = {.pending = 1 + further};

    if ((store->ops->caps & HF_CAP_IN_CALL) != 0 && further == 0) {
        request->done = hf__call_note_done;
        hf__call_begin(store, request);
        HF_ASSERT(request->done == hf__call_done_again, "a store with HF_CAP_IN_CALL calls done() inside begin()");
        if (next != NULL)
            hf__call_begin(store, next);
        return;
    }
    pthread_mutex_init(&done.mutex, NULL);
    hf__cond_init(&done.cond);
    for (size_t i = 0; i < further; i++) {
        beside->requests[i].owner = &done;
        beside->requests[i].done = call_done;
        hf__call_begin(store, &beside->requests[i]);
    }
    request->owner = &done;
    request->done = call_done;
    request->driven = store->ops->drive != NULL;
    hf__call_begin(store, request);
    if (next != NULL)
        hf__call_begin(store, next);
    if (store->ops->drive != NULL)
        store->ops->drive(store, request);
    pthread_mutex_lock(&done.mutex);
    while (done.pending > 0)
        hf__cond_wait_until(&done.cond, &done.mutex, HF_NEVER_US);
    pthread_mutex_unlock(&done.mutex);
    pthread_cond_destroy(&done.cond);
    pthread_mutex_destroy(&done.mutex);
}

int hf__call_admin(hf_client *client, hf_request *request, hf_error *err)
{
    int64_t begun_us = hf__now_us();
    int     status;

    if (request->verb == HF_VERB_LIST_MARKS && !hf__client_can(client, HF_CAP_ONCE))
        return HF_OK;
    request->name_len = request->name != NULL ? strlen(request->name) : 0;
    hf__client_lock(client);
    status = hf__client_enter(client, err);
    hf__client_unlock(client);
    if (status != HF_OK)
        return status;
    request->deadline_us = hf__after_ms(begun_us, client->server_timeout_ms);
    hf__call(client, request, NULL, NULL);
    status = request->status;
    if (status != HF_OK)
        hf__client_name_timeout(client, begun_us, &request->err);
    if (status != HF_OK && err != NULL)
        *err = request->err;
    hf__client_lock(client);
    if (status < 0)
        client->stats.server_errors++;
    hf__client_leave(client);
    hf__client_unlock(client);
    return status;
}
