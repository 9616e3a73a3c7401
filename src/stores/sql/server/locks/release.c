/* SPDX-License-Identifier: MIT */
/*
 * The release and break operations. A release deletes the claim's row first and notifies afterwards. A waiter that
 * joined before the delete is notified. A waiter that joined later has read the queue without the row.
 */
#include "stores/sql/server/locks/release.h"

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/locks/marks.h"
#include "stores/sql/server/locks/notify.h"
#include "stores/sql/server/locks/queue.h"
#include "stores/sql/server/locks/uncontended.h"

/* A tombstone outlives the attempt's time limit by this margin, since the server's clock may be set back. */
#define TOMBSTONE_US (60 * HF_US_PER_S)

typedef struct release_state {
    hf__db      *db;
    hf_request  *request;
    const char  *name;
    size_t       len;
    hf__db_conn *conn;
    hf__batch    batch;
    size_t       unlocks; /* number of trailing statements whose results are not needed */
    hf__db_wakes wakes;
} release_state;

/* ---- Round trips ------------------------------------------------------------------------------------------------- */

/* A mark or a kept claim that a switchover loses would let work run again. So those releases read their whole reply,
 * whose end tells whether the server was made read-only meanwhile. */
static size_t read_limit_of(const release_state *op)
{
    const hf_request *request = op->request;

    if (op->db->has_notify ||
        (request->verb == HF_VERB_RELEASE && (request->release.complete || request->release.keep_ms > 0)))
        return 0;
    return op->batch.count - op->unlocks;
}

/* Runs the batch, followed by the notification of the waiters that it unblocks. */
static int round_trip(release_state *op, int64_t *changed, size_t capacity, bool first)
{
    hf__reply reply = {.row = hf__db_wakes_row,
                       .arg = &op->wakes,
                       .restart = hf__db_wakes_restart,
                       .changed = changed,
                       .capacity = capacity,
                       .read_limit = read_limit_of(op)};

    hf__db_wakes_restart(&op->wakes);
    reply.required = op->batch.count; /* NOTIFY may fail; the waiters then retry on their timers */
    hf__db_add_notify(op->db, &op->batch, op->name, op->len, first);
    return hf__db_round_trip(op->db, op->conn, &op->batch, op->request->deadline_us, &reply, &op->request->err);
}

static int read_queue(release_state *op, hf__db_queue *q)
{
    hf__batch_clear(&op->batch);
    return hf__db_read_queue(op->db, op->conn, &op->batch, op->request, HF__BYTES(op->name, op->len), q);
}

/* ---- Release ----------------------------------------------------------------------------------------------------- */

#define OWN_ARGS(op, ticket)                                                                                           \
    HF__BYTES((op)->name, (op)->len), HF__NUMBER(ticket),                                                              \
        HF__BYTES((op)->request->claim->id.bytes, sizeof(op)->request->claim->id.bytes)

static void add_own_unlock(release_state *op)
{
    op->unlocks = op->batch.count;
    hf__db_add_own_unlock(op->db, &op->batch, op->request->claim);
    op->unlocks = op->batch.count - op->unlocks;
}

/* If no live row is found, an expired one may exist, and is deleted too. If the batch was resent after a lost
 * connection, the first copy may have deleted the row. A missing row then does not mean that the lock was lost. */
static int remove_claim(release_state *op, int64_t ticket)
{
    hf__sql_value args[] = {OWN_ARGS(op, ticket)};
    int64_t       changed[2] = {0};
    int           status;

    if (hf__cookie_uncontended(op->request->claim->cookie)) {
        status = hf__db_uncontended_leave(op->db, op->conn, &op->batch, op->request, &op->wakes);
        if (status != HF_OK || op->request->verdict.found)
            return status;
    }
    hf__batch_clear(&op->batch);
    hf__batch_add(&op->batch, HF__DB_DELETE, args, 3);
    add_own_unlock(op);
    status = round_trip(op, changed, 1, false);
    if (status != HF_OK)
        return status;
    op->request->verdict.found = changed[0] > 0 || op->conn->in_doubt;
    if (changed[0] > 0)
        return HF_OK;
    hf__batch_clear(&op->batch);
    op->unlocks = 0;
    hf__batch_add(&op->batch, HF__DB_CLEAR, args, 3);
    return round_trip(op, changed, 1, false);
}

static bool may_come_late(const hf_request *request)
{
    return request->release.unanswered || hf__cookie_in_doubt(request->claim->cookie);
}

/* The server time until which a late attempt may still be accepted. The core does not know of attempts that this
 * store resent within one call. Their limit is at most one server timeout away. */
static int64_t late_until_us(const release_state *op)
{
    int64_t until_us = op->request->release.unanswered ? op->request->not_after_us : 0, resent_until_us;

    if (!hf__cookie_in_doubt(op->request->claim->cookie))
        return until_us;
    resent_until_us = hf__after_ms(hf__db_clock_us(&op->db->base), op->db->base.env->server_timeout_ms);
    return resent_until_us > until_us ? resent_until_us : until_us;
}

/* If an attempt may still be in flight (contract 3), the claim is replaced with a tombstone: a row of weight 0 with its
 * id, which stays as long as that attempt could be accepted. With `uncount`, the same transaction takes the try back.
 * It does so after the delete, which waits for an attempt that is counting. For a resent batch, see remove_claim(). */
static int remove_under_row_lock(release_state *op, int64_t ticket, bool uncount)
{
    enum { TICKET = 2, DELETED = 3, STATEMENTS = 8 };
    int64_t       until_us = late_until_us(op) + TOMBSTONE_US;
    hf__sql_value args[] = {OWN_ARGS(op, ticket)};
    hf__sql_value tombstone[] = {args[0], args[2], HF__NUMBER(until_us)};
    int64_t       changed[STATEMENTS] = {0};
    int           status;

    hf__batch_clear(&op->batch);
    hf__batch_add(&op->batch, HF__DB_CREATE_ROW, args, 1);
    hf__batch_add(&op->batch, HF__DB_BEGIN, NULL, 0);
    hf__batch_add(&op->batch, HF__DB_TICKET, args, 1);
    hf__batch_add(&op->batch, HF__DB_DELETE, args, 3);
    hf__batch_add(&op->batch, HF__DB_CLEAR, args, 3);
    if (may_come_late(op->request))
        hf__batch_add(&op->batch, HF__DB_TOMBSTONE, tombstone, 3);
    if (uncount)
        hf__db_add_write_mark(&op->batch, HF__DB_UNCOUNT_TRY, op->request);
    hf__batch_add(&op->batch, HF__DB_COMMIT, NULL, 0);
    add_own_unlock(op);
    status = round_trip(op, changed, STATEMENTS, false);
    op->request->verdict.found = changed[DELETED] > 0 || op->conn->in_doubt;
    if (status == HF_OK && changed[TICKET] == 0) /* a sweep deleted the row before it was locked */
        return hf__fail(&op->request->err, HF_EUNREACHABLE,
                        "the lock database %s: another client deleted the lock's row during the release", op->db->url);
    return status;
}

/* How long a kept claim stays. Its row also acts as a tombstone, so it must outlast any late attempt. */
static int64_t keep_us(const release_state *op)
{
    int64_t keep_us = hf__after_ms(0, op->request->release.keep_ms), late_us = late_until_us(op);

    if (late_us > 0)
        late_us -= hf__db_clock_us(&op->db->base);
    return late_us > keep_us ? late_us : keep_us;
}

/* Keeps or downgrades the claim. The row stays without its named lock, and its successors reread the queue. A
 * short keep may have ended before the batch was resent. */
static int keep_or_downgrade(release_state *op, int64_t ticket)
{
    hf_request   *request = op->request;
    hf__sql_value args[] = {OWN_ARGS(op, ticket), HF__NUMBER(keep_us(op))};
    int64_t       changed[1] = {0};
    int           status;

    hf__batch_clear(&op->batch);
    hf__batch_add(&op->batch, request->release.to_shared ? HF__DB_SHARE : HF__DB_KEEP, args,
                  request->release.to_shared ? 3 : 4);
    add_own_unlock(op);
    status = round_trip(op, changed, 1, true);
    request->verdict.found = changed[0] > 0 || (op->conn->in_doubt && !request->release.to_shared);
    return status;
}

/* Returns the index of the statement that writes the mark. */
static size_t add_completion(release_state *op, int64_t ticket)
{
    hf__sql_value args[] = {OWN_ARGS(op, ticket)};

    if (op->batch.dialect->has_writable_cte) {
        hf__db_add_write_mark(&op->batch, HF__DB_MARK_DONE, op->request);
        return 0;
    }
    hf__batch_add(&op->batch, HF__DB_BEGIN, NULL, 0);
    hf__db_add_enter(&op->batch, op->request->claim, 0);
    hf__db_add_write_mark(&op->batch, HF__DB_MARK_DONE, op->request);
    hf__batch_add(&op->batch, HF__DB_CLEAR, args, 3);
    hf__batch_add(&op->batch, HF__DB_COMMIT, NULL, 0);
    return 2;
}

/* Contract 17. If this batch writes no mark, an earlier copy of the request may have. */
static int complete(release_state *op, int64_t ticket, bool late)
{
    enum { STATEMENTS = 5 };
    hf_request *request = op->request;
    size_t      marked = add_completion(op, ticket);
    int64_t     changed[STATEMENTS] = {0};
    int         status;

    add_own_unlock(op);
    status = round_trip(op, changed, STATEMENTS, false);
    if (status == HF_OK && late)
        status = remove_under_row_lock(op, ticket, false);
    if (status != HF_OK)
        return hf__db_explain_marks(op->db, op->conn, status, &request->err);
    request->verdict.found = changed[marked] > 0;
    return request->verdict.found ? HF_OK : hf__db_find_completion(op->db, op->conn, &op->batch, request);
}

static int release_claim(release_state *op)
{
    hf_request  *request = op->request;
    int64_t      ticket = hf__cookie_ticket(request->claim->cookie);
    bool         late = may_come_late(request);
    hf__db_queue q = {.id = &request->claim->id};
    hf__place   *place;
    bool         present, granted;
    int          status;

    if (request->release.complete)
        return complete(op, ticket, late);
    if (!request->release.to_shared && request->release.keep_ms <= 0)
        return late ? remove_under_row_lock(op, ticket, false) : remove_claim(op, ticket);
    status = read_queue(op, &q);
    place = hf__queue_find(&q.queue, &request->claim->id);
    present = place != NULL;
    granted = present && hf__queue_granted(&q.queue, place);
    ticket = present ? place->ticket : 0;
    hf__queue_free(&q.queue);
    if (status != HF_OK)
        return status;
    if (granted)
        return keep_or_downgrade(op, ticket);
    status = late ? remove_under_row_lock(op, ticket, false) : remove_claim(op, ticket);
    request->verdict.found = request->verdict.found && present; /* the read leaves no doubt */
    return status;
}

/* Contract 23. A user who cannot write marks can still release. */
static int end_try_and_release(release_state *op)
{
    int status;

    if (op->request->release.try_end == HF_TRY_FAILED) {
        status = hf__db_keep_failed_try(op->db, op->conn, &op->batch, op->request);
        return status == HF_OK ? release_claim(op) : status;
    }
    status = remove_under_row_lock(op, hf__cookie_ticket(op->request->claim->cookie), true);
    return hf__db_marks_unavailable(op->conn) ? release_claim(op) : status;
}

/* If a group may have deleted the claim's row already, it has set `found`. A missing row then is no lost lock. */
int hf__db_release(hf__db *db, hf_request *request)
{
    const hf_claim *claim = request->claim;
    release_state   op = {.db = db, .request = request, .name = claim->name, .len = claim->name_len};
    int             number = hf__db_conn_of(db, claim), status;
    bool            deleted = request->verdict.found && !request->release.complete;

    hf__db_waiters_remove(&db->waiters, db->base.env,
                          &claim->id); /* the claim stops waiting even if the release fails */
    status = hf__db_checkout_urgent(db, number, request->deadline_us, &op.conn, &op.batch, &request->err);
    if (status != HF_OK)
        return status;
    status = request->release.try_end != HF_TRY_NONE ? end_try_and_release(&op) : release_claim(&op);
    hf__db_checkin(db, op.conn, &op.batch);
    if (status != HF_OK)
        return status;
    request->verdict.found = request->verdict.found || deleted;
    hf__db_wakes_post(db, &op.wakes, claim->name, claim->name_len);
    hf__db_wake_successors(db, claim);
    return HF_OK;
}

/* ---- Break ------------------------------------------------------------------------------------------------------- */

/* Wakes this client's broken claims and their successors. Other clients notice a break when they renew. */
static void wake_broken(release_state *op, const hf__db_queue *q)
{
    const hf_store_env *env = op->db->base.env;

    for (size_t i = 0; i < q->queue.count; i++) {
        const hf__place *place = &q->queue.places[i];
        if (!place->gone)
            continue;
        if (hf__id_equal(&place->liveness.client, &env->client))
            env->post_claim(env->core, &place->id);
        hf__db_waiters_wake(&op->db->waiters, env, op->name, op->len, place->ticket);
    }
    hf__db_wakes_post(op->db, &op->wakes, op->name, op->len);
}

/* Selects all claims before any is removed, because removing a grant would grant the next claim. */
static void select_broken(hf__db_queue *q, const hf_id *id)
{
    size_t granted = 0;

    while (granted < q->queue.count && hf__queue_granted(&q->queue, &q->queue.places[granted]))
        granted++;
    for (size_t i = 0; i < q->queue.count; i++)
        q->queue.places[i].gone = id != NULL ? hf__id_equal(&q->queue.places[i].id, id) : i < granted;
}

/* A claim that is broken by its id gets a tombstone (rule 14 of <holdfast/store.h>). The waiter finds it, because it
 * retries before its place would have expired. This too runs under the row lock. */
static void add_removal(release_state *op, const hf__db_queue *q, const hf__place *place)
{
    hf__sql_value args[] = {HF__BYTES(op->name, op->len), HF__NUMBER(place->ticket),
                            HF__BYTES(place->id.bytes, sizeof place->id.bytes)};
    int64_t       until_us = place->expires_us > q->now_us ? place->expires_us : q->now_us;
    hf__sql_value tombstone[] = {args[0], args[2], HF__NUMBER(until_us + TOMBSTONE_US)};
    bool          named = op->request->breaking.claim_hex != NULL;

    if (named) {
        hf__batch_add(&op->batch, HF__DB_BEGIN, NULL, 0);
        hf__batch_add(&op->batch, HF__DB_TICKET, args, 1);
    }
    hf__batch_add(&op->batch, HF__DB_CLEAR, args, 3);
    if (named) {
        hf__batch_add(&op->batch, HF__DB_TOMBSTONE, tombstone, 3);
        hf__batch_add(&op->batch, HF__DB_COMMIT, NULL, 0);
    }
}

static int remove_broken(release_state *op, const hf__db_queue *q)
{
    hf__reply reply = {.row = hf__db_wakes_row, .arg = &op->wakes, .restart = hf__db_wakes_restart};
    int64_t   count = 0;
    int       status;

    hf__batch_clear(&op->batch);
    for (size_t i = 0; i < q->queue.count; i++) {
        const hf__place *place = &q->queue.places[i];
        if (!place->gone)
            continue;
        add_removal(op, q, place);
        hf__db_add_unlock(op->db, &op->batch, place);
        count += place->expires_us > q->now_us;
    }
    if (op->batch.count == 0)
        return HF_OK;
    reply.required = op->batch.count;
    hf__db_add_notify(op->db, &op->batch, op->name, op->len, true);
    status = hf__db_round_trip(op->db, op->conn, &op->batch, op->request->deadline_us, &reply, &op->request->err);
    if (status == HF_OK)
        op->request->verdict.removed += count;
    return status;
}

static bool needs_unlock(const hf__db *db, const hf__place *place)
{
    return place->gone && hf__db_has_named_lock(place) && hf__id_equal(&place->liveness.client, &db->base.env->client);
}

/* Only the connection that holds a named lock can release it, so this tries the pool's other connections. If one is
 * not free in time, its named lock is released when the holder notices the break. */
static void unlock_on_other_conns(hf__db *db, int done, const hf__db_queue *q, int64_t deadline_us)
{
    size_t unlocks = 0;

    for (size_t i = 0; i < q->queue.count; i++)
        unlocks += needs_unlock(db, &q->queue.places[i]);
    for (int number = 0; db->named_locks && unlocks > 0 && number < db->pool.size; number++) {
        hf__reply    reply = {.row = NULL};
        hf__db_conn *conn;
        hf__batch    batch;
        if (number == done || hf__db_checkout(db, number, deadline_us, &conn, &batch, NULL) != HF_OK)
            continue;
        for (size_t i = 0; i < q->queue.count; i++)
            if (needs_unlock(db, &q->queue.places[i]))
                hf__db_add_unlock(db, &batch, &q->queue.places[i]);
        if (conn->open)
            (void)hf__db_round_trip(db, conn, &batch, deadline_us, &reply,
                                    NULL); /* their waiters then rely on timers */
        hf__db_checkin(db, conn, &batch);
    }
}

int hf__db_break(hf__db *db, hf_request *request)
{
    release_state op = {.db = db, .request = request, .name = request->name, .len = request->name_len};
    hf__db_queue  q = {.id = NULL};
    hf_id         id;
    int           status, number;

    if (request->breaking.claim_hex != NULL && !hf__id_parse(&id, request->breaking.claim_hex))
        return hf__fail(&request->err, HF_EINVALID, "a claim id must be 32 hexadecimal digits");
    status = hf__db_checkout_patient(db, request->deadline_us, &op.conn, &op.batch, &request->err);
    if (status != HF_OK)
        return status;
    if (request->breaking.forgets) {
        status = hf__db_forget(db, op.conn, &op.batch, request, &id);
        hf__db_checkin(db, op.conn, &op.batch);
        return status;
    }
    status = read_queue(&op, &q);
    if (status == HF_OK) {
        select_broken(&q, request->breaking.claim_hex != NULL ? &id : NULL);
        status = remove_broken(&op, &q);
    }
    number = op.conn->number;
    hf__db_checkin(db, op.conn, &op.batch);
    if (status == HF_OK) {
        unlock_on_other_conns(db, number, &q, hf__db_deadline(db));
        wake_broken(&op, &q);
    }
    hf__queue_free(&q.queue);
    return status;
}
