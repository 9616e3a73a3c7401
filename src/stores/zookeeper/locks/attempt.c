/* SPDX-License-Identifier: MIT */
/* See attempt.h. */
#include "stores/zookeeper/locks/attempt.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "stores/shared/queue_rule.h"
#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/cleanup.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/revocation.h"
#include "stores/zookeeper/session/session_validity.h"
#include "stores/zookeeper/session/watch.h"

#define ROUNDS_MAX 8    /* per attempt; a vanished folder or predecessor costs a round */
#define RENEWALS 3      /* of a queued claim, per lease */
#define AGAIN_MIN_MS 50 /* even if the holder's node states a shorter lease */

static hf__zk_step on_withdrawn;

static hf__zk_claim *current_claim(hf__zk_op *op)
{
    hf__zk_claim *claim = hf__zk_claim_find(op->zk, &op->request->claim->id);

    if (op->claim != NULL)
        hf__zk_claim_unref(op->claim);
    op->claim = NULL;
    if (claim == NULL)
        claim = hf__zk_claim_make(op->zk, op->request->claim);
    if (claim != NULL)
        op->claim = hf__zk_claim_ref(claim);
    return claim;
}

bool hf__zk_attempt_begin(hf__zk_op *op)
{
    hf__zk_claim *claim;

    if (op->request == NULL) { /* timed out while it was parked */
        hf__zk_op_done(op);
        return false;
    }
    claim = current_claim(op);
    if (op->node_data == NULL)
        op->node_data = malloc(HF__ZK_NODE_DATA_MAX);
    if (claim == NULL || op->node_data == NULL || !hf__zk_claim_make_mark_paths(op->zk, claim, op->request->claim)) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a claim");
        return false;
    }
    if (claim->dead) { /* its lease has expired and its node is being removed */
        hf__zk_op_park(op, &claim->after_cleanup);
        return false;
    }
    op->requested = *op->request->claim;
    if (claim->kept) { /* a released id is not granted again */
        hf__zk_refuse(op, 0);
        return false;
    }
    if (claim->bytes == 0 && !hf__zk_claim_reserve(op->zk, claim, 1)) {
        hf__zk_withdraw_full(op);
        return false;
    }
    op->node_data_len = hf__zk_node_data_write(op->zk->base.env, &op->requested, op->node_data);
    hf__zk_claim_enter_session(op->zk, claim);
    hf__zk_claim_extend(op->zk, claim, op->requested.lease_ms);
    claim->pending = false;
    return true;
}

bool hf__zk_next_round(hf__zk_op *op)
{
    if (++op->tries < ROUNDS_MAX)
        return true;
    if (hf__zk_batch_has_rc(op, ZQUOTAEXCEEDED)) {
        hf__zk_op_fail_rc(op, ZQUOTAEXCEEDED);
        return false;
    }
    hf__zk_op_fail(op, HF_EUNREACHABLE,
                   "the lock's nodes kept changing during the attempt, or its lease ended before each reply; "
                   "try again, or use a longer lease");
    return false;
}

bool hf__zk_fail_if_broken(hf__zk_op *op)
{
    bool broken = op->claim->node != NULL && op->claim->queued_generation == op->zk->generation &&
                  op->request->attempt.place_until_us > hf__now_us();

    hf__zk_claim_reset(op->claim);
    if (broken)
        hf__zk_op_fail(op, HF_CANCELLED, "the claim was broken while it waited");
    return broken;
}

/* ---- outcomes ---- */

void hf__zk_grant(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;
    hf_verdict   *verdict = &op->request->verdict;
    int64_t       validity_ms = hf__zk_validity_ms(op);

    if (!claim->held) {
        hf__zk_watch_leave(claim);
        claim->held = true;
        hf__zk_revocation_watch(op->zk, claim);
    }
    hf__zk_claim_extend(op->zk, claim, op->requested.lease_ms);
    op->request->attempt.tries = claim->tries;
    verdict->answer = HF_GRANTED;
    verdict->fence = claim->fence;
    verdict->lease_ms = hf__zk_claim_left_ms(claim);
    claim->lease_capped = verdict->lease_ms > validity_ms;
    verdict->again_ms = claim->lease_capped ? hf__zk_validity_again_ms(op, validity_ms, verdict->lease_ms) : 0;
    verdict->lease_ms = MIN(verdict->lease_ms, validity_ms);
    hf__zk_claim_extend_validity(op->zk, claim, verdict->lease_ms);
    op->request->status = HF_OK;
    hf__zk_op_done(op);
}

static void fill_refusal(hf__zk_op *op, int64_t place)
{
    hf_verdict *verdict = &op->request->verdict;

    verdict->answer = HF_REFUSED;
    verdict->place = place;
    verdict->holder = op->blocker.holder;
    verdict->again_ms = op->blocker.holder.left_ms > 0 ? op->blocker.holder.left_ms + 1 : op->zk->session_ms;
    if (verdict->again_ms < AGAIN_MIN_MS)
        verdict->again_ms = AGAIN_MIN_MS;
    op->request->status = HF_OK;
}

void hf__zk_refuse(hf__zk_op *op, int64_t place)
{
    int64_t renew_ms = op->requested.lease_ms / RENEWALS;

    op->claim->queued_generation = op->zk->generation;
    hf__zk_claim_extend(op->zk, op->claim, op->requested.lease_ms);
    fill_refusal(op, place);
    op->request->verdict.lease_ms = hf__zk_claim_left_ms(op->claim);
    if (renew_ms < op->request->verdict.again_ms)
        op->request->verdict.again_ms = renew_ms;
    hf__zk_op_done(op);
}

void hf__zk_withdraw(hf__zk_op *op, const char *holder_path)
{
    hf__zk_claim *claim = op->claim;
    char         *node = claim->node;

    claim->node = NULL; /* restored once the calls are queued */
    if (!hf__zk_batch(op, claim->permit_count + 2, on_withdrawn))
        return;
    if (holder_path != NULL)
        hf__zk_get(op, holder_path, NULL);
    if (node != NULL)
        hf__zk_delete(op, node);
    for (size_t i = 0; i < claim->permit_count; i++)
        hf__zk_delete(op, claim->permits[i]);
    claim->node = node;
    hf__zk_batch_sent(op);
}

static void on_withdrawn(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (hf__zk_is_lost(rc)) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t i = 0; i < op->count; i++)
        if (op->calls[i].data != NULL)
            hf__zk_node_data_read(op->calls[i].data, op->calls[i].data_len, &op->blocker);
    if (rc != ZOK) /* the server may have refused the delete */
        hf__zk_cleanup(op->zk, op->claim);
    else
        hf__zk_claim_drop(op->zk, op->claim);
    if (op->status != HF_OK) {
        op->request->status = op->status;
        op->request->err = op->err;
    } else {
        fill_refusal(op, 0);
        op->request->verdict.answer = op->answer;
        op->request->err = op->err;
    }
    hf__zk_op_done(op);
}

void hf__zk_withdraw_conflict(hf__zk_op *op, enum hf_kind kind, int64_t limit)
{
    const char *dir = op->claim->dir;
    char        printable[250];

    hf__name_show(dir, strlen(dir), printable, sizeof printable);
    op->answer = HF_CONFLICTED;
    if (kind == HF_KIND_SEMAPHORE && limit > 0 && op->zk->config.rules.layout == HF__ZK_KAZOO)
        hf__fail(&op->err, HF_ECONFLICT,
                 "the node \"%s\" is a semaphore of limit %" PRId64 ", not %" PRId64
                 "; to change the limit in Kazoo's layout, remove the node while it is unused",
                 printable, limit, op->requested.limit);
    else if (kind == HF_KIND_SEMAPHORE && limit > 0)
        hf__fail(&op->err, HF_ECONFLICT, "the node \"%s\" is in use as a semaphore of limit %" PRId64 ", not %" PRId64,
                 printable, limit, op->requested.limit);
    else
        hf__fail(&op->err, HF_ECONFLICT, "the node \"%s\" is in use as a %s", printable, hf__kind_text(kind));
    hf__zk_withdraw(op, NULL);
}

void hf__zk_withdraw_exhausted(hf__zk_op *op)
{
    const char *dir = op->claim->queue_dir;
    char        printable[200];

    hf__name_show(dir, strlen(dir), printable, sizeof printable);
    op->status = hf__fail(&op->err, HF_EEXHAUSTED,
                          "the sequence numbers of the node \"%s\" are nearly used up; to reset them, remove the node "
                          "while the lock is unused",
                          printable);
    hf__zk_withdraw(op, NULL);
}

void hf__zk_withdraw_full(hf__zk_op *op)
{
    op->status = hf__fail(&op->err, HF_EEXHAUSTED,
                          "this client has too many locks for one ZooKeeper session: with paths of over %d bytes "
                          "(session-bytes=) its end could stop the servers; use several clients, or shorter "
                          "names",
                          op->zk->config.session_bytes);
    hf__zk_withdraw(op, NULL);
}
