/* SPDX-License-Identifier: MIT */
/* Acquiring, releasing and renewing the members of an hf_all. */
#include "core/drivers/all.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/drivers/acquire_blocking.h"
#include "core/drivers/worker.h"
#include "core/grants/accessors.h"
#include "core/grants/held_grant.h"
#include "core/grants/unconfirmed.h"
#include "core/machines/acquire.h"
#include "core/machines/release.h"
#include "core/machines/rounds.h"
#include "core/machines/wait_status.h"

typedef struct hf__all {
    pthread_mutex_t mutex;             /* guards the next three fields; not held in calls on members */
    unsigned        waiting;           /* acquires in progress */
    unsigned        levels;            /* held */
    bool            cancel_next;       /* hf_cancel found none in progress */
    atomic_uint     cancels;           /* incremented to cancel; read under each member's client mutex */
    int64_t         server_timeout_ms; /* the longest among the members */
    size_t          count;
    hf_lock        *members[];
} hf__all;

/* Callers with the same names then begin with the same one, and queue instead of colliding. The sort is stable, because
 * a writer must stay ahead of a reader of its name. */
static void copy_sorted(hf_lock *sorted[], hf_lock *const members[], size_t count)
{
    for (size_t i = 0; i < count; i++) {
        size_t at = i;
        for (; at > 0 && strcmp(sorted[at - 1]->name, members[i]->name) > 0; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = members[i];
    }
}

hf__all *hf__all_new(hf_lock *const members[], size_t count)
{
    hf__all *all = calloc(1, sizeof *all + count * sizeof all->members[0]);

    if (all == NULL)
        return NULL;
    pthread_mutex_init(&all->mutex, NULL);
    copy_sorted(all->members, members, count);
    all->count = count;
    for (size_t i = 0; i < count; i++)
        if (members[i]->client->server_timeout_ms > all->server_timeout_ms)
            all->server_timeout_ms = members[i]->client->server_timeout_ms;
    return all;
}

int hf__all_check_fork(const hf_lock *lock, hf_error *err)
{
    int status = HF_OK;

    for (size_t i = 0; i < lock->all->count && status == HF_OK; i++)
        status = hf__client_check_fork(lock->all->members[i]->client, err);
    return status;
}

/* ------------------------------------------------------------------ acquiring --------------------------------- */

/* An earlier hf_cancel() ends the rounds at once. */
static void begin_rounds(hf__all *all, hf__rounds *rounds, int64_t wait_ms, const hf_stop *stop)
{
    bool cancelled;

    *rounds = (hf__rounds){.members = all->members, .count = all->count, .begun_us = hf__now_us()};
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
    if (cancelled) {
        rounds->status = hf__fail(&rounds->err, HF_CANCELLED, "the wait was cancelled");
        rounds->step = HF__ROUNDS_DONE;
    }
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

static int run_step(const hf__rounds *rounds, hf_error *err)
{
    if (rounds->step == HF__ROUNDS_ACQUIRE)
        return hf__acquire_blocking(rounds->member, rounds->wait_ms, &rounds->bounds, NULL, err);
    if (rounds->step == HF__ROUNDS_RELEASE)
        return hf__release_until(rounds->member, rounds->bounds.until_us, err);
    int64_t left_us = rounds->wake_us - hf__now_us();
    if (left_us > 0)
        nanosleep(&(struct timespec){.tv_nsec = left_us * 1000}, NULL);
    return HF_OK;
}

int hf__all_acquire(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_grant *grant, hf_error *err)
{
    hf__rounds rounds;
    hf_error   step_err;

    begin_rounds(lock->all, &rounds, wait_ms, stop);
    while (rounds.step != HF__ROUNDS_DONE)
        hf__rounds_advance(&rounds, run_step(&rounds, &step_err), &step_err);
    end_rounds(lock, &rounds, grant);
    if (rounds.status != HF_OK && err != NULL)
        *err = rounds.err;
    return rounds.status;
}

/* ------------------------------------------------------------------ acquiring without blocking ---------------- */

/* It has one step in progress at a time, and belongs to the thread on which that step ends. */
typedef struct started_acquire {
    hf_lock       *lock;
    struct hf__op *outcome;
    hf__rounds     rounds;
} started_acquire;

static hf_done_fn on_step;

static int start_step(started_acquire *acquire)
{
    const hf__rounds *rounds = &acquire->rounds;
    hf__bounds        bounds = rounds->bounds;

    if (rounds->step == HF__ROUNDS_RELEASE)
        return hf__worker_part_release(rounds->member, on_step, acquire);
    if (rounds->step == HF__ROUNDS_PAUSE)
        return hf__worker_part_pause(acquire->lock, rounds->wake_us, on_step, acquire);
    if (rounds->member->client != acquire->lock->client)
        bounds.closing = &acquire->lock->client->worker.closing;
    return hf__worker_part_acquire(rounds->member, rounds->wait_ms, &bounds, on_step, acquire);
}

/* A member must not stay held, so a release that cannot be started blocks instead. */
static void fail_step(hf__rounds *rounds, int status)
{
    hf_error err;

    if (rounds->step == HF__ROUNDS_RELEASE)
        status = run_step(rounds, &err);
    else
        hf__fail(&err, status,
                 status == HF_ECLOSED ? "the client was closed" : "out of memory, threads or descriptors");
    hf__rounds_advance(rounds, status, &err);
}

static void report_acquire(started_acquire *acquire)
{
    hf__rounds *rounds = &acquire->rounds;
    hf_grant    grant;

    if (rounds->status == HF_CANCELLED && hf_stop_requested(&acquire->lock->client->worker.closing))
        rounds->status = hf__fail(&rounds->err, HF_ECLOSED, "the client was closed");
    end_rounds(acquire->lock, rounds, &grant);
    if (rounds->status == HF_OK)
        hf__worker_post_grant(acquire->outcome, &grant);
    else
        hf__worker_post(acquire->outcome, rounds->status, &rounds->err);
    free(acquire);
}

static void continue_acquire(started_acquire *acquire)
{
    while (acquire->rounds.step != HF__ROUNDS_DONE) {
        int status = start_step(acquire);
        if (status == HF_OK)
            return;
        fail_step(&acquire->rounds, status);
    }
    report_acquire(acquire);
}

static void on_step(hf_lock *member, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    started_acquire *acquire = arg;

    (void)member, (void)grant;
    hf__rounds_advance(&acquire->rounds, status, err);
    continue_acquire(acquire);
}

static bool lists_a_member_twice(const hf__all *all)
{
    for (size_t i = 0; i < all->count; i++)
        for (size_t j = 0; j < i; j++)
            if (all->members[i] == all->members[j])
                return true;
    return false;
}

int hf__all_acquire_start(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_done_fn *done, void *arg)
{
    if (lists_a_member_twice(lock->all))
        return HF_EINVALID;
    started_acquire *acquire = malloc(sizeof *acquire);
    int              status = acquire != NULL ? hf__worker_reserve(&acquire->outcome, lock, done, arg) : HF_EEXHAUSTED;
    if (status != HF_OK) {
        free(acquire);
        return status;
    }
    acquire->lock = lock;
    begin_rounds(lock->all, &acquire->rounds, wait_ms, stop);
    continue_acquire(acquire);
    return HF_OK;
}

/* ------------------------------------------------------------------ releasing --------------------------------- */

static int64_t one_timeout_from_now(const hf__all *all)
{
    return hf__after_ms(hf__now_us(), all->server_timeout_ms);
}

/* The outcome of a release is HF_LOST if any member was lost, and otherwise the first failure. */
static void keep_worst(hf_error *worst, int status, const hf_error *err)
{
    if (status == HF_OK || worst->status == HF_LOST || (worst->status != HF_OK && status != HF_LOST))
        return;
    *worst = *err;
    worst->status = status;
}

static void count_release(hf__all *all, int status)
{
    pthread_mutex_lock(&all->mutex);
    if (status != HF_NOT_OWNER && all->levels > 0)
        all->levels--;
    pthread_mutex_unlock(&all->mutex);
}

/* Releases the members in reverse order, like nested locks. */
int hf__all_release(hf_lock *lock, hf_error *err)
{
    hf__all *all = lock->all;
    int64_t  bound_us = one_timeout_from_now(all);
    hf_error worst = {0}, member_err;

    for (size_t i = all->count; i-- > 0;)
        keep_worst(&worst, hf__release_until(all->members[i], bound_us, &member_err), &member_err);
    count_release(all, worst.status);
    if (worst.status != HF_OK && err != NULL)
        *err = worst;
    return worst.status;
}

/* The releases of all members run side by side, and the last one to end reports. */
typedef struct started_release {
    hf__all       *all;
    struct hf__op *outcome;
    size_t         pending; /* this and `worst` are under all->mutex */
    hf_error       worst;
} started_release;

static void on_release(hf_lock *member, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    started_release *release = arg;
    bool             is_last;

    (void)member, (void)grant;
    pthread_mutex_lock(&release->all->mutex);
    keep_worst(&release->worst, status, err);
    is_last = --release->pending == 0;
    pthread_mutex_unlock(&release->all->mutex);
    if (!is_last)
        return;
    count_release(release->all, release->worst.status);
    hf__worker_post(release->outcome, release->worst.status, &release->worst);
    free(release);
}

/* The calling thread may own the grants, so it begins each release itself. One that cannot be started blocks. */
int hf__all_release_start(hf_lock *lock, hf_done_fn *done, void *arg)
{
    hf__all         *all = lock->all;
    started_release *release = calloc(1, sizeof *release);
    int              status = release != NULL ? hf__worker_reserve(&release->outcome, lock, done, arg) : HF_EEXHAUSTED;
    int64_t          bound_us = one_timeout_from_now(all);
    hf_error         err;

    if (status != HF_OK) {
        free(release);
        return status;
    }
    release->all = all;
    release->pending = all->count;
    for (size_t i = all->count; i-- > 0;)
        if (hf__worker_part_release(all->members[i], on_release, release) != HF_OK)
            on_release(all->members[i], hf__release_until(all->members[i], bound_us, &err), NULL, &err, release);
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
    int64_t bound_us = one_timeout_from_now(lock->all);
    int     status = HF_OK;

    for (size_t i = 0; i < lock->all->count && status == HF_OK; i++)
        status = hf__renew_until(lock->all->members[i], lease_ms, bound_us, err);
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
    hf__all_cancel(lock);
    hf__worker_cancel(lock);
    for (unsigned levels = lock->all->levels; levels > 0; levels--)
        hf__all_release(lock, NULL);
    pthread_mutex_destroy(&lock->all->mutex);
    free(lock->all);
    free(lock);
}
