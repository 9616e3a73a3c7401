/* SPDX-License-Identifier: MIT */
/* See executor.h. A request in a queue belongs to the thread that removes it. */
#include "stores/shared/executor.h"

#include <sys/param.h>

#include "base/error.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"

enum { RANK_RENEWAL, RANK_RELEASE, RANK_OTHER };

/* ---- The queues; the caller holds the mutex ---------------------------------------------------------------------- */

static int rank_of(const hf_request *request)
{
    if (request->verb == HF_VERB_RENEW)
        return RANK_RENEWAL;
    return request->verb == HF_VERB_RELEASE ? RANK_RELEASE : RANK_OTHER;
}

/* A request of this rank starts only while workers run fewer requests than this. */
static size_t limit_of(const hf__executor *executor, int rank)
{
    return executor->concurrency + (rank == RANK_RENEWAL);
}

static void enqueue(hf__executor *executor, hf_request *request)
{
    hf__request_queue *queue = &executor->queues[rank_of(request)];
    hf_request        *before = NULL, *after = queue->first;

    if (after != NULL && queue->last->deadline_us <= request->deadline_us)
        after = queue->last;
    for (; after != NULL && after->deadline_us <= request->deadline_us; after = after->store_data)
        before = after;
    request->store_data = after;
    if (before != NULL)
        before->store_data = request;
    else
        queue->first = request;
    if (after == NULL)
        queue->last = request;
    executor->queued++;
}

/* Returns NULL if the request is not queued. */
static hf_request *dequeue(hf__executor *executor, hf_request *request)
{
    hf__request_queue *queue = &executor->queues[rank_of(request)];
    hf_request        *before = NULL;

    for (hf_request *at = queue->first; at != request; before = at, at = at->store_data)
        if (at == NULL)
            return NULL;
    if (before != NULL)
        before->store_data = request->store_data;
    else
        queue->first = request->store_data;
    if (queue->last == request)
        queue->last = before;
    executor->queued--;
    return request;
}

static hf_request *take_runnable(hf__executor *executor)
{
    for (int rank = 0; rank < HF__EXECUTOR_RANKS; rank++)
        if (executor->queues[rank].first != NULL && executor->running < limit_of(executor, rank))
            return dequeue(executor, executor->queues[rank].first);
    return NULL;
}

/* The queued request with the earliest deadline, or NULL. */
static hf_request *earliest(const hf__executor *executor)
{
    hf_request *found = NULL;

    for (int rank = 0; rank < HF__EXECUTOR_RANKS; rank++) {
        hf_request *first = executor->queues[rank].first;
        if (first != NULL && (found == NULL || first->deadline_us < found->deadline_us))
            found = first;
    }
    return found;
}

/* ---- The threads ------------------------------------------------------------------------------------------------- */

static void run(hf__executor *executor, hf_request *request)
{
    request->status = executor->operation(executor->store, request);
    request->done(request);
}

/* The caller holds the mutex, which this unlocks during done(). */
static void fail_queued(hf__executor *executor, hf_request *request, const char *reason)
{
    dequeue(executor, request);
    pthread_mutex_unlock(&executor->mutex);
    request->status = hf__fail(&request->err, HF_EUNREACHABLE, "a request to the %s store was not sent: %s",
                               executor->store->ops->scheme, reason);
    request->done(request);
    pthread_mutex_lock(&executor->mutex);
}

static void *worker_run(void *arg)
{
    hf__executor *executor = arg;

    pthread_mutex_lock(&executor->mutex);
    while (!executor->closing) {
        hf_request *request = take_runnable(executor);
        if (request == NULL) {
            pthread_cond_wait(&executor->workers_wake, &executor->mutex);
            continue;
        }
        executor->running++;
        pthread_mutex_unlock(&executor->mutex);
        run(executor, request);
        pthread_mutex_lock(&executor->mutex);
        executor->running--;
    }
    pthread_mutex_unlock(&executor->mutex);
    return NULL;
}

/* The thread hf-timeouts fails the requests that are still queued at their deadline. */
static void *timeouts_run(void *arg)
{
    hf__executor *executor = arg;

    pthread_mutex_lock(&executor->mutex);
    while (!executor->closing) {
        hf_request *request = earliest(executor);
        executor->timeouts_us = request != NULL ? request->deadline_us : HF_NEVER_US;
        if (request == NULL)
            pthread_cond_wait(&executor->timeouts_wake, &executor->mutex);
        else if (hf__now_us() < executor->timeouts_us)
            hf__cond_wait_until(&executor->timeouts_wake, &executor->mutex, executor->timeouts_us);
        else
            fail_queued(executor, request, "it timed out in this client's own queue, behind earlier requests");
    }
    pthread_mutex_unlock(&executor->mutex);
    return NULL;
}

/* Starts a worker for one more request if none is free. If a request may have to wait nevertheless, this also starts
 * the timeouts thread; a renewal can make an earlier one wait. The caller holds the mutex. Returns 0 or an errno. */
static int start_threads(hf__executor *executor, int rank)
{
    size_t limit = limit_of(executor, rank), busy = executor->running + executor->queued;
    int    sys = 0;

    if (busy >= executor->worker_count && executor->worker_count < limit) {
        sys = hf__thread_start(&executor->workers[executor->worker_count], worker_run, executor, "hf-executor");
        executor->worker_count += sys == 0;
    }
    if (executor->worker_count == 0)
        return sys;
    if (executor->timeouts_started || busy < MIN(executor->worker_count, executor->concurrency))
        return 0;
    sys = hf__thread_start(&executor->timeouts, timeouts_run, executor, "hf-timeouts");
    executor->timeouts_started = sys == 0;
    return sys;
}

/* Returns 0, or an errno if the request still belongs to the caller. */
static int submit(hf__executor *executor, hf_request *request)
{
    int sys;

    pthread_mutex_lock(&executor->mutex);
    sys = executor->closing ? 0 : start_threads(executor, rank_of(request));
    if (sys == 0) {
        enqueue(executor, request);
        pthread_cond_signal(&executor->workers_wake);
        if (request->deadline_us < executor->timeouts_us)
            pthread_cond_signal(&executor->timeouts_wake);
    }
    pthread_mutex_unlock(&executor->mutex);
    return sys;
}

/* ---- For the store ----------------------------------------------------------------------------------------------- */

void hf__executor_submit(hf__executor *executor, hf_request *request)
{
    int sys = submit(executor, request);

    if (sys == 0)
        return;
    request->status = hf__fail_sys(&request->err, HF_EEXHAUSTED, sys, "cannot start a thread for a request");
    request->done(request);
}

bool hf__executor_is_busy(hf__executor *executor)
{
    bool busy;

    pthread_mutex_lock(&executor->mutex);
    busy = executor->running + executor->queued >= executor->concurrency;
    pthread_mutex_unlock(&executor->mutex);
    return busy;
}

void hf__executor_begin(hf__executor *executor, hf_request *request)
{
    request->verdict = (hf_verdict){.answer = HF_REFUSED};
    if (request->verb == HF_VERB_RENEW)
        for (size_t i = 0; i < request->renew.count; i++)
            request->renew.renewals[i].answer = HF_RENEWAL_UNKNOWN;
    if (!request->driven)
        hf__executor_submit(executor, request);
}

void hf__executor_drive(hf__executor *executor, hf_request *request)
{
    if (!request->driven) {
        pthread_mutex_lock(&executor->mutex);
        request = dequeue(executor, request);
        pthread_mutex_unlock(&executor->mutex);
    }
    if (request != NULL)
        run(executor, request);
}

void hf__executor_init(hf__executor *executor, hf_store *store, hf__operation_fn *operation, size_t concurrency)
{
    *executor = (hf__executor){
        .store = store, .operation = operation, .concurrency = MIN(concurrency, HF__EXECUTOR_CONCURRENCY_MAX)};
    pthread_mutex_init(&executor->mutex, NULL);
    hf__cond_init(&executor->workers_wake);
    hf__cond_init(&executor->timeouts_wake);
}

static void fail_all_queued(hf__executor *executor)
{
    pthread_mutex_lock(&executor->mutex);
    while (executor->queued > 0)
        fail_queued(executor, earliest(executor), "the client was closed");
    pthread_mutex_unlock(&executor->mutex);
}

void hf__executor_finish(hf__executor *executor)
{
    pthread_mutex_lock(&executor->mutex);
    executor->closing = true;
    pthread_cond_broadcast(&executor->workers_wake);
    pthread_cond_signal(&executor->timeouts_wake);
    pthread_mutex_unlock(&executor->mutex);
    fail_all_queued(executor);
    for (size_t i = 0; i < executor->worker_count; i++)
        pthread_join(executor->workers[i], NULL);
    if (executor->timeouts_started)
        pthread_join(executor->timeouts, NULL);
    fail_all_queued(executor); /* a done() on one of those threads may have begun another request */
    pthread_cond_destroy(&executor->timeouts_wake);
    pthread_cond_destroy(&executor->workers_wake);
    pthread_mutex_destroy(&executor->mutex);
}
