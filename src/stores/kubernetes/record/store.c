/* SPDX-License-Identifier: MIT */
/* See store.h. A request runs on the thread that drives it, or else on a worker. */
#include "stores/kubernetes/record/store.h"

#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/kubernetes/record/list.h"
#include "stores/kubernetes/record/names.h"
#include "stores/kubernetes/record/renew.h"
#include "stores/kubernetes/record/swap.h"

#define CONCURRENCY 8 /* of requests that no caller drives */

static int swap_claim(hf__record_store *store, hf_request *request)
{
    return hf__record_swap(store, request->claim->name, request->claim->name_len, request);
}

static int attempt(hf__record_store *store, hf_request *request)
{
    int status = hf__claim_check_weight(request->claim, &request->err);

    return status == HF_OK ? swap_claim(store, request) : status;
}

static int run_operation(hf_store *base, hf_request *request)
{
    hf__record_store *store = (hf__record_store *)base;

    switch (request->verb) {
    case HF_VERB_ATTEMPT:
        return attempt(store, request);
    case HF_VERB_RENEW:
        return hf__record_renew(store, request);
    case HF_VERB_BREAK:
        return hf__record_swap(store, request->name, request->name_len, request);
    case HF_VERB_LIST:
    case HF_VERB_LIST_MARKS:
        return hf__record_list(store, request);
    case HF_VERB_CHECK:
        return store->backend->check(base, request);
    default:
        return swap_claim(store, request);
    }
}

void hf__record_store_init(hf__record_store *store, const hf__record_backend *backend)
{
    store->backend = backend;
    pthread_mutex_init(&store->mutex, NULL);
    hf__cond_init(&store->closed);
    hf__executor_init(&store->executor, &store->base, run_operation, CONCURRENCY);
}

void hf__record_store_finish(hf__record_store *store)
{
    hf__executor_finish(&store->executor);
    hf__record_waiters_finish(store);
    hf__known_names_free(store);
    pthread_cond_destroy(&store->closed);
    pthread_mutex_destroy(&store->mutex);
}

void hf__record_begin(hf_store *store, hf_request *request)
{
    hf__executor_begin(&((hf__record_store *)store)->executor, request);
}

void hf__record_drive(hf_store *store, hf_request *request)
{
    hf__executor_drive(&((hf__record_store *)store)->executor, request);
}

/* A late write fails on its version, so not_after_us needs no clock of the server. */
int64_t hf__record_clock_us(hf_store *store)
{
    (void)store;
    return hf__now_us();
}
