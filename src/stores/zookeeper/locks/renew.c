/* SPDX-License-Identifier: MIT */
/*
 * The renew operation. Pings keep the session alive, so a renewal only checks that the nodes still exist and
 * belong to this session. The check follows a barrier, whose reply proves that the ensemble knows the session, and not
 * just an isolated follower or a deposed leader.
 */
#include <stdlib.h>

#include "stores/zookeeper/locks/locks.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/session_validity.h"

/* Maps the batch's calls to the request's renewals. */
typedef struct batch {
    hf__zk_claim **claims;      /* references; NULL if the answer is known locally */
    size_t        *call_counts; /* the number of calls for each claim */
    size_t         count;
} batch;

static hf__zk_step on_checked;

static void batch_free(void *state)
{
    batch *b = state;

    for (size_t i = 0; i < b->count; i++)
        if (b->claims[i] != NULL)
            hf__zk_claim_unref(b->claims[i]);
    free(b->claims);
    free(b->call_counts);
    free(b);
}

static batch *batch_new(size_t count)
{
    batch *b = calloc(1, sizeof *b);

    if (b == NULL)
        return NULL;
    b->count = count;
    b->claims = calloc(count + 1, sizeof(hf__zk_claim *));
    b->call_counts = calloc(count + 1, sizeof *b->call_counts);
    if (b->claims != NULL && b->call_counts != NULL)
        return b;
    free(b->claims);
    free(b->call_counts);
    free(b);
    return NULL;
}

/* The answer if the client knows it without the server; else -1. */
static int local_answer(hf__zk *zk, const hf__zk_claim *claim)
{
    if (claim == NULL || claim->dead || claim->kept || claim->revoked)
        return HF_RENEWAL_GONE;
    if (claim->downgrading || claim->in_doubt || claim->creating > 0)
        return HF_RENEWAL_UNKNOWN;
    if (claim->session != zk->session || (claim->node == NULL && claim->permit_count == 0))
        return HF_RENEWAL_GONE;
    return -1;
}

static size_t node_count(const hf__zk_claim *claim)
{
    return claim->permit_count > 0 ? claim->permit_count : 1;
}

static size_t select_claims(hf__zk_op *op, batch *b)
{
    size_t calls = 0;

    for (size_t i = 0; i < b->count; i++) {
        hf_renewal   *renewal = &op->request->renew.renewals[i];
        hf__zk_claim *claim = hf__zk_claim_find(op->zk, &renewal->claim->id);
        int           answer = local_answer(op->zk, claim);
        renewal->answer = answer >= 0 ? answer : HF_RENEWAL_UNKNOWN;
        if (answer == HF_RENEWAL_GONE) /* a slow server must not hold this answer back */
            hf__zk_op_set_deadline(op, op->request->deadline_us);
        if (answer >= 0)
            continue;
        b->claims[i] = hf__zk_claim_ref(claim);
        b->call_counts[i] = node_count(claim);
        calls += b->call_counts[i];
    }
    return calls;
}

static void finish(hf__zk_op *op)
{
    op->request->status = HF_OK;
    hf__zk_op_done(op);
}

void hf__zk_renew_start(hf__zk_op *op)
{
    batch *b;
    size_t calls;

    if (op->request == NULL) {
        hf__zk_op_done(op);
        return;
    }
    b = batch_new(op->request->renew.count);
    if (b == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a renewal");
        return;
    }
    if (op->state != NULL) /* the operation was restarted */
        batch_free(op->state);
    op->state = b;
    op->free_state = batch_free;
    calls = select_claims(op, b);
    if (calls == 0) {
        finish(op);
        return;
    }
    if (!hf__zk_batch(op, calls + 1, on_checked))
        return;
    hf__zk_barrier(op);
    for (size_t i = 0; i < b->count; i++) {
        const hf__zk_claim *claim = b->claims[i];
        if (claim != NULL && claim->permit_count == 0)
            hf__zk_exists(op, claim->node);
        for (size_t n = 0; claim != NULL && n < claim->permit_count; n++)
            hf__zk_exists(op, claim->permits[n]);
    }
    hf__zk_batch_sent(op);
}

static int evaluate_nodes(const hf__zk_op *op, const hf__zk_call *calls, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (calls[i].rc == ZNONODE)
            return HF_RENEWAL_GONE;
        if (calls[i].rc != ZOK)
            return HF_RENEWAL_UNKNOWN;
        if (calls[i].stat.owner != op->session)
            return HF_RENEWAL_GONE;
    }
    return HF_RENEWAL_RENEWED;
}

/* A grant lasts no longer than the session's validity. So a lease that is only checked is reported as renewed, if the
 * core has not been promised all of it yet. */
static void extend_grant(hf__zk_op *op, int64_t validity_ms, hf_renewal *renewal, hf__zk_claim *claim)
{
    if (renewal->lease_ms > 0) {
        hf__zk_claim_extend(op->zk, claim, renewal->lease_ms);
    } else if (claim->lease_capped) {
        renewal->lease_ms = hf__zk_claim_left_ms(claim);
    } else {
        renewal->answer = HF_RENEWAL_HELD;
        return;
    }
    if (renewal->lease_ms > validity_ms) {
        claim->lease_capped = true;
        renewal->again_ms = hf__zk_validity_again_ms(op, validity_ms, renewal->lease_ms);
        renewal->lease_ms = validity_ms;
    }
    hf__zk_claim_extend_validity(op->zk, claim, renewal->lease_ms);
}

static void on_checked(hf__zk_op *op)
{
    batch             *b = op->state;
    const hf__zk_call *barrier = &op->calls[0], *calls = op->calls + 1;
    int64_t            validity_ms = hf__zk_validity_ms(op);

    if (!hf__zk_is_committed(barrier) || op->session != op->zk->session) {
        hf__zk_op_fail_rc(op, hf__zk_is_committed(barrier) ? ZSESSIONEXPIRED : barrier->rc);
        return;
    }
    for (size_t i = 0; i < b->count; i++) {
        hf_renewal   *renewal = &op->request->renew.renewals[i];
        hf__zk_claim *claim = b->claims[i];
        if (claim == NULL)
            continue;
        renewal->answer = claim->dead ? HF_RENEWAL_GONE : evaluate_nodes(op, calls, b->call_counts[i]);
        calls += b->call_counts[i];
        if (renewal->answer == HF_RENEWAL_RENEWED)
            extend_grant(op, validity_ms, renewal, claim);
    }
    finish(op);
}
