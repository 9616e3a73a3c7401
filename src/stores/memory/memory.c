/* SPDX-License-Identifier: MIT */
/*
 * The store for the threads of one process. Clients that open "memory:" share one lock table, and each "memory:NAME"
 * is a separate table.
 *
 * A request runs under the table's mutex and completes inside begin(). Notifications are posted after the mutex is
 * unlocked.
 */
#include <stdlib.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "base/url/url_options.h"
#include "stores/memory/lock_table.h"
#include "stores/memory/state.h"
#include "stores/shared/findings.h"

static int memory_open(hf_store *base, const hf_url *url, hf_error *err)
{
    const hf__option_group none[] = {{NULL}};
    memory_store          *store = (memory_store *)base;
    int                    status = hf__url_options_read(url, none, err);

    if (status != HF_OK)
        return status;
    if (url->host != NULL)
        return hf__fail(err, HF_EINVALID, "a memory: store has no host; write memory:NAME");
    store->table = hf__lock_table_open(url->path != NULL ? url->path : "");
    if (store->table == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a store");
    return HF_OK;
}

static void memory_close(hf_store *base)
{
    memory_store *store = (memory_store *)base;
    lock_table   *table = store->table;

    pthread_mutex_lock(&table->mutex);
    hf__lock_table_forget_store(table, store);
    while (store->posting > 0)
        pthread_cond_wait(&table->posted, &table->mutex);
    pthread_mutex_unlock(&table->mutex);
    hf__lock_table_close(table);
}

/* Unlocks the table's mutex, then posts the notifications in the outbox. */
static void post_all(lock_table *table)
{
    notification *outbox = table->outbox;
    size_t        count = table->outbox_count;

    table->outbox = NULL;
    table->outbox_count = table->outbox_capacity = 0;
    pthread_mutex_unlock(&table->mutex);
    for (size_t i = 0; i < count; i++)
        outbox[i].store->base.env->post_claim(outbox[i].store->base.env->core, &outbox[i].claim);
    if (count == 0)
        return;
    pthread_mutex_lock(&table->mutex);
    for (size_t i = 0; i < count; i++)
        outbox[i].store->posting--;
    pthread_cond_broadcast(&table->posted);
    pthread_mutex_unlock(&table->mutex);
    free(outbox);
}

static void memory_list(memory_store *store, hf_request *request)
{
    hf__listing listing = {.items = NULL};

    pthread_mutex_lock(&store->table->mutex);
    hf__lock_table_list(store->table, request, &listing, hf__now_us());
    pthread_mutex_unlock(&store->table->mutex);
    request->status = hf__listing_deliver(&listing, request, HF_OK);
}

static void memory_check(const hf_request *request)
{
    hf__findings findings = hf__findings_of(request);

    hf__report(&findings, HF_NOTABLE, "reach", "a memory: store is visible to the threads of this process only");
}

static void apply_request(memory_store *store, hf_request *request)
{
    lock_table *table = store->table;

    pthread_mutex_lock(&table->mutex);
    int64_t now_us = hf__now_us(); /* under the mutex, so that time never runs backwards for the table */
    hf__mark_table_expire(&table->marks, now_us);
    if (request->verb == HF_VERB_ATTEMPT)
        hf__lock_table_attempt(table, store, request, now_us);
    else if (request->verb == HF_VERB_RELEASE)
        hf__lock_table_release(table, request, now_us);
    else if (request->verb == HF_VERB_RENEW)
        hf__lock_table_renew(table, request, now_us);
    else if (request->verb == HF_VERB_DETACH)
        hf__lock_table_detach(table, request, now_us);
    else if (request->verb == HF_VERB_ATTACH)
        hf__lock_table_attach(table, request, now_us);
    else
        hf__lock_table_break(table, request, now_us);
    post_all(table);
}

static void memory_begin(hf_store *base, hf_request *request)
{
    memory_store *store = (memory_store *)base;

    request->status = HF_OK;
    if (request->verb == HF_VERB_LIST || request->verb == HF_VERB_LIST_MARKS)
        memory_list(store, request);
    else if (request->verb == HF_VERB_CHECK)
        memory_check(request);
    else
        apply_request(store, request);
    request->done(request);
}

static void memory_watch(hf_store *base, hf_claim *claim, bool dozes)
{
    memory_store *store = (memory_store *)base;
    claim_row    *row;
    bool          at_once;

    (void)dozes;
    pthread_mutex_lock(&store->table->mutex);
    row = hf__lock_table_find(store->table, claim);
    at_once = row == NULL || row->pending;
    if (row != NULL) {
        row->watching = true;
        row->pending = false;
    }
    pthread_mutex_unlock(&store->table->mutex);
    if (at_once)
        base->env->post_claim(base->env->core, &claim->id);
}

static void memory_unwatch(hf_store *base, hf_claim *claim)
{
    memory_store *store = (memory_store *)base;
    claim_row    *row;

    pthread_mutex_lock(&store->table->mutex);
    row = hf__lock_table_find(store->table, claim);
    if (row != NULL)
        row->watching = false;
    pthread_mutex_unlock(&store->table->mutex);
}

static int64_t memory_clock_us(hf_store *base)
{
    (void)base;
    return hf__now_us();
}

extern const hf_store_ops hf__memory_ops;

const hf_store_ops hf__memory_ops = {
    .abi = HF_STORE_ABI,
    .scheme = "memory",
    .size = sizeof(memory_store),
    .caps = HF_CAP_LATE | HF_CAP_FIFO | HF_CAP_FENCE | HF_CAP_KEEP | HF_CAP_SEMAPHORE | HF_CAP_RW | HF_CAP_FAIR |
            HF_CAP_SAME_CLOCK | HF_CAP_ONCE | HF_CAP_DETACH,
    .open = memory_open,
    .close = memory_close,
    .begin = memory_begin,
    .watch = memory_watch,
    .unwatch = memory_unwatch,
    .clock_us = memory_clock_us,
};
