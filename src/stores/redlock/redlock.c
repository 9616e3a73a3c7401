/* SPDX-License-Identifier: MIT */
/* The entry points of the Redlock store: open, close, and the dispatch of requests. */
#include <string.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redlock/admin.h"
#include "stores/redlock/locks/attempt.h"
#include "stores/redlock/locks/detach.h"
#include "stores/redlock/locks/release.h"
#include "stores/redlock/locks/renew.h"
#include "stores/redlock/locks/undo.h"
#include "stores/redlock/quorum/quorum_request.h"
#include "stores/redlock/quorum/servers.h"
#include "stores/redlock/quorum/urls.h"
#include "stores/redlock/quorum/waiters.h"

#define TIMEOUT_DIVISOR 4 /* each server gets this fraction of the server timeout */

/* ---- URL options ---- */

static int parse_options(hf__redlock *store, const hf_url *url, hf_error *err)
{
    hf__redlock_options options;
    int                 status = hf__redlock_options_read(&options, url, err);

    store->durable = options.durable;
    store->fenced = options.fenced;
    store->max_lease_ms = options.max_lease_ms;
    return status;
}

/* ---- opening and closing ---- */

/* The step function of the store's event source. */
static int64_t redlock_step(void *arg, struct pollfd *poll)
{
    hf__redlock *store = arg;
    int64_t      now_us = hf__now_us(), waiters_us, releases_us;

    (void)poll;
    pthread_mutex_lock(&store->mutex);
    store->due_us = HF_NEVER_US;
    pthread_mutex_unlock(&store->mutex);
    waiters_us = hf__redlock_waiters_step(store, now_us);
    releases_us = hf__undo_step(store, now_us);
    pthread_mutex_lock(&store->mutex);
    if (waiters_us < store->due_us)
        store->due_us = waiters_us;
    if (releases_us < store->due_us)
        store->due_us = releases_us;
    now_us = store->due_us;
    pthread_mutex_unlock(&store->mutex);
    return now_us;
}

static void close_all(hf__redlock *store)
{
    atomic_store(&store->closing, true);
    if (store->source.step != NULL)
        hf__event_loop_remove(store->loop, &store->source);
    hf__servers_close(store);
    hf__servers_free_startup(store);
    hf__undo_drop_all(store);
    hf__redlock_waiters_drop(store);
    hf__event_loop_close(store->loop);
    while (store->wakeup_count > 0)
        hf__wakeup_close(&store->wakeups[--store->wakeup_count]);
    pthread_mutex_destroy(&store->mutex);
}

static int redlock_open(hf_store *base, const hf_url *url, hf_error *err)
{
    hf__redlock *store = (hf__redlock *)base;
    int          status = parse_options(store, url, err);

    if (status != HF_OK)
        return status;
    store->reply_timeout_ms = base->env->server_timeout_ms / TIMEOUT_DIVISOR + 1;
    store->due_us = HF_NEVER_US;
    status = hf__event_loop_open(&store->loop, "hf-redis", err);
    if (status != HF_OK)
        return status;
    pthread_mutex_init(&store->mutex, NULL);
    status = hf__servers_create(store, url, err);
    if (status == HF_OK)
        status = hf__servers_connect(store, err);
    if (status != HF_OK) {
        close_all(store);
        return status;
    }
    base->lacks = "independent servers keep no common count, no common order and no common record of finished work, so "
                  "two clients that reach different servers could both be admitted";
    if (!store->fenced)
        base->caps &= ~(unsigned)HF_CAP_FENCE;
    base->caps &= store->servers[0].redis->caps | (unsigned)HF_CAP_FENCE;
    store->source = (hf__event_source){.step = redlock_step, .arg = store};
    hf__event_loop_add(store->loop, &store->source);
    return HF_OK;
}

static void redlock_close(hf_store *base)
{
    close_all((hf__redlock *)base);
}

/* ---- requests ---- */

static bool is_admin(int verb)
{
    return verb == HF_VERB_LIST || verb == HF_VERB_BREAK || verb == HF_VERB_CHECK;
}

static void redlock_begin(hf_store *base, hf_request *request)
{
    hf__redlock *store = (hf__redlock *)base;

    memset(&request->verdict, 0, sizeof request->verdict);
    request->store_data = NULL;
    if (request->verb == HF_VERB_ATTEMPT)
        hf__redlock_attempt(store, request);
    else if (request->verb == HF_VERB_RELEASE)
        hf__redlock_release(store, request);
    else if (request->verb == HF_VERB_RENEW)
        hf__redlock_renew(store, request);
    else if (request->verb == HF_VERB_DETACH || request->verb == HF_VERB_ATTACH)
        hf__redlock_detach(store, request);
    else if (!is_admin(request->verb)) {
        request->status =
            hf__fail(&request->err, HF_EUNSUPPORTED, "a redlock store does not support operation %d", request->verb);
        hf__redis_complete(request, request->status, NULL);
    } else if (!request->driven) {
        hf__redlock_admin(store, request);
    }
}

static void redlock_drive(hf_store *base, hf_request *request)
{
    if (is_admin(request->verb))
        hf__redlock_admin((hf__redlock *)base, request);
    else if (request->store_data != NULL)
        hf__quorum_drive(request->store_data, request->deadline_us);
}

static void redlock_watch(hf_store *base, hf_claim *claim, bool dozes)
{
    (void)dozes;
    hf__redlock_waiters_watch((hf__redlock *)base, claim);
}

static void redlock_unwatch(hf_store *base, hf_claim *claim)
{
    hf__redlock_waiters_unwatch((hf__redlock *)base, claim);
}

/* The store uses the local clock, and converts a time when it sends it to a server. */
static int64_t redlock_clock_us(hf_store *base)
{
    (void)base;
    return hf__now_us();
}

const hf_store_ops hf__redlock_ops = {
    .abi = HF_STORE_ABI,
    .scheme = "redlock",
    .size = sizeof(hf__redlock),
    .caps = HF_CAP_LATE | HF_CAP_KEEP | HF_CAP_RW | HF_CAP_FENCE | HF_CAP_DETACH,
    .open = redlock_open,
    .close = redlock_close,
    .begin = redlock_begin,
    .drive = redlock_drive,
    .watch = redlock_watch,
    .unwatch = redlock_unwatch,
    .clock_us = redlock_clock_us,
};
