/* SPDX-License-Identifier: MIT */
/*
 * The renewal. The session's keepalive renews all keys, so a renewal only checks that they still exist. It reads them:
 * a member without a quorum would answer a transaction of conditions alone.
 */
#include <sys/param.h>

#include "base/time/clock.h"
#include "stores/etcd/locks/locks.h"
#include "stores/etcd/locks/token.h"
#include "stores/etcd/net/errors.h"
#include "stores/etcd/session/claim.h"
#include "stores/etcd/session/session.h"

#define REWRITES_MAX 16 /* per batch; each is a round trip */
#define REWRITE_AGAIN_MS 100

typedef struct batch {
    hf_renewal     *renewals[HF__ETCD_TXN_OPS_MAX];
    hf__etcd_claim *claims[HF__ETCD_TXN_OPS_MAX];
    size_t          count;
} batch;

/* Answers the renewal, or takes its claim and adds it to the batch. */
static int add(hf__etcd_op *op, batch *b, hf_renewal *renewal)
{
    hf__etcd_claim *claim;
    int             status = hf__etcd_claim_take(op, &renewal->claim->id, &claim);

    if (status != HF_OK)
        return status;
    if (claim == NULL)
        return hf__etcd_token_renew(op, renewal);
    if (hf__etcd_claim_is_live(claim)) {
        b->renewals[b->count] = renewal;
        b->claims[b->count++] = claim;
    } else {
        renewal->answer = HF_RENEWAL_GONE;
        hf__etcd_claim_return(op, claim);
    }
    return HF_OK;
}

/* A grant that the session limits gets more time with each keepalive, even if its lease is fixed. */
static void extend(const hf__etcd_op *op, hf_renewal *renewal, hf__etcd_claim *claim, const hf__etcd_session *session)
{
    int64_t valid_ms = hf__etcd_claim_extend(op, claim, session, renewal->lease_ms);

    claim->outdated |= renewal->lease_ms > claim->value.lease_ms;
    if (claim->outdated)
        claim->value.lease_ms = MAX(renewal->lease_ms, hf__ms_until(claim->expires_us, hf__now_us()));
    renewal->answer = renewal->lease_ms > 0 || claim->capped ? HF_RENEWAL_RENEWED : HF_RENEWAL_HELD;
    renewal->again_ms = hf__etcd_claim_again_ms(claim, session);
    if (claim->capped)
        renewal->lease_ms = valid_ms;
}

static int check_keys(hf__etcd_op *op, batch *b)
{
    hf__etcd_session session;
    int              status;

    for (size_t i = 0; i < b->count; i++)
        hf__etcd_get(&op->call.request, HF__THEN, b->claims[i]->key);
    if ((status = hf__etcd_commit(op)) != HF_OK)
        return status;
    session = hf__etcd_session_now(op->etcd);
    for (size_t i = 0; i < b->count; i++) {
        hf__etcd_kv kv = hf__etcd_next_get(&op->call.reply);
        if (kv.created != 0 && kv.created == b->claims[i]->created && b->claims[i]->lease == session.lease.id)
            extend(op, b->renewals[i], b->claims[i], &session);
        else
            b->renewals[i]->answer = HF_RENEWAL_GONE;
    }
    return HF_OK;
}

/* An outdated value only misleads hf_list(), so its write may fail. But after a failed detach, the renewal does not
 * count until the key is back on the session's lease. */
static void rewrite_keys(hf__etcd_op *op, batch *b)
{
    int64_t     now_us = hf__now_us();
    int64_t     left_ms = MIN(hf__ms_until(op->call.deadline_us, now_us), op->etcd->env->server_timeout_ms);
    hf_error    err;
    hf__etcd_op writes = hf__etcd_op_make(op->etcd, hf__after_ms(now_us, left_ms / 4), &err);
    int         status = HF_OK;
    bool        found;

    for (size_t i = 0, count = 0; i < b->count; i++) {
        hf__etcd_claim *claim = b->claims[i];
        if (b->renewals[i]->answer == HF_RENEWAL_GONE)
            continue;
        if (claim->moved || (claim->outdated && count++ < REWRITES_MAX))
            status = hf__etcd_claim_write(&writes, claim, &claim->value, claim->lease, &found);
        else if (claim->outdated && status == HF_OK)
            b->renewals[i]->again_ms = REWRITE_AGAIN_MS;
        if (claim->moved)
            b->renewals[i]->answer = HF_RENEWAL_UNKNOWN;
    }
    hf__etcd_op_finish(&writes);
}

static int renew_batch(hf__etcd_op *op, hf_renewal *renewals, size_t count)
{
    batch b = {.count = 0};
    int   status = HF_OK;

    for (size_t i = 0; i < count && status == HF_OK; i++)
        status = add(op, &b, &renewals[i]);
    if (b.count > 0 && (status = check_keys(op, &b)) == HF_OK)
        rewrite_keys(op, &b);
    op->call.in_doubt = false; /* reads and conditional writes do no harm when they are late */
    for (size_t i = 0; i < b.count; i++)
        hf__etcd_claim_return(op, b.claims[i]);
    return status;
}

/* The core judges by the lease whether a deferred claim is late, and no claim outlasts the session. */
static void defer(hf__etcd_op *op, hf_renewal *renewals, size_t count)
{
    int64_t ttl_ms = hf__etcd_session_now(op->etcd).lease.ttl_ms;

    for (size_t i = 0; i < count; i++) {
        renewals[i].answer = HF_RENEWAL_DEFERRED;
        renewals[i].lease_ms = MIN(renewals[i].lease_ms, ttl_ms);
    }
}

/* Begins with the most urgent claims, and defers those that are left after half of the time (contract 28). The server
 * does not report its limit for a transaction, so a batch that it refuses is halved. */
static int renew_batches(hf__etcd_op *op, hf_request *request)
{
    int64_t until_us = op->begun_us / 2 + request->deadline_us / 2;
    size_t  left = request->renew.count;

    while (left > 0 && (left == request->renew.count || hf__now_us() < until_us)) {
        size_t size = atomic_load(&op->etcd->batch_size), count = MIN(left, size);
        int    status = renew_batch(op, request->renew.renewals + left - count, count);

        if (status == HF_OK) {
            left -= count;
            op->call.deadline_us = request->deadline_us;
        } else if (count > 1 && hf__etcd_too_many_ops(op->call.err)) {
            atomic_store(&op->etcd->batch_size, count / 2);
        } else {
            return status;
        }
    }
    defer(op, request->renew.renewals, left);
    return HF_OK;
}

/* The channel repeats a silent call on another connection, so the first answer is awaited while it is of use. */
int hf__etcd_renew(hf__etcd_op *op, hf_request *request)
{
    int status;

    op->call.deadline_us = MAX(request->deadline_us, request->renew.useful_until_us);
    status = hf__etcd_session_renew(op, false);
    for (size_t i = 0; i < request->renew.count; i++)
        request->renew.renewals[i].answer = HF_RENEWAL_UNKNOWN;
    if (status == HF_OK)
        status = renew_batches(op, request);
    /* The answers before a failure count, so a slow link still renews any number of claims. */
    return request->renew.count > 0 && request->renew.renewals[request->renew.count - 1].answer != HF_RENEWAL_UNKNOWN
               ? HF_OK
               : status;
}
