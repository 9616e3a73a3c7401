/* SPDX-License-Identifier: MIT */
/* Acquiring, releasing and renewing the members of an hf_all. */
#include "core/drivers/all.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/drivers/fan_out.h"
#include "core/drivers/worker.h"
#include "core/grants/held_grant.h"
#include "core/grants/own_renewal.h"
#include "core/grants/unconfirmed.h"
#include "core/machines/rounds.h"
#include "core/machines/wait_status.h"

typedef struct hf__all {
    pthread_mutex_t mutex;             /* guards the next three fields; not held in calls on members */
    unsigned        waiting;           /* acquires in progress */
    unsigned        levels;            /* held */
    bool            cancel_next;       /* hf_cancel found none in progress */
    atomic_uint     cancels;           /* incremented to cancel; read under each member's client mutex */
    int64_t         server_timeout_ms; /* the longest among the members */
    bool            has_repeats;       /* a member is listed twice */
    size_t          count;
    hf_lock        *members[];
} hf__all;

/* Compares two places in the caller's array. Members of one name keep their order, because a writer must stay ahead of
 * a reader. */
static int compare_places(const void *a, const void *b)
{
    hf_lock *const *one = *(hf_lock *const *const *)a, *const *other = *(hf_lock *const *const *)b;
    int             order = strcmp((*one)->name, (*other)->name);

    return order != 0 ? order : (one > other) - (one < other);
}

/* Callers with the same names then begin with the same one, and queue instead of colliding. */
static bool copy_sorted(hf_lock *sorted[], hf_lock *const members[], size_t count)
{
    hf_lock *const **places = calloc(count, sizeof *places);

    if (places == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        places[i] = &members[i];
    qsort(places, count, sizeof *places, compare_places);
    for (size_t i = 0; i < count; i++)
        sorted[i] = *places[i];
    free(places);
    return true;
}

static bool is_repeated(const hf__all *all, size_t index)
{
    const hf_lock *member = all->members[index];

    for (size_t i = index; i-- > 0 && strcmp(all->members[i]->name, member->name) == 0;)
        if (all->members[i] == member)
            return true;
    return false;
}

/* A handle-owned lock that is listed twice would wait for itself. */
static int review_members(hf__all *all, hf_error *err)
{
    for (size_t i = 0; i < all->count; i++) {
        all->server_timeout_ms = MAX(all->server_timeout_ms, all->members[i]->client->server_timeout_ms);
        if (!is_repeated(all, i))
            continue;
        if (all->members[i]->by_handle)
            return hf__fail(err, HF_EINVALID, "a handle-owned lock is listed twice among the members of hf_all");
        all->has_repeats = true;
    }
    return HF_OK;
}

int hf__all_new(hf_lock **lock, hf_lock *const members[], size_t count, hf_error *err)
{
    hf_lock *made = calloc(1, sizeof *made + 1);
    hf__all *all = calloc(1, sizeof *all + count * sizeof all->members[0]);
    int      status;

    if (made == NULL || all == NULL || !copy_sorted(all->members, members, count)) {
        status = hf__fail(err, HF_EEXHAUSTED, "out of memory for a handle");
    } else {
        all->count = count;
        status = review_members(all, err);
    }
    if (status != HF_OK) {
        free(all);
        free(made);
        return status;
    }
    pthread_mutex_init(&all->mutex, NULL);
    made->all = all;
    made->client = members[0]->client;
    made->has_lost = HF__WAKEUP_CLOSED;
    *lock = made;
    return HF_OK;
}

int hf__all_check_fork(const hf_lock *lock, hf_error *err)
{
    int status = HF_OK;

    for (size_t i = 0; i < lock->all->count && status == HF_OK; i++)
        status = hf__client_check_fork(lock->all->members[i]->client, err);
    return status;
}

/* ------------------------------------------------------------------ acquiring --------------------------------- */

/* One that does not block has one step in progress at a time, and belongs to the thread on which that step ends. */
typedef struct acquire_call {
    hf_lock       *lock;
    struct hf__op *outcome; /* NULL: the call blocks */
    hf__rounds     rounds;
    hf__fan_out    fan;
    hf_lock       *held[];
} acquire_call;

static void note_member(void *call, hf_lock *member, int status, const hf_error *err)
{
    hf__rounds_note(&((acquire_call *)call)->rounds, member, status, err);
}

static acquire_call *new_acquire(hf_lock *lock)
{
    acquire_call *call = calloc(1, sizeof *call + lock->all->count * sizeof call->held[0]);

    if (call == NULL)
        return NULL;
    call->lock = lock;
    call->fan = (hf__fan_out){.each = note_member, .arg = call, .reporter = lock->client};
    return call;
}

/* An earlier hf_cancel() ends the rounds at once. */
static void begin_rounds(acquire_call *call, int64_t wait_ms, const hf_stop *stop)
{
    hf__all    *all = call->lock->all;
    hf__rounds *rounds = &call->rounds;
    bool        cancelled;

    *rounds = (hf__rounds){.members = all->members, .held = call->held, .count = all->count, .begun_us = hf__now_us()};
    rounds->until_us = hf__after_ms(rounds->begun_us, wait_ms);
    rounds->bounds = (hf__bounds){
        .until_us = hf__after_ms(rounds->until_us, all->server_timeout_ms), .cancels = &all->cancels, .stop = stop};
    pthread_mutex_lock(&all->mutex);
    cancelled = all->cancel_next;
    all->cancel_next = false;
    all->waiting++;
    rounds->bounds.cancels_seen = atomic_load(&all->cancels);
    pthread_mutex_unlock(&all->mutex);
    hf__rounds_begin(rounds);
    if (cancelled)
        hf__rounds_fail(rounds, HF_CANCELLED, "the wait was cancelled");
}

/* Fills the grant, which may be NULL, if the rounds have succeeded. */
static void end_rounds(hf_lock *lock, const hf__rounds *rounds, hf_grant *grant)
{
    hf__all *all = lock->all;

    pthread_mutex_lock(&all->mutex);
    all->waiting--;
    if (rounds->status == HF_OK)
        all->levels++;
    pthread_mutex_unlock(&all->mutex);
    if (rounds->status != HF_OK || grant == NULL)
        return;
    *grant = (hf_grant){.waited_us = hf__now_us() - rounds->begun_us, .level = 1};
    grant->left_ms = grant->lease_ms = hf__all_left(lock, hf__held_grant_left_ms);
}

static void after_step(void *call);

static void after_pause(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *call)
{
    (void)lock, (void)status, (void)grant, (void)err;
    after_step(call);
}

/* Both return false if a worker goes on with the call. */
static bool run_pause(acquire_call *call)
{
    if (call->outcome == NULL) {
        int64_t left_us = MAX(call->rounds.wake_us - hf__now_us(), 0);
        nanosleep(&(struct timespec){.tv_nsec = left_us * 1000}, NULL);
        return true;
    }
    int status = hf__worker_part_pause(call->lock, call->rounds.wake_us, after_pause, call);
    if (status != HF_OK)
        hf__rounds_fail(&call->rounds, status, hf__worker_start_failure(status));
    return status != HF_OK;
}

static bool run_step(acquire_call *call)
{
    const hf__rounds *r = &call->rounds;

    if (r->step == HF__ROUNDS_ACQUIRE)
        return hf__fan_out_acquire(&call->fan, r->batch, r->batch_size, r->wait_ms, r->bounds);
    if (r->step == HF__ROUNDS_RELEASE)
        return hf__fan_out_release(&call->fan, r->batch, r->batch_size, r->bounds.until_us);
    return run_pause(call);
}

static bool run_rounds(acquire_call *call)
{
    for (; call->rounds.step != HF__ROUNDS_DONE; hf__rounds_advance(&call->rounds))
        if (!run_step(call))
            return false;
    return true;
}

int hf__all_acquire(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_grant *grant, hf_error *err)
{
    acquire_call *call = new_acquire(lock);

    if (call == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a claim");
    begin_rounds(call, wait_ms, stop);
    run_rounds(call);
    end_rounds(lock, &call->rounds, grant);
    int status = call->rounds.status;
    if (status != HF_OK && err != NULL)
        *err = call->rounds.err;
    free(call);
    return status;
}

static void report_acquire(acquire_call *call)
{
    hf__rounds *rounds = &call->rounds;
    hf_grant    grant;

    if (rounds->status == HF_CANCELLED && hf_stop_requested(&call->lock->client->worker.closing))
        hf__rounds_fail(rounds, HF_ECLOSED, "the client was closed");
    end_rounds(call->lock, rounds, &grant);
    if (rounds->status == HF_OK)
        hf__worker_post_grant(call->outcome, &grant);
    else
        hf__worker_post(call->outcome, rounds->status, &rounds->err);
    free(call);
}

static void after_step(void *call)
{
    hf__rounds_advance(&((acquire_call *)call)->rounds);
    if (run_rounds(call))
        report_acquire(call);
}

int hf__all_acquire_start(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_done_fn *done, void *arg)
{
    if (lock->all->has_repeats)
        return HF_EINVALID;
    acquire_call *call = new_acquire(lock);
    int           status = call != NULL ? hf__worker_reserve(&call->outcome, lock, done, arg) : HF_EEXHAUSTED;
    if (status != HF_OK) {
        free(call);
        return status;
    }
    call->fan.then = after_step;
    begin_rounds(call, wait_ms, stop);
    if (run_rounds(call))
        report_acquire(call);
    return HF_OK;
}

/* ------------------------------------------------------------------ releasing --------------------------------- */

static int64_t one_timeout_from_now(const hf__all *all)
{
    return hf__after_ms(hf__now_us(), all->server_timeout_ms);
}

typedef struct release_call {
    hf__all       *all;
    struct hf__op *outcome;
    hf__fan_out    fan;
    hf_error       worst;
} release_call;

/* The outcome of a release is HF_LOST if any member was lost, and otherwise the first failure. */
static void keep_worst(void *call, hf_lock *member, int status, const hf_error *err)
{
    hf_error *worst = &((release_call *)call)->worst;
    char      name[HF_SHOWN_NAME];

    if (status == HF_OK || worst->status == HF_LOST || (worst->status != HF_OK && status != HF_LOST))
        return;
    *worst = *err;
    worst->status = status;
    if (status == HF_LOST)
        hf__fail(worst, HF_LOST,
                 "the lock \"%s\" was lost before its release; another holder may have run at the same time",
                 hf__name_show(member->name, member->name_len, name, sizeof name));
}

static bool release_members(release_call *call)
{
    call->fan.each = keep_worst;
    call->fan.arg = call;
    return hf__fan_out_release(&call->fan, call->all->members, call->all->count, one_timeout_from_now(call->all));
}

static void count_release(const release_call *call)
{
    hf__all *all = call->all;

    pthread_mutex_lock(&all->mutex);
    if (call->worst.status != HF_NOT_OWNER && all->levels > 0)
        all->levels--;
    pthread_mutex_unlock(&all->mutex);
}

int hf__all_release(hf_lock *lock, hf_error *err)
{
    release_call call = {.all = lock->all};

    release_members(&call);
    count_release(&call);
    if (call.worst.status != HF_OK && err != NULL)
        *err = call.worst;
    return call.worst.status;
}

static void report_release(void *arg)
{
    release_call *call = arg;

    count_release(call);
    hf__worker_post(call->outcome, call->worst.status, &call->worst);
    free(call);
}

int hf__all_release_start(hf_lock *lock, hf_done_fn *done, void *arg)
{
    release_call *call = calloc(1, sizeof *call);
    int           status = call != NULL ? hf__worker_reserve(&call->outcome, lock, done, arg) : HF_EEXHAUSTED;

    if (status != HF_OK) {
        free(call);
        return status;
    }
    call->all = lock->all;
    call->fan.then = report_release;
    if (release_members(call))
        report_release(call);
    return HF_OK;
}

/* ------------------------------------------------------------------ the other calls --------------------------- */

/* Members whose release has not failed answer HF_EINVALID. */
int hf__all_await_release(hf_lock *lock, int64_t until_us, hf_error *err)
{
    hf_error outcome;
    int      worst = hf__fail(&outcome, HF_EINVALID, "no release of this handle's members has failed");

    for (size_t i = 0; i < lock->all->count; i++) {
        hf_error member_err;
        int      status = hf__unconfirmed_await(lock->all->members[i], until_us, &member_err);
        if (status == HF_EINVALID || (worst != HF_EINVALID && worst != HF_OK))
            continue;
        worst = status;
        if (status != HF_OK)
            outcome = member_err;
    }
    if (worst != HF_OK && err != NULL)
        *err = outcome;
    return worst;
}

int hf__all_wait_status(hf_lock *lock, hf_error *err)
{
    int status = HF_OK;

    for (size_t i = 0; i < lock->all->count && status == HF_OK; i++)
        status = hf__acquire_wait_status(lock->all->members[i], err);
    return status;
}

int64_t hf__all_left(hf_lock *lock, hf__left_fn *left)
{
    int64_t min_ms = INT64_MAX;

    for (size_t i = 0; i < lock->all->count; i++) {
        int64_t left_ms = hf__caller_left_ms(lock->all->members[i], left);
        if (left_ms < min_ms)
            min_ms = left_ms;
    }
    return min_ms;
}

int hf__all_renew(hf_lock *lock, int64_t lease_ms, hf_error *err)
{
    hf__all *all = lock->all;
    int64_t  bound_us = one_timeout_from_now(all);
    int      status = HF_OK;

    for (size_t from = 0, size = 0; from < all->count && status == HF_OK; from += size) {
        size = hf__members_together(&all->members[from], all->count - from);
        status = hf__renew_until(&all->members[from], size, lease_ms, bound_us, err);
    }
    return status;
}

/* No cancel is missed: a waiter reads the counter before each sleep, under the mutex that is locked here. */
int hf__all_cancel(hf_lock *lock)
{
    hf__all *all = lock->all;
    bool     any;

    pthread_mutex_lock(&all->mutex);
    any = all->waiting > 0;
    if (any)
        atomic_fetch_add(&all->cancels, 1);
    else
        all->cancel_next = true;
    pthread_mutex_unlock(&all->mutex);
    for (size_t i = 0; any && i < all->count; i++) {
        hf_lock *member = all->members[i];
        hf__client_lock(member->client);
        hf__lock_wake_acquires(member);
        hf__client_unlock(member->client);
    }
    return HF_OK;
}

void hf__all_free(hf_lock *lock)
{
    (void)hf__all_cancel(lock);
    hf__worker_cancel(lock);
    for (unsigned levels = lock->all->levels; levels > 0; levels--)
        (void)hf__all_release(lock, NULL); /* the renewer repeats a release that fails */
    pthread_mutex_destroy(&lock->all->mutex);
    free(lock->all);
    free(lock);
}
