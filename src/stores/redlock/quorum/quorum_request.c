/* SPDX-License-Identifier: MIT */
/*
 * Drives a request to several servers. One thread does the I/O for all of them (hf__group_drive()). A wakeup tells
 * it if another thread completes the request. Once the outcome is known, the driver waits briefly for the remaining
 * replies. Reading them later would cost a thread switch, and a grant on all servers is better than one on a
 * majority.
 */
#include "stores/redlock/quorum/quorum_request.h"

#include "base/time/clock.h"
#include "stores/redlock/quorum/servers.h"

#define LATE_MIN_US 10000
#define LATE_MAX_US 100000
#define LINGER_MAX_US 2000

void hf__quorum_init(hf__quorum_request *quorum, hf__redlock *store, hf_request *request,
                     void (*destroy)(hf__quorum_request *quorum))
{
    quorum->store = store;
    quorum->request = request;
    quorum->destroy = destroy;
    quorum->started_us = hf__now_us();
    quorum->wakeup = HF__WAKEUP_CLOSED;
    quorum->contacted = 0;
    atomic_init(&quorum->refs, request->driven ? 2 : 1);
    atomic_init(&quorum->finished, false);
    atomic_init(&quorum->ready, false);
    quorum->decide = NULL;
    quorum->driven = request->driven;
    quorum->decide_now = false;
    pthread_mutex_init(&quorum->mutex, NULL);
    request->store_data = quorum;
}

void hf__quorum_ref(hf__quorum_request *quorum)
{
    atomic_fetch_add(&quorum->refs, 1);
}

void hf__quorum_unref(hf__quorum_request *quorum)
{
    if (atomic_fetch_sub(&quorum->refs, 1) != 1)
        return;
    pthread_mutex_destroy(&quorum->mutex);
    quorum->destroy(quorum);
}

int64_t hf__quorum_deadline_us(const hf__quorum_request *quorum, const hf__server *server, int64_t now_us, bool late)
{
    int64_t took_us = now_us - quorum->started_us;

    if (!late)
        return hf__server_reply_deadline_us(server, now_us);
    took_us = took_us < LATE_MIN_US ? LATE_MIN_US : took_us > LATE_MAX_US ? LATE_MAX_US : took_us;
    return hf__server_deadline_us(server, now_us, took_us);
}

/* The caller holds the mutex. */
static void wake(const hf__quorum_request *quorum)
{
    if (quorum->wakeup.fd >= 0 && !pthread_equal(quorum->driver, pthread_self()))
        hf__wakeup_set(&quorum->wakeup);
}

bool hf__quorum_try_linger(hf__quorum_request *quorum)
{
    if (!quorum->driven || quorum->decide_now)
        return false;
    if (!atomic_exchange(&quorum->ready, true))
        wake(quorum);
    return true;
}

void hf__quorum_complete(hf__quorum_request *quorum)
{
    hf_request *request = quorum->request;

    quorum->request = NULL;
    request->done(request);
    pthread_mutex_lock(&quorum->mutex);
    atomic_store(&quorum->finished, true);
    wake(quorum);
    pthread_mutex_unlock(&quorum->mutex);
}

/* ---- driving ---- */

/* Returns a closed wakeup if no descriptor is left. */
static hf__wakeup wakeup_get(hf__redlock *store)
{
    hf__wakeup wakeup = HF__WAKEUP_CLOSED;

    pthread_mutex_lock(&store->mutex);
    if (store->wakeup_count > 0)
        wakeup = store->wakeups[--store->wakeup_count];
    pthread_mutex_unlock(&store->mutex);
    if (wakeup.fd < 0)
        hf__wakeup_open(&wakeup);
    return wakeup;
}

static void wakeup_put(hf__redlock *store, hf__wakeup wakeup)
{
    pthread_mutex_lock(&store->mutex);
    if (wakeup.fd >= 0 && store->wakeup_count < sizeof store->wakeups / sizeof store->wakeups[0]) {
        store->wakeups[store->wakeup_count++] = wakeup;
        wakeup = HF__WAKEUP_CLOSED;
    }
    pthread_mutex_unlock(&store->mutex);
    hf__wakeup_close(&wakeup);
}

static void decide(void *arg)
{
    hf__quorum_request *quorum = arg;

    pthread_mutex_lock(&quorum->mutex);
    quorum->decide_now = true;
    pthread_mutex_unlock(&quorum->mutex);
    quorum->decide(quorum);
}

/* Registers or unregisters the driver and its wakeup, and returns the servers to drive. A driver that leaves must
 * complete a ready request itself. */
static uint16_t set_driver(hf__quorum_request *quorum, hf__wakeup wakeup, bool driving)
{
    uint16_t contacted;

    pthread_mutex_lock(&quorum->mutex);
    contacted = quorum->contacted;
    quorum->wakeup = wakeup;
    quorum->driver = pthread_self();
    quorum->driven = driving;
    pthread_mutex_unlock(&quorum->mutex);
    return contacted;
}

void hf__quorum_drive(hf__quorum_request *quorum, int64_t until_us)
{
    hf__redlock *store = quorum->store;
    hf__group    group = {.finished = &quorum->finished, .ready = &quorum->ready, .until_us = until_us};
    uint16_t     contacted;

    group.decide = decide;
    group.arg = quorum;
    group.started_us = quorum->started_us;
    group.linger_us = LINGER_MAX_US;
    group.wakeup = wakeup_get(store);
    contacted = set_driver(quorum, group.wakeup, true); /* without a wakeup, the poll timeout suffices */
    for (size_t i = 0; i < store->count; i++)
        if (contacted & 1u << i)
            group.muxes[group.count++] = hf__redlock_server_mux(store->servers[i].redis);
    hf__group_drive(&group);
    set_driver(quorum, HF__WAKEUP_CLOSED, false);
    wakeup_put(store, group.wakeup);
    if (!atomic_load(&quorum->finished) && quorum->decide != NULL)
        decide(quorum);
    hf__quorum_unref(quorum);
}
