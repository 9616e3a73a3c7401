/* SPDX-License-Identifier: MIT */

/*
 * The compensating sweep finishes orders that a dead worker left in "settling" and that get no further request.
 *
 * Like a cron job it starts on every server, and the lock "settle-sweep" lets only one instance work. The sweep does
 * not guess whether a worker is dead. It tries the order's lock without waiting, which fails while a live worker
 * holds it. The rest is an ordinary settlement.
 */
#include "demo/run.h"

#include "support/clock.h"
#include "support/die.h"

static void sweep_one(const struct unfinished *unfinished, void *arg)
{
    struct run *run = arg;
    enum reply  reply = settle(&run->job, unfinished->order, unfinished->amount_cents, HF_NOWAIT);
    if (reply == REPLY_SETTLED || reply == REPLY_DECLINED)
        atomic_fetch_add(&run->shared->swept, 1);
}

static void sweep(struct run *run)
{
    orders_each_settling(run->job.orders, SWEEP_AFTER_MS, sweep_one, run);
}

static void sweep_locked(struct run *run, hf_lock *lock)
{
    hf_error err;
    int      status = hf_acquire(lock, HF_NOWAIT, NULL, &err);
    if (status == HF_BUSY || status == HF_EUNREACHABLE)
        return; /* another sweeper is active, or the next round will retry */
    if (status != HF_OK)
        die("%s", err.text);
    sweep(run);
    hf_release(lock, NULL);
}

/* After the workers are done, a sweeper exits when no order is settling, or gives up after 50 rounds. */
static bool sweeper_done(struct run *run, int *last_rounds)
{
    if (!atomic_load(&run->shared->closing))
        return false;
    return orders_count_status(run->job.orders, ORDER_SETTLING) == 0 || ++*last_rounds > 50;
}

void sweeper_run(struct run *run)
{
    hf_lock *lock = NULL;
    hf_error err;
    int      last_rounds = 0;
    if (run->mode->locked && hf_mutex(&lock, run->job.client, "settle-sweep", NULL, &err) != HF_OK)
        die("%s", err.text);
    while (!sweeper_done(run, &last_rounds)) {
        clock_sleep_us(SWEEP_EVERY_MS * 1000);
        if (run->mode->locked)
            sweep_locked(run, lock);
        else
            sweep(run);
    }
    hf_free(lock);
}
