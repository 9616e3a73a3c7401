/* SPDX-License-Identifier: MIT */
/* One grant of a worker thread; see the header. */
#include "grant.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "guarded.h"
#include "lib/apitest.h"
#include "library.h"

#define CALLBACK_PATIENCE_MS 5000
#define STALL_HOLD_MS 1500 /* holds as long as a long lease would leave a run with --stall few grants */

static bool is_fenceless(const run *r)
{
    return atomic_load(&r->shared->fenceless);
}

static int flags_of_run(const run *r)
{
    int flags = is_fenceless(r) ? RECORD_FENCELESS : 0;

    if (r->stall_ms > 0)
        return flags | RECORD_WHOLE_LEASE | RECORD_ONLY_STALLS;
    return flags | (r->fixture->keeps_leases ? RECORD_WHOLE_LEASE : 0);
}

/* ------------------------------------------------------------------ the lost callback ------------------------- */

void handle_on_lost(hf_lock *lock, void *arg)
{
    (void)lock;
    atomic_store(&((handle *)arg)->notified_us, now_us());
}

/* Counts sleeps instead of reading a clock, so a stop uses up no patience. hf_left() rounds down, so a renewal in the
 * last millisecond may still save the grant. */
void handle_await_callback(const run *r, handle *h)
{
    for (int i = 0; i < CALLBACK_PATIENCE_MS; i++) {
        if (atomic_load(&h->notified_us) != 0 || library.hf_left(h->lock) > 0)
            return;
        sleep_ms(1);
    }
    atomic_fetch_add(&r->shared->unreported, 1);
    fprintf(stderr, "violation: a loss without a callback in pid %d\n", (int)getpid());
}

/* ------------------------------------------------------------------ logging a grant --------------------------- */

void unexpected_result(worker *w, const char *what, int status)
{
    atomic_fetch_add(&w->run->shared->unexpected, 1);
    fprintf(stderr, "unexpected result: %s: %s\n", what, hf_status_name(status));
}

/* With $TORTURE_NO_REFUSALS set, HF_EREFUSED fails the run. */
static void refused(worker *w, const hf_error *err)
{
    fprintf(stderr, "refused: %s\n", err->text);
    if (getenv("TORTURE_NO_REFUSALS") != NULL)
        unexpected_result(w, "a refusal", HF_EREFUSED);
}

/* A control run takes no lock: every worker enters at once, for one lease. */
static int64_t left_of(worker *w, const held_grant *h)
{
    if (!w->run->control)
        return library.hf_left(h->handle->lock);
    int64_t left_us = h->deadline_us - now_us();
    return left_us > 0 ? left_us / 1000 : 0;
}

int64_t grant_poll(worker *w, held_grant *h)
{
    int64_t before_us = now_us(); /* read first, so that the computed deadline is never too late */
    int64_t left_ms = left_of(w, h);

    if (left_ms == 0) {
        record lost = {.type = RECORD_LOST, .pid = getpid(), .grant = h->enter.grant, .at_us = now_us()};
        if (!h->lost)
            record_write(w->log, &lost);
        h->lost = true;
    } else if (before_us + left_ms * 1000 > h->deadline_us + 2000) {
        h->deadline_us = before_us + left_ms * 1000;
        record extended = {.type = RECORD_EXTENDED, .pid = getpid(), .grant = h->enter.grant, .at_us = before_us};
        extended.deadline_us = h->deadline_us;
        record_write(w->log, &extended);
    }
    return left_ms;
}

void grant_begin(worker *w, held_grant *h, handle *lock, int name, int mode, const hf_grant *grant, int flags)
{
    int64_t entered_us = now_us(), before_us = entered_us;
    int64_t left_ms = w->run->control ? w->run->lease_ms : library.hf_left(lock->lock);

    *h = (held_grant){.handle = lock, .deadline_us = before_us + left_ms * 1000};
    h->enter = (record){.type = RECORD_ENTER,
                        .pid = getpid(),
                        .grant = atomic_fetch_add(&w->run->shared->next_grant, 1) + 1,
                        .owner = w->owner,
                        .name = w->first + name,
                        .mode = mode,
                        .weight = 1,
                        .limit = names[name].limit,
                        .asked_us = w->asked_us,
                        .at_us = entered_us,
                        .deadline_us = h->deadline_us,
                        .fence = w->run->control ? 0 : library.hf_fence(lock->lock),
                        .left_ms = grant->left_ms,
                        .lease_ms = grant->lease_ms,
                        .votes = grant->votes,
                        .servers = w->run->shared->endpoints.servers,
                        .value = flags | flags_of_run(w->run)};
}

void grant_enter(worker *w, held_grant *h)
{
    record_write(w->log, &h->enter);
    atomic_fetch_add(&w->run->shared->holding[w->slot], 1);
}

int64_t grant_leave(worker *w, const held_grant *h)
{
    record exit = {.type = RECORD_EXIT, .pid = getpid(), .grant = h->enter.grant, .at_us = now_us()};

    record_write(w->log, &exit);
    atomic_fetch_sub(&w->run->shared->holding[w->slot], 1);
    if (h->lost && !w->run->control && h->enter.grant % 4 != 0) /* the other releases race with the callback */
        handle_await_callback(w->run, h->handle);
    return exit.at_us;
}

static void log_failure(worker *w, int name, int status)
{
    record r = {.type = RECORD_FAILED, .pid = getpid(), .name = name, .at_us = now_us(), .value = status};

    atomic_fetch_add(&w->run->shared->statuses[-status & 15], 1);
    record_write(w->log, &r);
}

/* Logs the time of the lost callback, which never runs after the release has returned. */
static void log_notification(worker *w, held_grant *h)
{
    int64_t notified_us = atomic_exchange(&h->handle->notified_us, 0);
    record  notified = {.type = RECORD_NOTIFIED, .pid = getpid(), .grant = h->enter.grant, .at_us = notified_us};

    if (notified_us != 0)
        record_write(w->log, &notified);
}

void grant_released(worker *w, held_grant *h, int status)
{
    log_notification(w, h);
    if (status == HF_LOST && !h->lost) {
        record lost = {.type = RECORD_LOST, .pid = getpid(), .grant = h->enter.grant, .at_us = now_us()};
        record_write(w->log, &lost);
        h->lost = true;
    } else if (status < 0) {
        log_failure(w, h->enter.name, status);
    } else if (status != HF_OK && status != HF_LOST) {
        unexpected_result(w, "release of a held grant", status);
    }
}

/* Logs a call that began at from_us, if it exceeded its budget. */
static void log_if_slow(worker *w, int name, int64_t from_us, int64_t budget_ms)
{
    record r = {.type = RECORD_SLOW_CALL, .pid = getpid(), .name = name, .at_us = from_us, .deadline_us = now_us()};

    r.left_ms = budget_ms;
    if (r.deadline_us - from_us > budget_ms * 1000)
        record_write(w->log, &r);
}

void grant_release(worker *w, held_grant *h)
{
    int64_t  from_us = now_us();
    hf_error err;
    int      status = w->run->control ? HF_OK : library.hf_release(h->handle->lock, &err);

    log_if_slow(w, h->enter.name, from_us, SERVER_TIMEOUT_MS);
    if (status == HF_EREFUSED)
        refused(w, &err);
    grant_released(w, h, status);
}

/* ------------------------------------------------------------------ acquiring --------------------------------- */

static int64_t random_wait_ms(worker *w)
{
    static const int64_t waits[] = {HF_NOWAIT, 5, 30, 150, 600, 1500};

    return waits[rng_below(&w->rng, 6)];
}

int grant_acquire(worker *w, hf_lock *lock, handle *const notified[], int name, hf_grant *grant)
{
    int64_t  wait_ms = random_wait_ms(w), from_us = now_us();
    hf_error err;

    if (w->run->control) {
        *grant = (hf_grant){.lease_ms = w->run->lease_ms, .left_ms = w->run->lease_ms, .level = 1};
        return HF_OK;
    }
    w->asked_us = from_us;
    for (int i = 0; notified[i]; i++)
        atomic_store(&notified[i]->notified_us, 0);
    int status = library.hf_acquire(lock, wait_ms, grant, &err);
    name += w->first;
    log_if_slow(w, name, from_us, wait_ms + SERVER_TIMEOUT_MS);
    if (status == HF_EREFUSED)
        refused(w, &err);
    if (status == HF_BUSY) {
        record r = {.type = RECORD_BUSY, .pid = getpid(), .name = name, .at_us = now_us()};
        record_write(w->log, &r);
    } else if (status < 0) {
        log_failure(w, name, status);
    } else if (status != HF_OK) {
        unexpected_result(w, "acquire", status);
    }
    return status;
}

/* ------------------------------------------------------------------ the critical section ---------------------- */

/* Most grants are short. A few last about a lease, so that stops and losses affect them. */
static int64_t random_duration_us(worker *w)
{
    int64_t roll = rng_below(&w->rng, 1000), lease_us = w->run->lease_ms * 1000;

    if (w->run->stall_ms > 0)
        lease_us = MIN(lease_us, STALL_HOLD_MS * 1000);
    if (w->run->busy && rng_below(&w->rng, 40) > 0)
        return 0;
    if (roll < 850)
        return rng_below(&w->rng, 1500);
    if (roll < 975)
        return 1500 + rng_below(&w->rng, 8500);
    if (roll < 994)
        return 15000 + rng_below(&w->rng, lease_us / 2);
    return lease_us / 2 + rng_below(&w->rng, lease_us * 3 / 2);
}

void grant_hold(worker *w, held_grant *h)
{
    int64_t until_us = now_us() + random_duration_us(w), step_us = w->run->lease_ms * 1000 / 5;

    while (now_us() < until_us && !atomic_load(&w->run->shared->ending)) {
        int64_t rest_us = until_us - now_us();
        sleep_us(rest_us < step_us ? rest_us : step_us);
        grant_poll(w, h);
    }
}

static void reenter(worker *w, held_grant *h)
{
    hf_grant grant;
    int      status = library.hf_acquire(h->handle->lock, HF_NOWAIT, &grant, NULL);

    atomic_fetch_add(&w->run->shared->reentries, 1);
    if (status == HF_LOST)
        return;
    if (status != HF_OK || grant.level != 2 || grant.fence != h->enter.fence) {
        unexpected_result(w, "re-entry", status);
        return;
    }
    grant_poll(w, h);
    status = library.hf_release(h->handle->lock, NULL);
    if (status != HF_OK && status != HF_LOST)
        unexpected_result(w, "release of an inner level", status);
}

void grant_use(worker *w, held_grant *h)
{
    int     fd = w->counters[h->enter.name - w->first];
    bool    exclusive = h->enter.mode == RECORD_EXCLUSIVE;
    int64_t value = 0;
    bool    ok = exclusive && guarded_read(fd, h->enter.fence, &value);

    grant_hold(w, h);
    if (exclusive && !w->run->control && rng_below(&w->rng, 10) == 0)
        reenter(w, h);
    if (!exclusive || grant_poll(w, h) == 0)
        return;
    if (is_fenceless(w->run))
        ok = ok && guarded_write_until(fd, h->deadline_us, value + 1);
    else
        ok = ok && guarded_write(fd, h->enter.fence, value + 1);
    record r = {.type = RECORD_UPDATE, .pid = getpid(), .name = h->enter.name, .at_us = now_us(), .value = ok};
    record_write(w->log, &r);
}
