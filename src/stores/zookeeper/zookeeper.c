/* SPDX-License-Identifier: MIT */
/*
 * The hf_store_ops of the ZooKeeper store.
 *
 * The store speaks the protocol itself. Debian's C client has no TLS, and other builds do not verify the host name.
 * That client opens sockets without close-on-exec, resolves names without a deadline, and does not check malloc(). Its
 * two variants export the same symbols, so one in the program would collide with the other.
 */
#include <sys/param.h>

#include <utlist.h>

#include "base/error.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/zookeeper/admin/admin.h"
#include "stores/zookeeper/locks/locks.h"
#include "stores/zookeeper/marks/sweep.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/folders.h"
#include "stores/zookeeper/session/io.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/session.h"

/* Resuming the session would not help: without a client it expires after its timeout, whatever the lease. */
static const char no_tokens[] = "a ZooKeeper lock ends with its client's session, so it cannot be left to a token; "
                                "keep a process that holds the lock (holdfast run), or use another store";

static int zookeeper_open(hf_store *base, const hf_url *url, hf_error *err)
{
    hf__zk *zk = (hf__zk *)base;
    int     status = hf__zk_config_make(&zk->config, url, base->env->watchdog_ms, err);

    if (status != HF_OK)
        return status;
    base->lacks = no_tokens;
    pthread_mutex_init(&zk->mutex, NULL);
    hf__cond_init(&zk->changed);
    zk->deferred_tail = &zk->deferred_completions;
    status = hf__zk_session_open(zk, err);
    if (status == HF_OK)
        return HF_OK;
    hf__heap_finish(&zk->deadlines);
    hf__heap_finish(&zk->leases);
    pthread_cond_destroy(&zk->changed);
    pthread_mutex_destroy(&zk->mutex);
    hf__zk_config_finish(&zk->config);
    return status;
}

/* Closing the session removes all remaining nodes. */
static void zookeeper_close_store(hf_store *base)
{
    hf__zk       *zk = (hf__zk *)base;
    hf__zk_claim *claim, *next;
    hf__zk_op    *op, *following;

    hf__zk_sweep_await(zk);
    hf__zk_session_close(zk);
    hf__zk_lock(zk);
    DL_FOREACH_SAFE (zk->ops, op, following)
        if (op->driven)
            hf__zk_op_fail(op, HF_ECLOSED, "the client was closed");
        else
            hf__zk_op_expire(op);
    hf__zk_io_await_drivers(zk);
    while (zk->ops != NULL)
        hf__zk_op_expire(zk->ops);
    HASH_ITER (hh, zk->claims, claim, next)
        hf__zk_claim_drop(zk, claim);
    hf__zk_folders_finish(zk);
    hf__zk_unlock(zk);
    hf__heap_finish(&zk->deadlines);
    hf__heap_finish(&zk->leases);
    pthread_cond_destroy(&zk->changed);
    pthread_mutex_destroy(&zk->mutex);
    hf__zk_config_finish(&zk->config);
}

static hf__zk_step *start_of(const hf_request *request)
{
    switch (request->verb) {
    case HF_VERB_ATTEMPT:
        return request->claim->kind == HF_KIND_SEMAPHORE ? hf__zk_semaphore_start : hf__zk_mutex_start;
    case HF_VERB_RELEASE:
        if (request->release.complete)
            return hf__zk_complete_start;
        return request->release.try_end != HF_TRY_NONE ? hf__zk_end_try_start : hf__zk_release_start;
    case HF_VERB_RENEW:
        return hf__zk_renew_start;
    case HF_VERB_LIST:
        return hf__zk_list_start;
    case HF_VERB_LIST_MARKS:
        return hf__zk_list_marks_start;
    case HF_VERB_BREAK:
        return hf__zk_break_start;
    default:
        return hf__zk_check_start;
    }
}

/* True for operations that pass their results to a callback of the user. */
static bool reports_results(const hf_request *request)
{
    return request->verb == HF_VERB_LIST || request->verb == HF_VERB_LIST_MARKS || request->verb == HF_VERB_CHECK;
}

static void zookeeper_begin(hf_store *base, hf_request *request)
{
    hf__zk    *zk = (hf__zk *)base;
    hf__zk_op *op;
    bool       begun;

    request->status = HF_OK;
    request->store_data = NULL;
    hf__zk_lock(zk);
    op = hf__zk_op_new(zk, request, start_of(request), reports_results(request));
    begun = op != NULL;
    if (begun)
        hf__zk_op_run(op);
    hf__zk_unlock(zk);
    if (begun)
        return;
    request->status = hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for a request");
    request->done(request);
}

/* Returns true if the operation goes on to another page. */
static bool report(hf__zk_op *op, hf_request *request)
{
    if (request->verb == HF_VERB_LIST)
        return hf__zk_list_report(op, request);
    if (request->verb == HF_VERB_LIST_MARKS)
        return hf__zk_list_marks_report(op, request);
    hf__zk_check_report(op, request);
    return false;
}

/* The deadline may move meanwhile. An operation that has finished its driver may be gone. */
static void drive_until_deadline(hf__zk *zk, hf__zk_op *op, hf__zk_driver *driver)
{
    op->driver = driver;
    do
        hf__zk_io_drive(zk, driver, op->until_us);
    while (!driver->finished && hf__now_us() < op->until_us);
}

static bool drive_until_ready(hf__zk *zk, hf__zk_op *op, hf_request *request)
{
    hf__zk_driver driver = {.finished = op->ready || op->failed};

    drive_until_deadline(zk, op, &driver);
    op->driver = NULL;
    if (!op->ready && !op->failed)
        request->status = hf__zk_fail_unanswered(zk, &request->err);
    return op->ready;
}

/* A driven operation belongs to its driver. While it is ready no other thread touches it. */
static void drive_and_report(hf__zk *zk, hf__zk_op *op, hf_request *request)
{
    while (drive_until_ready(zk, op, request)) {
        bool more;
        hf__zk_unlock(zk);
        more = report(op, request);
        hf__zk_lock(zk);
        if (!more)
            break;
        op->ready = op->paused = false;
        hf__zk_op_set_deadline(op, MAX(op->until_us, request->deadline_us));
        hf__zk_op_run(op);
    }
    hf__zk_op_detach(op);
    hf__zk_unlock(zk);
    request->done(request);
}

static void zookeeper_drive(hf_store *base, hf_request *request)
{
    hf__zk       *zk = (hf__zk *)base;
    hf__zk_driver driver = {0};
    hf__zk_op    *op;

    hf__zk_lock(zk);
    op = request->store_data; /* NULL: already complete */
    if (op != NULL && op->driven) {
        drive_and_report(zk, op, request);
        return;
    }
    if (op != NULL) {
        drive_until_deadline(zk, op, &driver);
        if (!driver.finished)
            hf__zk_op_expire(op);
    }
    hf__zk_unlock(zk);
}

/* The timer thread receives the watch events, so `dozes` does not matter. */
static void zookeeper_watch(hf_store *base, hf_claim *requested, bool dozes)
{
    hf__zk       *zk = (hf__zk *)base;
    hf__zk_claim *claim;

    (void)dozes;
    hf__zk_lock(zk);
    claim = hf__zk_claim_find(zk, &requested->id);
    if (claim == NULL || claim->pending || claim->watch == NULL)
        hf__zk_notify(zk, &requested->id);
    if (claim != NULL) {
        claim->watching = true;
        claim->pending = false;
    }
    hf__zk_unlock(zk);
}

static void zookeeper_unwatch(hf_store *base, hf_claim *requested)
{
    hf__zk       *zk = (hf__zk *)base;
    hf__zk_claim *claim;

    hf__zk_lock(zk);
    claim = hf__zk_claim_find(zk, &requested->id);
    if (claim != NULL)
        claim->watching = false;
    hf__zk_unlock(zk);
}

/* No request can arrive late, because the session orders them. The local clock is enough. */
static int64_t zookeeper_clock_us(hf_store *base)
{
    (void)base;
    return hf__now_us();
}

extern const hf_store_ops hf__zookeeper_ops;

const hf_store_ops hf__zookeeper_ops = {
    .abi = HF_STORE_ABI,
    .scheme = "zookeeper",
    .size = sizeof(hf__zk),
    .caps = HF_CAP_FIFO | HF_CAP_FENCE | HF_CAP_KEEP | HF_CAP_LINGER | HF_CAP_SEMAPHORE | HF_CAP_RW | HF_CAP_FAIR |
            HF_CAP_ONCE,
    .open = zookeeper_open,
    .close = zookeeper_close_store,
    .begin = zookeeper_begin,
    .drive = zookeeper_drive,
    .watch = zookeeper_watch,
    .unwatch = zookeeper_unwatch,
    .clock_us = zookeeper_clock_us,
};
