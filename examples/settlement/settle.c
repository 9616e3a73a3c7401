/* SPDX-License-Identifier: MIT */

/*
 * One settlement request:
 *
 *      take the lock settle:<order>, wait at most 3 s           busy: "processing"
 *      read the order again, and mark it settling               settled or failed: "already settled"
 *      if it was settling, a predecessor died or stalled:
 *          query the ledger, with our fence                     charged: do not charge again
 *      charge, with our fence
 *      mark it settled or failed, with our fence
 *
 * Any write may be refused because of a higher fence. This worker has then outlived its lease and another has taken
 * over. The worker starts again and finds the order settled.
 *
 * If charges and orders share a database, the version of the order's row replaces the fence (settle_versioned):
 *
 *      take the lock
 *      read the order and its version, and mark it settling, if the version is unchanged
 *      insert the charge and mark the order settled in one transaction, if the version is unchanged since the mark
 *
 * With hf_once() in place of the lock, the store remembers the outcome and answers the duplicates (settle_with_once).
 */
#include "settle.h"

#include "clock.h"
#include "die.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TRIES 25
#define KEEP_MS 600000 /* how long the store remembers an outcome */
#define PAUSE_MS 500   /* pause before retrying an unreachable store */

static void settle_at(const struct settlement *job, enum point point, const char *order)
{
    if (job->at != NULL)
        job->at(point, order, job->arg);
}

static enum ledger_reply settle_charge(const struct settlement *job, hf_lock *lock, const char *order,
                                       int64_t amount_cents, int64_t fence)
{
    /* This check only saves work: the process may stall right after it. The fence is what stops a late charge. */
    if (lock != NULL && hf_left(lock) == 0)
        return LEDGER_REFUSED;
    settle_at(job, POINT_CHARGE, order);
    return ledger_charge(job->ledger, order, amount_cents, fence);
}

static enum reply settle_finish(const struct settlement *job, const char *order, int64_t fence, bool charged)
{
    settle_at(job, POINT_FINISH, order);
    if (!orders_finish(job->orders, order, fence, charged ? ORDER_SETTLED : ORDER_FAILED))
        return REPLY_LOST;
    return charged ? REPLY_SETTLED : REPLY_DECLINED;
}

/* A dead predecessor can leave only "settling" behind, because the charge and "settled" are one transaction. */
static enum reply settle_versioned(const struct settlement *job, hf_lock *lock, const char *order, int64_t amount_cents)
{
    enum order_status was;
    enum ledger_reply payment;
    int64_t           version;

    settle_at(job, POINT_BEGIN, order);
    if (!orders_begin_version(job->orders, order, job->any_version, &version, &was))
        return REPLY_LOST;
    if (was == ORDER_SETTLED || was == ORDER_FAILED)
        return REPLY_ALREADY;
    settle_at(job, POINT_CHARGE, order);
    ledger_delay(job->ledger);
    if (job->slow_us > 0 && rand() % SLOW_ONE_IN == 0)
        clock_sleep_us(job->slow_us);
    if (lock != NULL && job->lease_ms == 0 && hf_left(lock) == 0)
        return REPLY_LOST; /* only saves work; the version check provides the safety */
    settle_at(job, POINT_FINISH, order);
    if (!orders_charge(job->orders, order, amount_cents, version, &payment))
        return REPLY_LOST;
    return payment == LEDGER_CHARGED ? REPLY_SETTLED : REPLY_DECLINED;
}

enum reply settle_fenced(const struct settlement *job, hf_lock *lock, const char *order, int64_t amount_cents,
                         int64_t fence)
{
    enum order_status was;
    enum ledger_reply payment = LEDGER_NOTHING;

    if (job->single_db)
        return settle_versioned(job, lock, order, amount_cents);
    settle_at(job, POINT_BEGIN, order);
    if (!orders_begin(job->orders, order, fence, &was))
        return REPLY_LOST;
    if (was == ORDER_SETTLED || was == ORDER_FAILED)
        return REPLY_ALREADY;
    if (was == ORDER_SETTLING) {
        settle_at(job, POINT_QUERY, order);
        payment = ledger_status(job->ledger, order, fence);
    }
    if (payment == LEDGER_NOTHING)
        payment = settle_charge(job, lock, order, amount_cents, fence);
    if (payment == LEDGER_REFUSED)
        return REPLY_LOST;
    return settle_finish(job, order, fence, payment == LEDGER_CHARGED);
}

static enum reply reply_without_grant(const hf_error *err)
{
    if (err->status != HF_BUSY && err->status != HF_EUNREACHABLE)
        die("%s", err->text);
    return err->status == HF_BUSY ? REPLY_PROCESSING : REPLY_UNREACHABLE;
}

static enum reply settle_locked(const struct settlement *job, hf_lock *lock, const char *order, int64_t amount_cents,
                                int64_t wait_ms)
{
    hf_grant grant;
    hf_error err;
    int      status = hf_acquire(lock, wait_ms, &grant, &err);
    if (status != HF_OK)
        return reply_without_grant(&err);
    if (grant.fence == 0)
        die("%s provides no fences, which this example needs", hf_client_url(job->client));

    enum reply reply = settle_fenced(job, lock, order, amount_cents, grant.fence);
    hf_release(lock, NULL); /* a late release does not matter: the order's row has decided the reply */
    return reply;
}

static enum reply settle_with_mutex(const struct settlement *job, const char *order, int64_t amount_cents,
                                    int64_t wait_ms)
{
    if (job->client == NULL)
        return settle_fenced(job, NULL, order, amount_cents, 0);

    char     name[64];
    hf_lock *lock;
    hf_error err;
    snprintf(name, sizeof name, "settle:%s", order);
    if (hf_mutex(&lock, job->client, name, HF_OPTIONS(.lease_ms = job->lease_ms), &err) != HF_OK)
        die("%s", err.text);
    enum reply reply = settle_locked(job, lock, order, amount_cents, wait_ms);
    hf_free(lock);
    return reply;
}

static enum reply settle_unless_done(const struct settlement *job, hf_lock *once, const char *order,
                                     int64_t amount_cents, int64_t wait_ms)
{
    hf_grant grant;
    hf_error err;
    int      status = hf_acquire(once, wait_ms, &grant, &err);
    if (status == HF_DONE) {
        char first[16] = "";
        hf_result(once, first, sizeof first - 1);
        return strcmp(first, "settled") == 0 ? REPLY_WAS_SETTLED : REPLY_WAS_DECLINED;
    }
    if (status != HF_OK)
        return reply_without_grant(&err);

    enum reply reply = settle_fenced(job, once, order, amount_cents, grant.fence);
    if (reply == REPLY_LOST) {
        hf_release(once, NULL);
        return reply;
    }
    const char *outcome = orders_status(job->orders, order) == ORDER_SETTLED ? "settled" : "declined";
    hf_complete(once, outcome, strlen(outcome), NULL); /* if this fails, the next request writes the mark */
    return reply;
}

static enum reply settle_with_once(const struct settlement *job, const char *order, int64_t amount_cents,
                                   int64_t wait_ms)
{
    char     name[96];
    hf_lock *once;
    hf_error err;
    snprintf(name, sizeof name, "%s:%s", job->once_prefix, order);
    if (hf_once(&once, job->client, name, HF_ONCE_OPTIONS(.keep_ms = KEEP_MS), NULL, &err) != HF_OK)
        die("%s", err.text);
    enum reply reply = settle_unless_done(job, once, order, amount_cents, wait_ms);
    hf_free(once);
    return reply;
}

enum reply settle(const struct settlement *job, const char *order, int64_t amount_cents, int64_t wait_ms)
{
    for (int i = 0; i < TRIES; i++) {
        enum reply reply = job->once_prefix != NULL ? settle_with_once(job, order, amount_cents, wait_ms)
                                                    : settle_with_mutex(job, order, amount_cents, wait_ms);
        if (reply != REPLY_LOST && reply != REPLY_UNREACHABLE)
            return reply;
        if (reply == REPLY_LOST && job->lost != NULL)
            job->lost(job->arg);
        if (reply == REPLY_UNREACHABLE)
            clock_sleep_us(PAUSE_MS * 1000);
    }
    return REPLY_GIVEN_UP;
}
