/* SPDX-License-Identifier: MIT */
/* The attempt operation: one transaction that reads the queue and decides whether the claim is granted. */
#include "stores/sql/sqlite/locks/transaction.h"

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/shared/note.h"
#include "stores/sql/sqlite/locks/read_queue.h"

/* A refused claim watches at most this many blockers. For the others it relies on their leases. */
#define WATCHED_MAX 64

#define POLL_MS 250 /* of a client without a FIFO, which nobody can wake */

static int64_t left_ms(const hf__txn *txn, const hf__place *place)
{
    return hf__ms_until(place->expires_us, txn->now_us);
}

static int require_room(hf__txn *txn, const hf_claim *claim)
{
    return txn->ops->require_room(txn->conn, claim->once != NULL ? HF__ROOM_FOR_ONCE : HF__ROOM_FOR_CLAIM, txn->err);
}

/* Appends the claim to the queue. The ticket is drawn under the write lock, so tickets are in commit order. */
static int join(hf__txn *txn, hf_claim *claim, hf__place **place)
{
    const hf_store_env *env = txn->env;
    hf__demand          demand = hf__claim_demand(claim);
    int64_t             ticket, expires_us = hf__after_ms(txn->now_us, claim->lease_ms);
    int                 status = require_room(txn, claim);

    if (status == HF_OK)
        status =
            txn->ops->ticket(txn->conn, claim->name, claim->name_len, hf__queue_tail(&txn->queue), &ticket, txn->err);
    if (status != HF_OK)
        return status;
    *place = hf__queue_add(&txn->queue);
    if (*place == NULL)
        return hf__fail(txn->err, HF_EEXHAUSTED, "out of memory while queueing a claim");
    **place = (hf__place){.ticket = ticket,
                          .id = claim->id,
                          .kind = claim->kind,
                          .mode = claim->mode,
                          .capacity = demand.capacity,
                          .weight = demand.weight,
                          .expires_us = expires_us,
                          .liveness = txn->self,
                          .fresh = true};
    hf__sql_value args[] = {
        HF__BYTES(claim->name, claim->name_len),
        HF__NUMBER(ticket),
        HF__BYTES(claim->id.bytes, sizeof claim->id.bytes),
        HF__NUMBER((*place)->kind),
        HF__NUMBER((*place)->mode),
        HF__NUMBER((*place)->capacity),
        HF__NUMBER((*place)->weight),
        HF__NUMBER(expires_us),
        HF__BYTES(txn->self.client.bytes, sizeof txn->self.client.bytes),
        HF__NUMBER(txn->self.device),
        HF__NUMBER(txn->self.inode),
        HF__TEXT(env->host),
        HF__TEXT(env->program),
        HF__TEXT(hf__claim_note(claim, env)),
        HF__NUMBER(env->pid),
        HF__NUMBER(hf__wall_us() / HF_US_PER_MS),
    };
    return hf__txn_run(txn, HF__SQL_INSERT, args, sizeof args / sizeof args[0]);
}

/* A repeated attempt keeps its place and never shortens its lease. */
static int extend(hf__txn *txn, const hf_claim *claim, hf__place *place)
{
    int64_t       expires_us = hf__after_ms(txn->now_us, claim->lease_ms);
    hf__sql_value args[] = {HF__BYTES(claim->name, claim->name_len), HF__NUMBER(place->ticket), HF__NUMBER(expires_us)};

    if (expires_us <= place->expires_us)
        return HF_OK;
    place->expires_us = expires_us;
    return hf__txn_run(txn, HF__SQL_EXTEND, args, 3);
}

static bool on_holder_row(void *arg, const hf__sql_value *columns, int count)
{
    if (count >= HF__SQL_HOLDER_COLUMNS)
        hf__sql_holder_read(arg, columns);
    return false;
}

static int read_holder(hf__txn *txn, const hf__place *place, hf_holder *holder)
{
    hf__sql_value args[] = {HF__BYTES(txn->name, txn->name_len), HF__NUMBER(place->ticket)};
    int           status = txn->ops->run(txn->conn, HF__SQL_HOLDER, args, 2, on_holder_row, holder, NULL, txn->err);

    holder->left_ms = left_ms(txn, place);
    return status;
}

typedef struct blockers {
    hf__liveness clients[WATCHED_MAX];
    size_t       count;
    int64_t      first_end_us;
} blockers;

static bool add_blocker(void *arg, hf__place *place)
{
    blockers *ahead = arg;

    if (place->expires_us < ahead->first_end_us)
        ahead->first_end_us = place->expires_us;
    if (place->liveness.inode != 0 && ahead->count < WATCHED_MAX)
        ahead->clients[ahead->count++] = place->liveness;
    return true;
}

static const hf__place *first_live(const hf__queue *queue)
{
    const hf__place *place = queue->places;

    while (place->gone)
        place++;
    return place;
}

/* The time until the first blocker expires. A queued claim must also retry in time to renew its own lease. */
static int64_t again_ms(const hf__txn *txn, const hf_claim *claim, const blockers *ahead, bool queued)
{
    int64_t ms = (ahead->first_end_us - txn->now_us + HF_US_PER_MS - 1) / HF_US_PER_MS;

    if (queued && ms > claim->lease_ms / 3)
        ms = claim->lease_ms / 3;
    if (txn->self.inode == 0 && ms > POLL_MS)
        ms = POLL_MS;
    return ms > 0 ? ms : 1;
}

/* `place` is NULL if the claim was not queued. */
static int refuse(hf__txn *txn, hf_request *request, const hf__place *place)
{
    blockers    ahead = {.first_end_us = INT64_MAX};
    hf_verdict *verdict = &request->verdict;

    verdict->answer = HF_REFUSED;
    hf__queue_blockers(&txn->queue, place, add_blocker, &ahead);
    verdict->again_ms = again_ms(txn, request->claim, &ahead, place != NULL);
    if (place != NULL) {
        int status = hf__txn_position(txn, place, &verdict->place);
        if (status != HF_OK)
            return status;
        verdict->lease_ms = left_ms(txn, place);
        if (!txn->hooks->add_waiter(txn->owner, request->claim, ahead.clients, ahead.count))
            return hf__fail(txn->err, HF_EEXHAUSTED, "out of memory while registering a waiter");
    }
    return read_holder(txn, first_live(&txn->queue), &verdict->holder);
}

/* Contract 38. With another claim in the queue, the release has a waiter to wake. */
static bool ends_at_once(const hf__txn *txn, const hf_request *request, const hf__place *place)
{
    return request->attempt.momentary && place->fresh && txn->queue.count == 1;
}

static int grant(hf__txn *txn, hf_request *request, hf__place *place, const hf__stored_mark *mark)
{
    request->verdict.answer = HF_GRANTED;
    request->verdict.fence = place->ticket;
    request->verdict.lease_ms = left_ms(txn, place);
    request->attempt.tries = hf__mark_tries_with(mark, request->claim);
    int status = hf__mark_must_count(mark, request->claim) ? hf__txn_write_mark(txn, request) : HF_OK;
    return status == HF_OK && ends_at_once(txn, request, place) ? hf__txn_remove(txn, place) : status;
}

/* Contract 15: the claim leaves the queue. */
static int answer_marked(hf__txn *txn, hf_request *request, const hf__stored_mark *mark)
{
    hf__place *place = hf__queue_find(&txn->queue, &request->claim->id);

    hf__answer_marked(request, mark);
    return place != NULL ? hf__txn_remove(txn, place) : HF_OK;
}

/* Rule 13 of <holdfast/store.h>: the claim is not queued. */
static int conflict(hf__txn *txn, hf_request *request, const hf__place *other)
{
    hf__answer_conflict(request, hf__place_demand(other));
    return read_holder(txn, other, &request->verdict.holder);
}

static int decide_by_queue(hf__txn *txn, hf_request *request, const hf__stored_mark *mark)
{
    hf_claim        *claim = request->claim;
    hf__queue       *queue = &txn->queue;
    const hf__place *other = hf__queue_conflict(queue, claim);
    hf__place       *place;
    bool             fits;
    int              status = HF_OK;

    if (other != NULL) {
        status = hf__txn_remove_dead(txn, NULL, true);
        other = hf__queue_conflict(queue, claim);
        if (status == HF_OK && other != NULL)
            return conflict(txn, request, other);
    }
    place = hf__queue_find(queue, &claim->id);
    if (hf__sql_was_released(place))
        return hf__fail(txn->err, HF_EUNREACHABLE, "the claim was released");
    if (place == NULL && request->attempt.place_until_us > txn->now_us)
        return hf__fail(txn->err, HF_CANCELLED, "the claim was broken while it waited");
    fits = hf__queue_admits(queue, claim, place);
    if (status == HF_OK && !fits) {
        status = hf__txn_remove_dead(txn, place, !request->attempt.queue);
        fits = hf__queue_admits(queue, claim, place);
    }
    if (status == HF_OK && hf__mark_refuses(mark, claim, fits))
        return answer_marked(txn, request, mark);
    if (status == HF_OK && place != NULL && claim->once != NULL && request->attempt.place_until_us == 0)
        status = require_room(txn, claim); /* it may have joined as a plain mutex, which needs less (contract 30) */
    if (status == HF_OK && place != NULL)
        status = extend(txn, claim, place);
    else if (status == HF_OK && (fits || request->attempt.queue))
        status = join(txn, claim, &place);
    if (status != HF_OK)
        return status;
    return fits ? grant(txn, request, place, mark) : refuse(txn, request, place);
}

static int decide(hf__txn *txn, hf_request *request)
{
    hf__sql_mark mark = {.found = NULL};
    int          status = request->claim->once != NULL ? hf__txn_read_mark(txn, &mark) : HF_OK;

    if (status == HF_OK && hf__mark_refuses(mark.found, request->claim, false))
        status = answer_marked(txn, request, mark.found);
    else if (status == HF_OK)
        status = decide_by_queue(txn, request, mark.found);
    hf__sql_mark_clear(&mark);
    return status;
}

/* The releaser should have woken all waiters that were granted together, but it may have died first. So each granted
 * waiter also wakes the next one. */
static void wake_successor(hf__txn *txn, hf__place *place)
{
    hf__place *end = txn->queue.places + txn->queue.count;

    do {
        place++;
    } while (place < end && place->gone);
    if (place < end && hf__queue_granted(&txn->queue, place))
        hf__txn_add_wake(txn->wakes, place);
}

int hf__txn_attempt(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes)
{
    hf_claim *claim = request->claim;
    int       status = hf__claim_check_weight(claim, &request->err);

    if (status == HF_OK)
        status = hf__txn_begin_for(txn, request, wakes);
    if (status != HF_OK)
        return status;
    status = decide(txn, request);
    if (status == HF__TXN_NEEDS_QUEUE && (status = hf__txn_load_queue(txn)) == HF_OK)
        status = decide(txn, request);
    if (status != HF_OK)
        return hf__txn_rollback(txn, status);
    hf__place *place = hf__queue_find(&txn->queue, &claim->id);
    if (place != NULL) /* otherwise the old ticket stays, since a rollback may bring its row back */
        claim->cookie = place->ticket;
    status = hf__txn_commit(txn);
    if (status != HF_OK)
        return status;
    if (request->verdict.answer != HF_REFUSED || place == NULL)
        txn->hooks->remove_waiter(txn->owner, claim);
    request->attempt.released = request->verdict.answer == HF_GRANTED && place == NULL;
    if (request->verdict.answer == HF_GRANTED && place != NULL && !place->fresh)
        wake_successor(txn, place);
    return HF_OK;
}
