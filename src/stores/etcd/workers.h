/* SPDX-License-Identifier: MIT */
/* Threads for the requests that no caller drives: renewals, retried releases and non-blocking calls. */
#ifndef HF_ETCD_WORKERS_H
#define HF_ETCD_WORKERS_H

#include <pthread.h>

#include <holdfast/store.h>

/* Two more threads than this may exist. So a renewal, or a request whose deadline has passed, never has to wait. */
#define HF__ETCD_CONCURRENCY 8

typedef struct hf__etcd_workers {
    hf_store *store; /* its drive() serves a request */

    pthread_mutex_t mutex; /* guards the members below */
    pthread_cond_t  changed;
    hf_request     *first, *last; /* ordered by urgency, and linked through store_data */
    size_t          queued, running, started;
    pthread_t       threads[HF__ETCD_CONCURRENCY + 2];
    bool            stopping;
} hf__etcd_workers;

void hf__etcd_workers_init(hf__etcd_workers *workers, hf_store *store);

/* Serves the remaining requests first. */
void hf__etcd_workers_finish(hf__etcd_workers *workers);

/* Starts a thread if none is idle. Returns 0, or an errno if there is no thread at all. */
int hf__etcd_workers_submit(hf__etcd_workers *workers, hf_request *request);

#endif
