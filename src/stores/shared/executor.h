/* SPDX-License-Identifier: MIT */
/*
 * Implements begin() and drive() for a store whose operations block. A caller of drive() runs its own request. Worker
 * threads run all others: renewals, retried releases and non-blocking calls.
 *
 * Renewals run first, then releases, then the rest; within each rank, the earliest deadline runs first. One extra
 * worker is reserved for renewals, so slow requests cannot delay them. A request that is still queued at its deadline
 * fails unsent.
 *
 * Threads start when they are first needed. The executor owns no descriptor and no global state, so fork() needs no
 * care. Its mutex is a leaf lock, and is not held during an operation or a done().
 */
#ifndef HF_STORES_COMMON_EXECUTOR_H
#define HF_STORES_COMMON_EXECUTOR_H

#include <pthread.h>

#include <holdfast/store.h>

#define HF__EXECUTOR_CONCURRENCY_MAX 64
#define HF__EXECUTOR_RANKS 3

/* Performs a request by its deadline, and returns its status. The executor clears the verdict and calls done(). */
typedef int hf__operation_fn(hf_store *store, hf_request *request);

/* Requests by deadline, linked through store_data. */
typedef struct hf__request_queue {
    hf_request *first, *last;
} hf__request_queue;

typedef struct hf__executor {
    hf_store         *store;
    hf__operation_fn *operation;
    size_t            concurrency;

    pthread_mutex_t   mutex; /* guards the members below */
    hf__request_queue queues[HF__EXECUTOR_RANKS];
    size_t            queued, running;
    bool              closing;

    pthread_cond_t workers_wake;
    pthread_t      workers[HF__EXECUTOR_CONCURRENCY_MAX + 1];
    size_t         worker_count;

    pthread_cond_t timeouts_wake;
    pthread_t      timeouts; /* fails queued requests at their deadlines */
    bool           timeouts_started;
    int64_t        timeouts_us; /* when that thread next looks at the queues */
} hf__executor;

/* Workers run up to `concurrency` requests at a time, and a renewal besides. */
void hf__executor_init(hf__executor *executor, hf_store *store, hf__operation_fn *operation, size_t concurrency);

/* Fails the queued requests, and waits for those that workers are running. */
void hf__executor_finish(hf__executor *executor);

/* Clears the verdict, and submits the request unless it is driven. */
void hf__executor_begin(hf__executor *executor, hf_request *request);

/* Queues the request for the workers. Fails it with HF_EEXHAUSTED if it needs a thread that cannot be started. */
void hf__executor_submit(hf__executor *executor, hf_request *request);

/* Whether a request that is submitted now would have to wait for a worker. */
bool hf__executor_is_busy(hf__executor *executor);

/* Runs the request, unless another thread has taken it. */
void hf__executor_drive(hf__executor *executor, hf_request *request);

#endif
