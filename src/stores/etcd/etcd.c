/* SPDX-License-Identifier: MIT */
/* The hf_store_ops of the etcd store. A request runs on the thread that drives it, or else on a worker. */
#include <sys/param.h>

#include "base/error.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/etcd/admin/admin.h"
#include "stores/etcd/locks/locks.h"
#include "stores/etcd/locks/token.h"
#include "stores/etcd/net/errors.h"
#include "stores/etcd/session/claim.h"
#include "stores/etcd/session/session.h"
#include "stores/etcd/session/timer.h"
#include "stores/etcd/session/watches.h"
#include "stores/shared/executor.h"

#define CONCURRENCY 12     /* of requests that no caller drives */
#define WAITERS_AT_ONCE 64 /* further attempts of waiters that their callers drive */
#define PATIENCE_MIN_MS 600
#define OPEN_REPLIES 8   /* the greeting, the login, and the session */
#define ADMIN_REPLIES 16 /* of a check, or of a listing or a break before it knows how many it needs */

typedef struct etcd_store {
    hf_store         base;
    hf__etcd         etcd;
    hf__etcd_watches watches;
    hf__executor     executor;
    pthread_cond_t   attempt_ended;
    int              attempting_waiters; /* guarded by etcd.mutex */
} etcd_store;

static bool is_administration(int verb)
{
    return verb == HF_VERB_LIST || verb == HF_VERB_LIST_MARKS || verb == HF_VERB_BREAK || verb == HF_VERB_CHECK;
}

static int run_operation(hf_store *base, hf_request *request)
{
    static int (*const operations[])(hf__etcd_op *, hf_request *) = {
        [HF_VERB_ATTEMPT] = hf__etcd_attempt,       [HF_VERB_RELEASE] = hf__etcd_release,
        [HF_VERB_RENEW] = hf__etcd_renew,           [HF_VERB_LIST] = hf__etcd_list,
        [HF_VERB_BREAK] = hf__etcd_break,           [HF_VERB_CHECK] = hf__etcd_check,
        [HF_VERB_LIST_MARKS] = hf__etcd_list_marks, [HF_VERB_DETACH] = hf__etcd_detach,
        [HF_VERB_ATTACH] = hf__etcd_attach,
    };
    hf__etcd_op op = hf__etcd_op_make(&((etcd_store *)base)->etcd, request->deadline_us, &request->err);
    int         status;

    if (is_administration(request->verb))
        hf__etcd_op_be_patient(&op, ADMIN_REPLIES);
    status = operations[request->verb](&op, request);
    hf__etcd_op_finish(&op);
    return status;
}

static void finish(etcd_store *store)
{
    hf__etcd *etcd = &store->etcd;

    hf__etcd_channel_stop(&etcd->channel);
    hf__executor_finish(&store->executor);
    hf__etcd_watches_finish(&store->watches);
    hf__loop_stop(&etcd->timer);
    hf__loop_finish(&etcd->timer);
    hf__etcd_claims_free(etcd);
    hf__etcd_channel_finish(&etcd->channel);
    hf__etcd_config_finish(&etcd->config);
    hf__fair_mutex_finish(&etcd->clock_update);
    hf__fair_mutex_finish(&etcd->session_update);
    pthread_cond_destroy(&store->attempt_ended);
    pthread_cond_destroy(&etcd->claim_returned);
    pthread_mutex_destroy(&etcd->mutex);
}

/* A client without a session can still list, break and check. So neither a full database nor a read-only user makes
 * the open fail. Nor does a slow login, because another open would add another login to the server's load. */
static bool opens_despite(const hf__etcd *etcd, const hf_error *err)
{
    if (err->status == HF_EUNREACHABLE)
        return hf__etcd_channel_has_login(&etcd->channel);
    return hf__etcd_refused_with(err, HF__GRPC_RESOURCE_EXHAUSTED) ||
           hf__etcd_refused_with(err, HF__GRPC_PERMISSION_DENIED);
}

static int start(hf__etcd *etcd, hf_error *err)
{
    hf__etcd_op      op = hf__etcd_op_make(etcd, hf__after_ms(hf__now_us(), etcd->env->server_timeout_ms), err);
    hf__etcd_session session;
    int              status, sys;

    hf__etcd_op_be_patient(&op, OPEN_REPLIES);
    status = hf__etcd_session_ensure(&op, &session);
    hf__etcd_op_finish(&op);
    if (status != HF_OK && !opens_despite(etcd, err))
        return status;
    sys = hf__loop_start(&etcd->timer, "hf-etcd-timer");
    return sys == 0 ? HF_OK : hf__fail_sys(err, HF_EEXHAUSTED, sys, "cannot start a thread");
}

/* The time for three tries. A renewal must reach another host before a short lease ends. */
static int64_t patience_ms(const hf__etcd *etcd)
{
    int64_t lease_ms = MIN(etcd->config.session_ms, etcd->env->watchdog_ms);

    if (etcd->config.host_count == 1)
        return etcd->env->server_timeout_ms;
    return MIN(etcd->env->server_timeout_ms, MAX(lease_ms / 2, PATIENCE_MIN_MS));
}

static int init(etcd_store *store, hf_error *err)
{
    hf__etcd *etcd = &store->etcd;

    etcd->env = store->base.env;
    atomic_init(&etcd->batch_size, HF__ETCD_TXN_OPS_MAX);
    pthread_mutex_init(&etcd->mutex, NULL);
    hf__cond_init(&etcd->claim_returned);
    hf__cond_init(&store->attempt_ended);
    hf__fair_mutex_init(&etcd->clock_update);
    hf__fair_mutex_init(&etcd->session_update);
    hf__loop_init(&etcd->timer, hf__etcd_timer_step, etcd);
    hf__etcd_watches_init(&store->watches, etcd->env, &etcd->channel);
    hf__executor_init(&store->executor, &store->base, run_operation, CONCURRENCY);
    hf__etcd_guard_key(&etcd->guard_key, etcd->config.folder, &etcd->env->client);
    return hf__etcd_channel_init(&etcd->channel, &etcd->config, patience_ms(etcd), err);
}

static int etcd_open(hf_store *base, const hf_url *url, hf_error *err)
{
    etcd_store *store = (etcd_store *)base;
    hf_error    failure;
    int         status = hf__etcd_config_read(&store->etcd.config, url, base->env->watchdog_ms, err);

    if (status != HF_OK) {
        hf__etcd_config_finish(&store->etcd.config);
        return status;
    }
    if (init(store, &failure) == HF_OK && start(&store->etcd, &failure) == HF_OK)
        return HF_OK;
    finish(store);
    if (err != NULL)
        *err = failure;
    return failure.status;
}

static void etcd_close(hf_store *base)
{
    etcd_store *store = (etcd_store *)base;

    hf__etcd_sign_off(&store->etcd);
    finish(store);
}

static void etcd_begin(hf_store *base, hf_request *request)
{
    hf__executor_begin(&((etcd_store *)base)->executor, request);
}

/* A waiter's further attempts do not wait in the core's window, and each reads the name's whole queue. Hundreds of them
 * at once would keep the server from releases and keepalives. After its deadline, an attempt fails unsent. */
static void drive_waiter(etcd_store *store, hf_request *request)
{
    pthread_mutex_t *mutex = &store->etcd.mutex;

    pthread_mutex_lock(mutex);
    while (store->attempting_waiters >= WAITERS_AT_ONCE && hf__now_us() < request->deadline_us)
        hf__cond_wait_until(&store->attempt_ended, mutex, request->deadline_us);
    store->attempting_waiters++;
    pthread_mutex_unlock(mutex);

    hf__executor_drive(&store->executor, request);

    pthread_mutex_lock(mutex);
    store->attempting_waiters--;
    pthread_cond_signal(&store->attempt_ended);
    pthread_mutex_unlock(mutex);
}

static void etcd_drive(hf_store *base, hf_request *request)
{
    etcd_store *store = (etcd_store *)base;

    if (request->driven && request->verb == HF_VERB_ATTEMPT && request->attempt.place_until_us != 0)
        drive_waiter(store, request);
    else
        hf__executor_drive(&store->executor, request);
}

static void etcd_watch(hf_store *base, hf_claim *requested, bool dozes)
{
    etcd_store           *store = (etcd_store *)base;
    hf__etcd_blocker      blocker = {.revision = 0};
    const hf__etcd_claim *claim;

    (void)dozes;
    pthread_mutex_lock(&store->etcd.mutex);
    claim = hf__etcd_claim_find(&store->etcd, &requested->id);
    if (claim != NULL && !claim->taken)
        blocker = claim->blocker;
    pthread_mutex_unlock(&store->etcd.mutex);
    if (blocker.revision != 0)
        hf__etcd_watch(&store->watches, requested, &blocker);
    else
        base->env->post_claim(base->env->core, &requested->id);
}

static void etcd_unwatch(hf_store *base, hf_claim *claim)
{
    hf__etcd_unwatch(&((etcd_store *)base)->watches, claim);
}

/* The guard stops late requests, so the store needs no clock of the server. */
static int64_t etcd_clock_us(hf_store *base)
{
    (void)base;
    return hf__now_us();
}

#define CAPS                                                                                                           \
    (HF_CAP_FIFO | HF_CAP_FENCE | HF_CAP_KEEP | HF_CAP_SEMAPHORE | HF_CAP_RW | HF_CAP_FAIR | HF_CAP_ONCE |             \
     HF_CAP_DETACH | HF_CAP_PREFIX)

#define OPS(name)                                                                                                      \
    {.abi = HF_STORE_ABI,                                                                                              \
     .scheme = name,                                                                                                   \
     .size = sizeof(etcd_store),                                                                                       \
     .caps = CAPS,                                                                                                     \
     .open = etcd_open,                                                                                                \
     .close = etcd_close,                                                                                              \
     .begin = etcd_begin,                                                                                              \
     .drive = etcd_drive,                                                                                              \
     .watch = etcd_watch,                                                                                              \
     .unwatch = etcd_unwatch,                                                                                          \
     .clock_us = etcd_clock_us}

extern const hf_store_ops hf__etcd_ops, hf__etcds_ops;

const hf_store_ops hf__etcd_ops = OPS("etcd");
const hf_store_ops hf__etcds_ops = OPS("etcds");
