/* SPDX-License-Identifier: MIT */
/*
 * A non-blocking operation (op) is in one state at a time: ready to be stepped, in flight at the store, asleep until
 * a timer or notification, or done and waiting for hf_dispatch(). The worker's thread steps the ops. To save waking
 * it, the caller begins the first request if the store allows, and the store's thread takes a plain success.
 */
#include "core/drivers/worker.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "base/error.h"
#include "base/heap.h"
#include "base/threads/loop.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/callbacks.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/client/window.h"
#include "core/machines/acquire.h"
#include "core/machines/release.h"

enum op_state { OP_UNLISTED, OP_READY, OP_IN_FLIGHT, OP_ASLEEP };
enum op_kind { OP_ACQUIRE, OP_RELEASE, OP_PAUSE, OP_POSTED };

/* Who gets an op's outcome. */
typedef struct recipient {
    hf_done_fn *done;
    void       *arg;
    bool        is_core; /* the op is a part of a larger one, so the worker's thread calls `done` */
    hf__bundle *bundle;  /* takes the op's first request, or NULL */
} recipient;

typedef struct hf__op {
    struct hf__op *prev, *next;
    hf_lock       *lock;
    hf_client     *client;
    recipient      to;
    hf__timer      timer;
    unsigned char  kind, state; /* under the mutex */
    enum hf__next  step;
    unsigned char  further; /* replies that are due before the last one; under the mutex */
    bool           replied, deferred;
    int            status;
    union {
        hf__acquire acquire;
        struct {
            hf__release release;
            hf_error    err;
            hf_grant    grant; /* that was posted; its level is 0 if there is none */
        };
    };
} hf__op;

void hf__worker_init(hf__worker *worker, hf_client *client)
{
    hf__loop_init(&worker->loop, hf__worker_step, client);
    worker->loop.events = POLLIN;
    worker->has_done = HF__WAKEUP_CLOSED;
    worker->io_fd = -1;
}

void hf__worker_finish(hf__worker *worker)
{
    hf__loop_finish(&worker->loop);
    hf__heap_finish(&worker->timers);
    hf__wakeup_close(&worker->has_done);
    hf__bell_give_back(worker->bell);
}

/* Under the mutex. */
static void make_ready(hf__op *op)
{
    hf__worker *worker = &op->client->worker;

    if (op->state == OP_ASLEEP)
        hf__heap_remove(&worker->timers, &op->timer);
    op->state = OP_READY;
    DL_APPEND(worker->ready, op);
    hf__loop_wake(&worker->loop);
}

static void op_wake(hf__acquire *acquire)
{
    hf__op *op = (hf__op *)((char *)acquire - offsetof(hf__op, acquire));

    if (op->state == OP_ASLEEP)
        make_ready(op);
}

static void release_wake(hf__window_entry *entry)
{
    hf__op *op = (hf__op *)((char *)entry - offsetof(hf__op, release.entry));

    if (op->state == OP_ASLEEP)
        make_ready(op);
}

/* Under the mutex. Returns whether the caller must set `has_done`. */
static bool list_as_done(hf__op *op)
{
    hf__worker *worker = &op->client->worker;

    op->state = OP_UNLISTED;
    op->lock->ops--;
    worker->pending--;
    pthread_cond_broadcast(&op->client->idle); /* hf_free() may wait for it */
    if (op->to.is_core)
        return false;
    if (op->lock->dropped) {
        free(op);
        return false;
    }
    op->lock->done_ops++;
    DL_APPEND(worker->done, op);
    if (worker->told)
        return false;
    worker->told = true;
    return worker->has_done.fd >= 0;
}

/* Under the mutex. */
static void make_done(hf__op *op)
{
    hf__worker *worker = &op->client->worker;

    if (list_as_done(op))
        hf__wakeup_set(&worker->has_done);
}

/* Like make_done(), but unlocks the mutex while it wakes the program, which needs that mutex at once. */
static void make_done_unlocking(hf__op *op)
{
    hf_client *client = op->client;

    if (hf__client_enter(client, NULL) != HF_OK) {
        make_done(op);
        return;
    }
    if (list_as_done(op)) {
        hf__client_unlock(client);
        hf__wakeup_set(&client->worker.has_done);
        hf__client_lock(client);
    }
    hf__client_leave(client);
}

/* Under the mutex. An op that became due meanwhile is made ready instead. */
static void put_to_sleep(hf__op *op)
{
    int64_t now_us = hf__now_us(), wake_us;

    if (op->kind == OP_ACQUIRE) {
        hf__acquire_park(&op->acquire);
        wake_us = hf__acquire_is_due(&op->acquire, now_us) ? 0 : op->acquire.wake_us;
    } else {
        wake_us = hf__release_waits_until(&op->release);
    }
    if (wake_us <= now_us) {
        make_ready(op);
        return;
    }
    op->state = OP_ASLEEP;
    hf__heap_set(&op->client->worker.timers, &op->timer, wake_us);
}

static hf_request *op_request(hf__op *op)
{
    return op->kind == OP_ACQUIRE ? &op->acquire.request : &op->release.request;
}

/* Runs the op's state machine after a reply or a sleep. */
static void advance(hf__op *op)
{
    bool replied = op->replied;

    op->replied = false;
    if (op->kind == OP_ACQUIRE) {
        op->step = replied ? hf__acquire_on_reply(&op->acquire) : hf__acquire_on_wake(&op->acquire);
        op->status = op->acquire.status;
    } else if (!replied && hf__release_end_wait(&op->release)) {
        op->step = HF__NEXT_SEND;
    } else {
        op->step = hf__release_on_reply(&op->release, &op->err) ? HF__NEXT_SEND : HF__NEXT_DONE;
        op->status = op->release.status;
    }
}

/* Whether advance() would neither call the store nor put the op to sleep. A store's done() allows no more. */
static bool is_plain_success(hf__op *op)
{
    const hf_request *request = op_request(op);

    if (request->status != HF_OK || op->lock->extension != NULL || op->deferred)
        return false;
    return op->kind == OP_RELEASE || (request->verdict.answer == HF_GRANTED && !op->acquire.watching);
}

/* Under the mutex, which it unlocks during the step. The caller has entered the client, and this leaves it. Until then
 * hf_close() waits, even if the op has ended. */
static void step_at_once(hf__op *op, void (*step)(hf__op *op))
{
    hf_client *client = op->client;

    hf__client_unlock(client);
    step(op);
    hf__client_lock(client);
    hf__client_leave(client);
}

static void op_on_reply(hf_request *request)
{
    hf__op    *op = request->owner;
    hf_client *client = op->client;

    hf__call_note_done(request);
    hf__client_lock(client);
    if (op->further > 0) {
        op->further--;
        hf__client_unlock(client);
        return;
    }
    op->replied = true;
    if (is_plain_success(op) && hf__client_enter(client, NULL) == HF_OK)
        step_at_once(op, advance);
    if (op->step == HF__NEXT_DONE && !op->lock->dropped && !op->to.is_core)
        make_done_unlocking(op);
    else
        make_ready(op);
    hf__client_unlock(client);
}

static void begin_request(hf__op *op, hf_request *request)
{
    request->owner = op;
    request->done = op_on_reply;
    hf__call_begin(op->client->store, request);
}

/* Once its request is begun, the op may be completed, dispatched and freed. */
static void send(hf__op *op)
{
    hf_store    *store = op->client->store;
    hf__acquire *next = op->kind == OP_RELEASE ? op->release.next : NULL;
    hf__beside  *beside = op->kind == OP_ACQUIRE ? op->acquire.beside : op->release.beside;

    op->further = beside != NULL ? (unsigned char)beside->count : 0;
    for (size_t i = 0; beside != NULL && i < beside->count; i++)
        begin_request(op, &beside->requests[i]);
    begin_request(op, op_request(op));
    if (next != NULL)
        hf__call_begin(store, &next->request);
}

static void op_dispatch(hf__op *op)
{
    const hf_error *err = op->kind == OP_ACQUIRE ? &op->acquire.err : &op->err;
    const hf_grant *grant = op->kind == OP_ACQUIRE ? &op->acquire.grant : op->grant.level > 0 ? &op->grant : NULL;
    bool            ok = op->status == HF_OK;

    HF_ASSERT_UNLOCKED("the core holds no lock when it runs a callback");
    op->to.done(op->lock, op->status, ok ? grant : NULL, ok ? NULL : err, op->to.arg);
    free(op);
}

static void end_part(hf__op *op)
{
    hf_client *client = op->client;

    op_dispatch(op);
    hf__client_lock(client);
    hf__client_leave(client);
    hf__client_unlock(client);
}

static void wind_up(hf_lock *lock);

/* Runs on the worker's thread, while the op is in no list. */
static void op_step(hf__op *op)
{
    hf_client    *client = op->client;
    hf_lock      *lock = op->lock;
    enum hf__next step;
    bool          is_part = op->to.is_core, winds_up;

    if (op->replied || op->step == HF__NEXT_SLEEP)
        advance(op);
    else if (op->deferred)
        hf__acquire_refresh(&op->acquire);
    step = op->step;
    hf__client_lock(client);
    winds_up = step == HF__NEXT_DONE && lock->dropped;
    lock->ops += winds_up;
    if (step == HF__NEXT_DONE)
        make_done(op);
    else if (step == HF__NEXT_SLEEP)
        put_to_sleep(op);
    else
        op->state = OP_IN_FLIGHT;
    hf__client_unlock(client);
    /* A done op may be freed by now. An op to be sent is still valid, because only its reply can move it on. */
    if (step == HF__NEXT_SEND)
        send(op);
    else if (step == HF__NEXT_DONE && is_part)
        end_part(op);
    if (winds_up)
        wind_up(lock);
}

static hf__op *op_of(hf__timer *timer)
{
    return (hf__op *)((char *)timer - offsetof(hf__op, timer));
}

/* Under the mutex. */
static hf__op *take_ready(hf__worker *worker, int64_t now_us)
{
    hf__timer *top = hf__heap_top(&worker->timers);
    hf__op    *op, **list;

    if (top != NULL && top->at_us <= now_us)
        make_ready(op_of(top));
    list = worker->ready != NULL ? &worker->ready : &worker->deferred;
    op = *list;
    if (op != NULL) {
        DL_DELETE(*list, op);
        op->state = OP_UNLISTED;
    }
    return op;
}

/* Under the mutex. */
static void notice_stops(hf_client *client)
{
    hf__worker *worker = &client->worker;

    if (worker->bell == NULL)
        return;
    if (worker->ready == NULL) /* the worker may sleep next */
        worker->loop.fd = hf__bell_arm(worker->bell);
    if (hf__bell_take_ring(worker->bell))
        hf__acquires_notice_stops(client);
}

/*
 * One step of the thread hf-worker, which also frees the handles of hf_free_start(). When one step of a non-blocking
 * hf_all() ends, this thread begins the next, which may be at another client.
 */
int64_t hf__worker_step(void *arg)
{
    hf_client  *client = arg;
    hf__worker *worker = &client->worker;
    hf__timer  *top;
    hf__op     *op;
    int64_t     next_us;

    for (;;) {
        hf__client_lock(client);
        notice_stops(client);
        op = take_ready(worker, hf__now_us());
        top = hf__heap_top(&worker->timers);
        next_us = top != NULL ? top->at_us : HF_NEVER_US;
        hf__client_unlock(client);
        if (op == NULL)
            return next_us;
        op_step(op);
    }
}

/* Under the mutex. */
static int worker_start(hf_client *client, hf_error *err)
{
    int result = client->manual ? 0 : hf__loop_start(&client->worker.loop, "hf-worker");

    if (result != 0)
        return hf__fail_sys(err, HF_EEXHAUSTED, result,
                            "cannot start the thread for stops and non-blocking operations");
    return HF_OK;
}

/* Under the mutex. */
static int take_bell(hf__worker *worker, hf_error *err)
{
    worker->bell = hf__bell_take();
    if (worker->bell == NULL)
        return hf__fail_sys(err, HF_EEXHAUSTED, errno, "cannot create the descriptor by which a stop ends a wait");
    hf__loop_wake(&worker->loop);
    return HF_OK;
}

int hf__worker_listen_for_stops(hf_client *client, hf_error *err)
{
    int status;

    hf__client_lock(client);
    status = client->closed ? hf__fail(err, HF_ECLOSED, "the client was closed") : worker_start(client, err);
    if (status == HF_OK && client->worker.bell == NULL)
        status = take_bell(&client->worker, err);
    hf__client_unlock(client);
    return status;
}

static int op_new(hf__op **op, hf_lock *lock, unsigned char kind, recipient to)
{
    hf_client *client = lock->client;
    int        status;

    *op = calloc(1, sizeof **op);
    if (*op == NULL)
        return HF_EEXHAUSTED;
    (*op)->lock = lock;
    (*op)->client = client;
    (*op)->kind = kind;
    (*op)->to = to;
    hf__client_lock(client);
    status = client->closed ? HF_ECLOSED : worker_start(client, NULL);
    if (status == HF_OK && !hf__heap_reserve(&client->worker.timers, client->worker.pending + 1))
        status = HF_EEXHAUSTED;
    if (status == HF_OK && (kind == OP_POSTED || to.is_core))
        status = hf__client_enter(client, NULL);
    if (status == HF_OK) {
        client->worker.pending++;
        lock->ops++;
    }
    hf__client_unlock(client);
    if (status != HF_OK)
        free(*op);
    return status;
}

/* Under the mutex. */
static void cancel_acquires(hf_lock *lock)
{
    hf__acquire *acquire;

    DL_FOREACH (lock->acquires, acquire) {
        acquire->bounds.stop = NULL; /* its memory may go with the handle */
        hf__acquire_cancel(acquire);
    }
}

/* Under the mutex. */
static void discard_outcomes(hf_lock *lock)
{
    hf__worker *worker = &lock->client->worker;
    hf__op     *op, *next;

    DL_FOREACH_SAFE (worker->done, op, next) {
        if (lock->done_ops == 0)
            break;
        if (op->lock != lock)
            continue;
        lock->done_ops--;
        DL_DELETE(worker->done, op);
        free(op);
    }
}

void hf__worker_cancel(hf_lock *lock)
{
    hf_client *client = lock->client;

    hf__client_lock(client);
    cancel_acquires(lock);
    while (lock->ops > 0) {
        if (!client->manual) {
            pthread_cond_wait(&client->idle, &client->mutex);
            continue;
        }
        hf__client_unlock(client);
        hf__worker_step(client);
        hf__client_lock(client);
    }
    discard_outcomes(lock);
    hf__client_unlock(client);
}

/* Under the mutex. The backlog of a store with HF_CAP_IN_CALL is in the worker, and must not delay releases. */
static void defer(hf__op *op)
{
    op->state = OP_READY;
    op->deferred = true;
    DL_APPEND(op->client->worker.deferred, op);
    hf__loop_wake(&op->client->worker.loop);
}

/* Under the mutex. The worker may have to set an earlier timer. */
static void await_window(hf__op *op)
{
    put_to_sleep(op);
    if (op->state == OP_ASLEEP)
        hf__loop_wake(&op->client->worker.loop);
}

/* Under the mutex. */
static bool may_send_at_once(const hf__op *op)
{
    if (!hf__client_can(op->client, HF_CAP_NONBLOCKING))
        return false;
    return op->kind == OP_RELEASE ? hf__release_waits_until(&op->release) == 0 : op->step == HF__NEXT_SEND;
}

/* Under the mutex, which it unlocks meanwhile. */
static void send_at_once(hf__op *op)
{
    op->state = OP_IN_FLIGHT;
    op->step = HF__NEXT_SEND;
    step_at_once(op, send);
}

/* Under the mutex. A hand-over needs the attempt that follows its release, so it goes alone. */
static bool may_join_bundle(const hf__op *op)
{
    return op->to.bundle != NULL && (op->kind != OP_RELEASE || op->release.next == NULL) && may_send_at_once(op);
}

/* Under the mutex. The bundle's first op keeps the client entered until the bundle is sent, and stands for all of them
 * in the window. */
static bool join_bundle(hf__op *op)
{
    hf__bundle *bundle = op->to.bundle;
    hf_request *request = op_request(op);

    if (bundle->count == 0 && hf__client_enter(op->client, NULL) != HF_OK)
        return false;
    if (bundle->count > 0)
        hf__window_leave(op->client, op->kind == OP_ACQUIRE ? &op->acquire.entry : &op->release.entry, false,
                         hf__now_us());
    op->state = OP_IN_FLIGHT;
    op->step = HF__NEXT_SEND;
    request->owner = op;
    request->done = op_on_reply;
    bundle->client = op->client;
    bundle->requests[bundle->count++] = request;
    return true;
}

void hf__worker_send_bundle(hf__bundle *bundle)
{
    hf_client *client = bundle->client;

    if (bundle->count == 0)
        return;
    HF_ASSERT_UNLOCKED("the core holds no lock when it begins a request");
    client->store->ops->begin_all(client->store, bundle->requests, bundle->count);
    hf__client_lock(client);
    hf__client_leave(client);
    hf__client_unlock(client);
}

static void op_launch(hf__op *op)
{
    hf_client *client = op->client;

    hf__client_lock(client);
    if (op->step == HF__NEXT_DONE)
        (op->to.is_core ? make_ready : make_done)(op);
    else if (may_join_bundle(op) && join_bundle(op))
        op->to.bundle = NULL;
    else if (may_send_at_once(op) && hf__client_enter(client, NULL) == HF_OK)
        send_at_once(op);
    else if (op->kind == OP_RELEASE)
        await_window(op);
    else if (op->acquire.serial)
        defer(op);
    else
        make_ready(op);
    hf__client_unlock(client);
}

static int start_acquire(hf_lock *lock, int64_t wait_ms, bool by_handle, const hf__bounds *bounds, recipient to)
{
    bool    is_stoppable = bounds->stop != NULL || bounds->closing != NULL;
    hf__op *op;
    int     status = is_stoppable ? hf__worker_listen_for_stops(lock->client, NULL) : HF_OK;

    if (status != HF_OK || (status = op_new(&op, lock, OP_ACQUIRE, to)) != HF_OK)
        return status;
    op->acquire.wake = op_wake;
    op->acquire.serial = hf__client_can(lock->client, HF_CAP_IN_CALL);
    op->step = hf__acquire_begin(&op->acquire, lock, wait_ms, by_handle, bounds);
    op->status = op->acquire.status;
    op_launch(op);
    return HF_OK;
}

int hf__worker_acquire(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_done_fn *done, void *arg)
{
    return start_acquire(lock, wait_ms, true, &(hf__bounds){.until_us = HF_NEVER_US, .stop = stop},
                         (recipient){done, arg});
}

static int release_op_new(hf__op **op, hf_lock *lock, recipient to)
{
    int status = op_new(op, lock, OP_RELEASE, to);

    if (status == HF_OK && to.bundle == NULL && !hf__client_can(lock->client, HF_CAP_IN_CALL))
        (*op)->release.entry.wake = release_wake;
    return status;
}

static void launch_release(hf__op *op)
{
    op->step = op->release.stage != HF__STAGE_NONE ? HF__NEXT_SLEEP : HF__NEXT_DONE;
    op_launch(op);
}

static int start_release(hf_lock *lock, struct hf__result *result, int64_t bound_us, recipient to)
{
    hf__op *op;
    int     status = release_op_new(&op, lock, to);

    if (status != HF_OK) {
        free(result);
        return status;
    }
    op->status = hf__release_begin(&op->release, lock, result, &op->err);
    op->release.request.deadline_us = MIN(op->release.request.deadline_us, bound_us);
    launch_release(op);
    return HF_OK;
}

int hf__worker_release(hf_lock *lock, struct hf__result *result, hf_done_fn *done, void *arg)
{
    return start_release(lock, result, HF_NEVER_US, (recipient){done, arg});
}

int hf__worker_downgrade(hf_lock *lock, hf_done_fn *done, void *arg)
{
    hf__op *op;
    int     status = release_op_new(&op, lock, (recipient){done, arg});

    if (status != HF_OK)
        return status;
    op->status = hf__release_begin_downgrade(&op->release, lock, &op->err);
    launch_release(op);
    return HF_OK;
}

int hf__worker_reserve(hf__op **op, hf_lock *lock, hf_done_fn *done, void *arg)
{
    return op_new(op, lock, OP_POSTED, (recipient){done, arg});
}

void hf__worker_post(hf__op *op, int status, const hf_error *err)
{
    hf_client *client = op->client;

    op->status = status;
    op->err = *err;
    hf__client_lock(client);
    make_done(op);
    hf__client_leave(client);
    hf__client_unlock(client);
}

void hf__worker_post_grant(hf__op *op, const hf_grant *grant)
{
    op->grant = *grant;
    hf__worker_post(op, HF_OK, &(hf_error){0});
}

int hf__worker_part_acquire(hf_lock *lock, int64_t wait_ms, bool by_handle, const hf__bounds *bounds,
                            hf__bundle *bundle, hf_done_fn *next, void *arg)
{
    return start_acquire(lock, wait_ms, by_handle, bounds, (recipient){next, arg, .is_core = true, .bundle = bundle});
}

int hf__worker_part_release(hf_lock *lock, int64_t bound_us, hf__bundle *bundle, hf_done_fn *next, void *arg)
{
    return start_release(lock, NULL, bound_us, (recipient){next, arg, .is_core = true, .bundle = bundle});
}

int hf__worker_part_pause(hf_lock *lock, int64_t until_us, hf_done_fn *next, void *arg)
{
    hf_client *client = lock->client;
    hf__op    *op;
    int        status = op_new(&op, lock, OP_PAUSE, (recipient){next, arg, .is_core = true});

    if (status != HF_OK)
        return status;
    hf__client_lock(client);
    op->step = HF__NEXT_DONE;
    op->state = OP_ASLEEP;
    hf__heap_set(&client->worker.timers, &op->timer, until_us);
    hf__loop_wake(&client->worker.loop);
    hf__client_unlock(client);
    return HF_OK;
}

static bool has_levels(hf_lock *lock)
{
    bool any;

    hf__client_lock(lock->client);
    any = lock->level_count > 0;
    hf__client_unlock(lock->client);
    return any;
}

/* Starts the releases of a dropped handle, and frees it if no op is left. The caller has added one to lock->ops, which
 * keeps other threads from freeing it meanwhile. */
static void wind_up(hf_lock *lock)
{
    hf_client *client = lock->client;
    hf__op    *op;
    bool       last;

    while (has_levels(lock) && release_op_new(&op, lock, (recipient){NULL}) == HF_OK) {
        hf__release_begin_drop(&op->release, lock);
        launch_release(op);
    }
    hf__client_lock(client);
    last = --lock->ops == 0;
    hf__client_unlock(client);
    if (!last)
        return;
    hf__release_and_free(lock);
    hf__client_lock(client);
    hf__client_leave(client);
    hf__client_unlock(client);
}

/* A dropped handle counts as a call in progress, so hf_close() waits for it. */
bool hf__worker_drop(hf_lock *lock)
{
    hf_client *client = lock->client;
    bool       open;

    hf__client_lock(client);
    open = hf__client_enter(client, NULL) == HF_OK;
    if (open) {
        lock->dropped = true;
        lock->ops++;
        cancel_acquires(lock);
        discard_outcomes(lock);
        hf__callbacks_cancel(client, NULL, lock);
        hf__wakeup_close(&lock->has_lost);
    }
    hf__client_unlock(client);
    if (open)
        wind_up(lock);
    return open;
}

int hf__worker_fd(hf_client *client)
{
    hf__worker *worker = &client->worker;
    int         fd;

    hf__client_lock(client);
    if (worker->has_done.fd < 0 && hf__wakeup_open(&worker->has_done) && worker->told)
        hf__wakeup_set(&worker->has_done);
    fd = worker->has_done.fd >= 0 ? worker->has_done.fd : HF_EEXHAUSTED;
    hf__client_unlock(client);
    return fd;
}

int hf__worker_io_fd(hf_client *client)
{
    hf__worker *worker = &client->worker;
    int         fd = hf__worker_fd(client);

    if (fd < 0)
        return fd;
    hf__client_lock(client);
    if (worker->io_fd < 0 && !client->closed && hf__client_can(client, HF_CAP_SHARED_INPUT))
        worker->io_fd = client->store->ops->share_input(client->store, fd);
    if (worker->io_fd < 0)
        worker->io_fd = fd;
    fd = worker->io_fd;
    hf__client_unlock(client);
    return fd;
}

/* Under the mutex, which it unlocks meanwhile. */
static void read_input(hf_client *client)
{
    hf__worker *worker = &client->worker;

    if (worker->io_fd < 0 || worker->io_fd == worker->has_done.fd || hf__client_enter(client, NULL) != HF_OK)
        return;
    worker->told = true; /* the dispatch follows, so no op needs to set `has_done` */
    hf__client_unlock(client);
    client->store->ops->read_input(client->store);
    hf__client_lock(client);
    hf__client_leave(client);
}

/* Takes one op at a time, because a callback may free the handle of another op. */
static hf__op *take_done(hf_client *client)
{
    hf__op *op;

    hf__client_lock(client);
    op = client->worker.done;
    if (op != NULL) {
        DL_DELETE(client->worker.done, op);
        op->lock->done_ops--;
    }
    hf__client_unlock(client);
    return op;
}

/* Under the mutex. Resets the fd and counts the done ops. Ops that finish later wait for the next dispatch. */
static int begin_dispatch(hf__worker *worker)
{
    hf__op *op;
    int     count;

    hf__wakeup_clear(&worker->has_done);
    worker->told = false;
    DL_COUNT(worker->done, op, count);
    return count;
}

int hf__worker_dispatch(hf_client *client)
{
    hf__op *op;
    int     count;
    int     called = 0;

    hf__client_lock(client);
    hf__client_ref(client); /* a callback may close it */
    read_input(client);
    count = begin_dispatch(&client->worker);
    hf__client_unlock(client);
    while (called < count && (op = take_done(client)) != NULL) {
        op_dispatch(op);
        called++;
    }
    hf__client_unref(client);
    return called;
}
