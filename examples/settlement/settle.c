/* SPDX-License-Identifier: MIT */

/*
 * One settlement request:
 *
 *      take the lock settle:<order>, wait at most 3 s           busy: "processing"
 *      read the order again, and mark it settling               settled or failed: "already settled"
 *      if it was settling, a predecessor died or stalled:
 *          query the ledger                                     charged: do not charge again
 *      charge
 *      mark it settled or failed
 *
 * Each step is a transaction that begins with a guard. If a guard refuses the lock's stamp, this worker has outlived
 * its lease and another has taken over. The worker starts again and finds the order settled.
 *
 * With hf_once() in place of the mutex, the store remembers the outcome and answers the duplicates.
 */
#include "settle.h"

#include "support/clock.h"
#include "support/die.h"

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

static enum reply settle_guarded(const struct settlement *job, const char *order, int64_t amount_cents,
                                 const char *stamp)
{
    enum order_status was;
    enum ledger_reply payment = LEDGER_NOTHING;

    settle_at(job, POINT_BEGIN, order);
    if (!orders_begin(job->orders, order, stamp, &was))
        return REPLY_LOST;
    if (was == ORDER_SETTLED || was == ORDER_FAILED)
        return REPLY_ALREADY;
    if (was == ORDER_SETTLING) {
        settle_at(job, POINT_QUERY, order);
        payment = ledger_status(job->ledger, order, stamp);
    }
    if (payment == LEDGER_NOTHING) {
        settle_at(job, POINT_CHARGE, order);
        payment = ledger_charge(job->ledger, order, amount_cents, stamp);
    }
    if (payment == LEDGER_REFUSED)
        return REPLY_LOST;
    settle_at(job, POINT_FINISH, order);
    if (!orders_finish(job->orders, order, stamp, payment == LEDGER_CHARGED ? ORDER_SETTLED : ORDER_FAILED))
        return REPLY_LOST;
    return payment == LEDGER_CHARGED ? REPLY_SETTLED : REPLY_DECLINED;
}

/* Without guards, the version of the order's row is the last defence. The charge and "settled" are one transaction. */
static enum reply settle_versioned(const struct settlement *job, const char *order, int64_t amount_cents)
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
    settle_at(job, POINT_FINISH, order);
    if (!orders_charge(job->orders, order, amount_cents, version, &payment))
        return REPLY_LOST;
    return payment == LEDGER_CHARGED ? REPLY_SETTLED : REPLY_DECLINED;
}

enum reply settle_steps(const struct settlement *job, const char *order, int64_t amount_cents, const char *stamp)
{
    return job->by_version ? settle_versioned(job, order, amount_cents)
                           : settle_guarded(job, order, amount_cents, stamp);
}

static enum reply settle_and_release(const struct settlement *job, hf_lock *lock, const char *order,
                                     int64_t amount_cents)
{
    char     stamp[HF_STAMP_SIZE];
    hf_error err;
    if (hf_stamp(lock, stamp, &err) != HF_OK)
        die("%s", err.text);
    enum reply reply = settle_steps(job, order, amount_cents, stamp);
    if (job->once_prefix == NULL || reply == REPLY_LOST) {
        hf_release(lock, NULL); /* a late release does not matter: the order's row has decided the reply */
        return reply;
    }
    const char *outcome = orders_status(job->orders, order) == ORDER_SETTLED ? "settled" : "declined";
    hf_complete(lock, outcome, strlen(outcome), NULL); /* if this fails, the next request writes the mark */
    return reply;
}

static enum reply reply_without_grant(hf_lock *lock, int status, const hf_error *err)
{
    if (status == HF_DONE) {
        char first[16] = "";
        hf_result(lock, first, sizeof first - 1);
        return strcmp(first, "settled") == 0 ? REPLY_WAS_SETTLED : REPLY_WAS_DECLINED;
    }
    if (status != HF_BUSY && status != HF_EUNREACHABLE)
        die("%s", err->text);
    return status == HF_BUSY ? REPLY_PROCESSING : REPLY_UNREACHABLE;
}

static enum reply settle_locked(const struct settlement *job, const char *order, int64_t amount_cents, int64_t wait_ms)
{
    char     name[96];
    hf_lock *lock;
    hf_error err;
    snprintf(name, sizeof name, "%s:%s", job->once_prefix != NULL ? job->once_prefix : "settle", order);
    int status = job->once_prefix != NULL
                     ? hf_once(&lock, job->client, name, HF_ONCE_OPTIONS(.keep_ms = KEEP_MS), NULL, &err)
                     : hf_mutex(&lock, job->client, name, HF_OPTIONS(.lease_ms = job->lease_ms), &err);
    if (status != HF_OK)
        die("%s", err.text);
    status = hf_acquire(lock, wait_ms, NULL, &err);
    enum reply reply =
        status == HF_OK ? settle_and_release(job, lock, order, amount_cents) : reply_without_grant(lock, status, &err);
    hf_free(lock);
    return reply;
}

enum reply settle(const struct settlement *job, const char *order, int64_t amount_cents, int64_t wait_ms)
{
    if (job->client == NULL)
        return settle_steps(job, order, amount_cents, NULL);
    for (int i = 0; i < TRIES; i++) {
        enum reply reply = settle_locked(job, order, amount_cents, wait_ms);
        if (reply != REPLY_LOST && reply != REPLY_UNREACHABLE)
            return reply;
        if (reply == REPLY_LOST && job->lost != NULL)
            job->lost(job->arg);
        if (reply == REPLY_UNREACHABLE)
            clock_sleep_us(PAUSE_MS * 1000);
    }
    return REPLY_GIVEN_UP;
}
