/* SPDX-License-Identifier: MIT */
/* See workers.h. */
#include "stores/etcd/workers.h"

#include "base/clock.h"
#include "base/thread.h"

/* The time from which a request runs regardless of the limit. */
static int64_t urgent_us(const hf_request *request)
{
    return request->verb == HF_VERB_RENEW ? 0 : request->deadline_us;
}

static void enqueue(hf__etcd_workers *workers, hf_request *request)
{
    hf_request *before = NULL, *after = workers->first;

    if (after != NULL && urgent_us(workers->last) <= urgent_us(request))
        after = workers->last;
    for (; after != NULL && urgent_us(after) <= urgent_us(request); after = after->store_data)
        before = after;
    request->store_data = after;
    if (before != NULL)
        before->store_data = request;
    else
        workers->first = request;
    if (after == NULL)
        workers->last = request;
    workers->queued++;
}

static void serve_first(hf__etcd_workers *workers)
{
    hf_request *request = workers->first;

    workers->first = request->store_data;
    workers->running++;
    if (--workers->queued > 0)
        pthread_cond_signal(&workers->changed);
    else if (workers->stopping)
        pthread_cond_broadcast(&workers->changed);
    pthread_mutex_unlock(&workers->mutex);
    workers->store->ops->drive(workers->store, request);
    pthread_mutex_lock(&workers->mutex);
    workers->running--;
}

static void *run(void *arg)
{
    hf__etcd_workers *workers = arg;

    pthread_mutex_lock(&workers->mutex);
    while (workers->first != NULL || !workers->stopping) {
        if (workers->first == NULL)
            pthread_cond_wait(&workers->changed, &workers->mutex);
        else if (workers->running >= HF__ETCD_CONCURRENCY && hf__now_us() < urgent_us(workers->first))
            hf__cond_wait_until(&workers->changed, &workers->mutex, urgent_us(workers->first));
        else
            serve_first(workers);
    }
    pthread_mutex_unlock(&workers->mutex);
    return NULL;
}

int hf__etcd_workers_submit(hf__etcd_workers *workers, hf_request *request)
{
    const size_t max = sizeof workers->threads / sizeof workers->threads[0];
    int          sys = 0;

    pthread_mutex_lock(&workers->mutex);
    if (workers->started < max && workers->started <= workers->running + workers->queued) {
        sys = hf__thread_start(&workers->threads[workers->started], run, workers, "hf-etcd-worker");
        workers->started += sys == 0;
    }
    if (workers->started > 0) {
        sys = 0;
        enqueue(workers, request);
        pthread_cond_signal(&workers->changed);
    }
    pthread_mutex_unlock(&workers->mutex);
    return sys;
}

void hf__etcd_workers_init(hf__etcd_workers *workers, hf_store *store)
{
    *workers = (hf__etcd_workers){.store = store};
    pthread_mutex_init(&workers->mutex, NULL);
    hf__cond_init(&workers->changed);
}

void hf__etcd_workers_finish(hf__etcd_workers *workers)
{
    pthread_mutex_lock(&workers->mutex);
    workers->stopping = true;
    pthread_cond_broadcast(&workers->changed);
    pthread_mutex_unlock(&workers->mutex);
    for (size_t i = 0; i < workers->started; i++)
        pthread_join(workers->threads[i], NULL);
    pthread_cond_destroy(&workers->changed);
    pthread_mutex_destroy(&workers->mutex);
}
