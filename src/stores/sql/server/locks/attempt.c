/* SPDX-License-Identifier: MIT */
/*
 * The attempt operation. A *round* adds the claim to the queue, or reads the queue up to the claim's ticket, and then
 * decides. To add a claim takes one round trip, which draws a ticket, joins if the conditions hold, commits, and reads
 * the queue. A claim that is already queued only reads, and the client sums the weights.
 *
 * If a queued claim fits, it renews its row. That proves that the row still existed after the read. The claim still
 * fits then, because the sum of the weights ahead of it can only shrink.
 *
 * Rounds can decide every attempt. The other ways only save work, and leave the attempt to the rounds if they fail:
 *
 *   try_uncontended()         a new claim on a name that is probably idle joins without reading the queue
 *   try_stay()                a waiter far back checks that it is still blocked
 *   try_enter()               a woken waiter renews its row on the condition that it fits
 *   hf__db_attempt_settle()   a group has done one of these, or the first round, for many attempts in one round trip
 *
 * For a claim with `once`, the same round trips count the try and end by reading the mark. Whichever way has decided,
 * a mark that refuses the claim overrides the verdict, in conclude().
 */
#include "stores/sql/server/locks/attempt.h"

#include <sys/param.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/time/clock.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/locks/marks.h"
#include "stores/sql/server/locks/notify.h"
#include "stores/sql/server/locks/refusal.h"
#include "stores/sql/server/locks/release.h"
#include "stores/sql/server/locks/uncontended.h"

#define ROUNDS_MAX 8
#define RESERVED_TRIPS 4 /* to read the queue, delete expired claims, notify, and join again */

typedef hf__db_attempt_state attempt_state;

typedef enum next_step : unsigned char {
    DONE,       /* the status is HF_OK, and the request has its verdict unless the mark refuses the claim */
    FAILED,     /* the status and the request's error say why */
    READ_AGAIN, /* the claim has a ticket, and a round must read the queue */
    JOIN_AGAIN, /* the claim is not known to be in the queue, and a round must add it */
} next_step;

static bool needs_round(next_step step)
{
    return step == READ_AGAIN || step == JOIN_AGAIN;
}

/* ---- Round trips ------------------------------------------------------------------------------------------------- */

static bool fail(attempt_state *op, int status, const char *message)
{
    op->status = hf__fail(&op->request->err, status, "%s", message);
    return false;
}

static hf__sql_value name_of(const attempt_state *op)
{
    return HF__BYTES(op->claim->name, op->claim->name_len);
}

/* The rows of the queue, of a span and of the mark differ in their number of columns. */
static bool on_row(void *arg, const hf__sql_value *columns, int count)
{
    attempt_state *op = arg;

    hf__db_stay_row(&op->stay, columns, count);
    return hf__db_queue_row(&op->q, columns, count) && hf__sql_mark_row(&op->mark, columns, count);
}

static void discard_rows(void *arg)
{
    attempt_state *op = arg;

    hf__db_queue_restart(&op->q);
    hf__sql_mark_clear(&op->mark);
}

/* The claim has a ticket, but has never been refused. So it is granted, perhaps as a plain mutex (contract 30). */
static bool is_granted_before(const attempt_state *op)
{
    return op->claim->cookie != 0 && op->request->attempt.place_until_us == 0;
}

/* Runs the batch, and reads the mark last: a predecessor that has left the queue has written it by then. */
static bool round_trip(attempt_state *op, hf__reply *reply)
{
    hf__sql_value name = name_of(op);

    HF_ASSERT(op->conn != nullptr, "an attempt that a group settles sends nothing");
    reply->row = on_row;
    reply->arg = op;
    reply->restart = discard_rows;
    discard_rows(op);
    if (op->claim->once != NULL && is_granted_before(op))
        hf__batch_add(&op->batch, HF__DB_PROVE_RIGHTS, NULL, 0);
    if (op->claim->once != NULL)
        hf__batch_add(&op->batch, HF__DB_MARK, &name, 1);
    op->status = hf__db_round_trip(op->db, op->conn, &op->batch, op->request->deadline_us, reply, &op->request->err);
    if (op->status == HF_OK)
        op->status = hf__sql_mark_status(&op->mark, &op->request->err);
    return op->status == HF_OK;
}

/* The batch ends with a statement that reads the queue. */
static bool read_queue(attempt_state *op, hf__reply *reply)
{
    op->wake_count = hf__db_waiters_wake_count(&op->db->waiters);
    if (!round_trip(op, reply))
        return false;
    if (op->q.failed)
        return fail(op, HF_EEXHAUSTED, "out of memory while reading the claims of a name");
    hf__db_record_clock(op->db, op->q.now_us);
    return true;
}

static bool counts_tries(const attempt_state *op)
{
    return op->claim->once != NULL && op->claim->once->counted;
}

static bool is_alone(const attempt_state *op)
{
    return op->q.queue.count == 1 && op->q.tombstones == 0;
}

/* Whether the mark that was read last refuses the claim. */
static bool is_marked(const attempt_state *op)
{
    return hf__mark_refuses(op->mark.found, op->claim,
                            op->joining == HF__DB_FOUND_IDLE || op->request->verdict.answer == HF_GRANTED);
}

/* The positions of a join's statements in its batch. */
typedef struct join_statements {
    size_t create_row, ticket, join;
} join_statements;

/* On a name that is done or given up, the batch writes nothing. A claim that could not complete does not join. */
static join_statements add_join(attempt_state *op, bool create_row)
{
    const hf_once_terms *once = op->claim->once;
    hf__sql_value        args[] = {name_of(op), once != NULL ? HF__BYTES(once->digest, HF_DIGEST_SIZE) : HF__NUMBER(0),
                                   HF__NUMBER(once != NULL ? once->tries : 0),
                                   HF__BYTES(op->claim->id.bytes, sizeof op->claim->id.bytes)};
    join_statements      at = {.create_row = op->batch.count};

    if (create_row)
        hf__batch_add(&op->batch, once != NULL ? HF__DB_CREATE_ROW_ONCE : HF__DB_CREATE_ROW, args, 4);
    hf__batch_add(&op->batch, HF__DB_BEGIN, NULL, 0);
    at.ticket = op->batch.count;
    hf__batch_add(&op->batch, once != NULL ? HF__DB_TICKET_ONCE : HF__DB_TICKET, args, 4);
    at.join = op->batch.count;
    hf__db_add_join(op->db, op->conn, &op->batch, op->request, HF__DB_JOIN);
    if (counts_tries(op))
        hf__db_add_write_mark(&op->batch, HF__DB_COUNT_TRY, op->request);
    if (once != NULL)
        hf__batch_add(&op->batch, HF__DB_PROVE_RIGHTS, NULL, 0);
    hf__batch_add(&op->batch, HF__DB_COMMIT, NULL, 0);
    hf__batch_add(&op->batch, HF__DB_QUEUE, args, 1);
    return at;
}

/* Takes one round trip even for a new name: if this client has not seen the name, the batch creates its row. Names
 * with `once` are mostly new, so they stay out of the hints. */
static bool join(attempt_state *op)
{
    bool once = op->claim->once != NULL, create_row = once || !hf__db_has_seen(op->db, op->claim);

    for (int rounds = 0; rounds < ROUNDS_MAX; rounds++, create_row = true) {
        int64_t   changed[6] = {0};
        hf__reply reply = {.changed = changed, .capacity = 6};
        hf__batch_clear(&op->batch);
        join_statements at = add_join(op, create_row);
        if (!read_queue(op, &reply))
            return false;
        op->doubt = op->doubt || reply.in_doubt;
        bool has_ticket = changed[at.ticket] > 0;
        if (!has_ticket && op->q.queue.count == 0)
            op->joining = HF__DB_FOUND_IDLE;
        else
            op->joining = changed[at.join] == 1 ? HF__DB_JOINED : HF__DB_NOT_JOINED;
        if (!has_ticket && !is_marked(op))
            continue; /* the row is missing, or a sweep has just deleted it */
        if (!once && create_row)
            hf__db_count_unknown_name(op->db, changed[at.create_row] == 1);
        if (!once)
            hf__db_update_hint(op->db, op->claim, hf__db_has_just_joined(op) && is_alone(op));
        return true;
    }
    return fail(op, HF_EUNREACHABLE, "the lock's row keeps being deleted by another client");
}

static bool read_ahead(attempt_state *op, int64_t ticket)
{
    hf__sql_value args[] = {name_of(op), HF__NUMBER(ticket)};
    hf__reply     reply = {.changed = NULL};

    HF_ASSERT(ticket != 0, "only a claim with a ticket reads the claims ahead of it");
    op->joining = HF__DB_NOT_JOINED;
    hf__batch_clear(&op->batch);
    hf__batch_add_read(&op->batch, HF__DB_AHEAD, args, 2);
    return read_queue(op, &reply);
}

/* Deletes the expired claims and wakes their successors. */
static bool reap(attempt_state *op)
{
    hf__sql_value name = name_of(op);
    hf__reply     reply = {.row = NULL};

    hf__batch_clear(&op->batch);
    hf__batch_add(&op->batch, HF__DB_REAP, &name, 1);
    for (size_t i = 0; i < op->q.queue.count; i++) {
        if (op->q.queue.places[i].expires_us <= op->q.now_us)
            hf__db_add_unlock(op->db, &op->batch, &op->q.queue.places[i]);
    }
    op->status = hf__db_round_trip(op->db, op->conn, &op->batch, op->request->deadline_us, &reply, &op->request->err);
    if (op->status != HF_OK)
        return false;
    for (size_t i = 0; i < op->q.queue.count; i++) {
        if (op->q.queue.places[i].expires_us <= op->q.now_us)
            hf__db_waiters_wake(&op->db->waiters, op->db->base.env, op->claim->name, op->claim->name_len,
                                op->q.queue.places[i].ticket);
    }
    hf__db_notify(op->db, op->conn, &op->batch, op->claim->name, op->claim->name_len, true, op->request->deadline_us);
    return true;
}

static void add_renew(attempt_state *op, int64_t ticket, bool enters)
{
    hf__sql_value args[] = {name_of(op), HF__NUMBER(ticket), HF__BYTES(op->claim->id.bytes, sizeof op->claim->id.bytes),
                            HF__NUMBER(hf__after_ms(0, op->claim->lease_ms)), HF__NUMBER(enters)};

    hf__batch_add(&op->batch, HF__DB_RENEW, args, 5);
}

/* Returns 1 if the row was renewed, 0 if it is gone, and -1 on failure. A semaphore's waiter releases its named lock
 * when it enters, because its successor then becomes the first waiter. */
static int renew(attempt_state *op, const hf__place *place, bool enters)
{
    bool      passes_on = enters && op->claim->kind == HF_KIND_SEMAPHORE;
    int64_t   changed[2] = {0};
    hf__reply reply = {.changed = changed, .capacity = 2};

    hf__batch_clear(&op->batch);
    add_renew(op, place->ticket, enters);
    if (passes_on)
        hf__db_add_own_unlock(op->db, &op->batch, op->claim); /* a group may have cleared only `bell` */
    op->status = hf__db_round_trip(op->db, op->conn, &op->batch, op->request->deadline_us, &reply, &op->request->err);
    if (op->status != HF_OK)
        return -1;
    if (passes_on && changed[0] > 0)
        hf__db_waiters_wake(&op->db->waiters, op->db->base.env, op->claim->name, op->claim->name_len, place->ticket);
    return changed[0] > 0;
}

static void grant_entered(attempt_state *op)
{
    HF_ASSERT(op->claim->cookie != 0, "only a claim that is queued can enter");
    op->request->verdict = (hf_verdict){
        .answer = HF_GRANTED, .fence = hf__cookie_ticket(op->claim->cookie), .lease_ms = op->claim->lease_ms};
    op->request->attempt.tries = hf__mark_tries_with(op->mark.found, op->claim);
}

/* Renews the claim on the condition that it fits, without reading the queue. This is the shortcut of a woken waiter.
 * Semaphores skip it, because they must also release their named lock. */
static bool try_enter(attempt_state *op)
{
    bool      counts = counts_tries(op);
    int64_t   changed[2] = {0};
    hf__reply reply = {.changed = changed, .capacity = 2};

    hf__batch_clear(&op->batch);
    if (counts)
        hf__batch_add(&op->batch, HF__DB_BEGIN, NULL, 0);
    hf__db_add_enter(&op->batch, op->claim, op->claim->lease_ms);
    if (counts) {
        hf__db_add_write_mark(&op->batch, HF__DB_COUNT_TRY, op->request);
        hf__batch_add(&op->batch, HF__DB_COMMIT, NULL, 0);
    }
    if (!round_trip(op, &reply) || changed[counts ? 1 : 0] == 0 || hf__mark_must_count(op->mark.found, op->claim))
        return false;
    grant_entered(op);
    return true;
}

/* ---- Deciding ---------------------------------------------------------------------------------------------------- */

static next_step decide_absent(attempt_state *op)
{
    const hf_request *request = op->request;
    const hf__place  *other = hf__queue_conflict(&op->q.queue, op->claim);
    bool              fits = hf__queue_admits(&op->q.queue, op->claim, NULL);

    if (other != NULL) {
        op->request->verdict.holder = op->q.holder;
        hf__answer_conflict(op->request, hf__place_demand(other));
        return DONE;
    }
    if (request->not_after_us > 0 && op->q.now_us > request->not_after_us) {
        op->request->attempt.late = true;
        fail(op, HF_EUNREACHABLE, "the attempt reached the database after its deadline");
        return FAILED;
    }
    if (request->attempt.queue || (fits && op->rounds == 0))
        return JOIN_AGAIN; /* the blockers have left meanwhile; a no-wait claim retries only once */
    hf__db_refuse(op, NULL);
    return DONE;
}

/* A waiter that is woken often need not renew its place each time. */
static bool is_stale(const attempt_state *op, int64_t left_us)
{
    return left_us < hf__after_ms(0, op->claim->lease_ms) / 6 * 5;
}

/* A new claim for permits may have been blocked between its commit and its read of the queue. A successor that saw it
 * then waits for it to enter. With NOTIFY, the release has woken that successor already. */
static bool may_be_awaited(const attempt_state *op, const hf__place *place)
{
    const hf__queue *queue = &op->q.queue;

    if (op->claim->kind != HF_KIND_SEMAPHORE || op->db->has_notify || op->joining == HF__DB_JOINED_AS_HOLDER)
        return false;
    return place + 1 < queue->places + queue->count;
}

static next_step decide_present(attempt_state *op, hf__place *place)
{
    bool    granted = hf__queue_granted(&op->q.queue, place);
    int64_t left_ms = hf__ms_until(place->expires_us, op->q.now_us);
    bool    counts = granted && hf__mark_must_count(op->mark.found, op->claim);
    bool    renews = hf__db_has_just_joined(op) ? granted && may_be_awaited(op, place)
                                                : granted || is_stale(op, place->expires_us - op->q.now_us);
    int     renewed = 1;

    if (op->conn == NULL && (counts || renews))
        return READ_AGAIN;
    if (counts)
        return try_enter(op) ? DONE : op->status == HF_OK ? JOIN_AGAIN : FAILED;
    if (renews) {
        renewed = renew(op, place, granted);
        if (renewed > 0 && op->claim->lease_ms > left_ms) {
            left_ms = op->claim->lease_ms;
            place->expires_us = hf__after_ms(op->q.now_us, left_ms);
        }
    }
    if (renewed <= 0)
        return renewed < 0 ? FAILED : JOIN_AGAIN;
    if (!granted) {
        bool missed = hf__db_refuse(op, place);
        return missed && op->conn != NULL && op->rounds + 2 < ROUNDS_MAX ? READ_AGAIN : DONE;
    }
    op->request->verdict = (hf_verdict){.answer = HF_GRANTED, .fence = place->ticket, .lease_ms = left_ms};
    op->request->attempt.tries = hf__mark_tries_with(op->mark.found, op->claim);
    return DONE;
}

static void set_cookie(attempt_state *op, const hf__place *place)
{
    if (place == NULL)
        op->claim->cookie = 0;
    else if (hf__db_has_just_joined(op))
        op->claim->cookie = hf__cookie(place->ticket, is_alone(op), op->number);
    else if (hf__cookie_ticket(op->claim->cookie) != place->ticket)
        op->claim->cookie = hf__cookie(place->ticket, false, HF__POOL_ANY); /* connection unknown */
    if (place != NULL && op->doubt)
        op->claim->cookie |= HF__COOKIE_DOUBT;
}

static next_step decide(attempt_state *op)
{
    hf__place *place = hf__queue_find(&op->q.queue, &op->claim->id);

    if (is_marked(op)) {
        set_cookie(op, place);
        return DONE; /* see conclude() */
    }
    /* A break may follow the join at once. */
    if (op->q.tombstone && (op->request->attempt.place_until_us != 0 || hf__db_has_just_joined(op))) {
        fail(op, HF_CANCELLED, "the claim was broken while it waited");
        return FAILED;
    }
    if (op->q.tombstone || hf__sql_was_released(place)) {
        fail(op, HF_EUNREACHABLE, "the claim was released");
        return FAILED;
    }
    set_cookie(op, place);
    if (hf__db_queue_expired(&op->q, place)) {
        bool mine = place != NULL && place->expires_us <= op->q.now_us;
        if (op->conn == NULL)
            return READ_AGAIN;
        if (!reap(op))
            return FAILED;
        return place == NULL || mine ? JOIN_AGAIN : READ_AGAIN;
    }
    if (place == NULL)
        return decide_absent(op);
    return decide_present(op, place);
}

/* Returns false if the waiter must read the queue after all. */
static bool decide_stay(attempt_state *op)
{
    const hf__db_stay *stay = &op->stay;

    op->request->attempt.may_stay = false;
    if (!hf__db_stay_is_blocked(stay) || is_stale(op, stay->own_end_us - stay->now_us) || is_marked(op))
        return false;
    hf__db_refuse_staying(op);
    return true;
}

static bool try_stay(attempt_state *op)
{
    if (!hf__db_stay_begin(op->db, op->request, &op->stay))
        return false;
    hf__batch_clear(&op->batch);
    add_renew(op, hf__cookie_ticket(op->claim->cookie), false);
    hf__db_stay_add(&op->batch, &op->stay, op->claim, 0);
    return round_trip(op, &(hf__reply){.changed = NULL}) && decide_stay(op);
}

/* Contract 22: a claim that has a row and was not refused is probably granted, and only needs its try counted. */
static bool only_counts(const attempt_state *op)
{
    return counts_tries(op) && is_granted_before(op);
}

/* Whether the queue that was just read has neither the claim nor its tombstone. */
static bool has_lost_its_place(const attempt_state *op)
{
    return hf__queue_find(&op->q.queue, &op->claim->id) == NULL && !op->q.tombstone;
}

/* The claim then joins at once, even if this attempt has no time left for that. */
static void forget_ticket(attempt_state *op)
{
    if (!op->doubt)
        op->claim->cookie = 0;
}

static bool try_uncontended(attempt_state *op)
{
    int64_t last;
    bool    granted;

    if (op->claim->cookie != 0 || op->claim->once != NULL || !hf__db_take_uncontended_hint(op->db, op->claim, &last))
        return false;
    op->status = hf__db_uncontended_join(op->db, op->conn, &op->batch, op->request, last, &granted);
    op->doubt = op->doubt || op->conn->in_doubt;
    if (granted && op->doubt)
        op->claim->cookie |= HF__COOKIE_DOUBT;
    return granted;
}

/* Returns true if a shortcut has decided the attempt, or has failed. */
static bool try_shortcuts(attempt_state *op)
{
    if (try_uncontended(op) || op->status != HF_OK)
        return true;
    if (try_stay(op) || op->status != HF_OK)
        return true;
    return (op->woken || only_counts(op)) && (try_enter(op) || op->status != HF_OK);
}

static next_step run_round(attempt_state *op, next_step step)
{
    if (step == READ_AGAIN) {
        if (!read_ahead(op, hf__cookie_ticket(op->claim->cookie)))
            return FAILED;
        if (!has_lost_its_place(op))
            return decide(op);
        forget_ticket(op);
    }
    return join(op) ? decide(op) : FAILED;
}

/* Repeats the round while the queue changes under it, up to ROUNDS_MAX times. */
static void run(attempt_state *op)
{
    next_step step = op->claim->cookie != 0 ? READ_AGAIN : JOIN_AGAIN;

    if (try_shortcuts(op))
        return;
    for (; op->rounds < ROUNDS_MAX && needs_round(step); op->rounds++) {
        step = run_round(op, step);
        HF_ASSERT((step == FAILED) == (op->status != HF_OK), "a round fails if and only if it sets a status");
    }
    if (needs_round(step))
        fail(op, HF_EUNREACHABLE, "the lock's queue kept changing during the attempt");
}

/* The first claim with `once` adds the table of marks to an older database. */
static void run_with_marks(attempt_state *op)
{
    run(op);
    if (op->conn->error_class == HF__ERROR_NO_TABLE && op->db->create) {
        op->status = hf__db_create_marks(op->db, op->conn, &op->batch, op->request);
        if (op->status == HF_OK)
            run(op);
    }
    hf__db_explain_marks(op->db, op->conn, op->status, &op->request->err);
}

/* Contract 15: the mark overrides the queue's verdict. The release takes a connection of its own. */
static int answer_marked(attempt_state *op)
{
    hf_request release = {.verb = HF_VERB_RELEASE, .claim = op->claim, .deadline_us = op->request->deadline_us};
    int        status = op->claim->cookie != 0 ? hf__db_release(op->db, &release) : HF_OK;

    if (status != HF_OK) {
        op->request->err = release.err;
        return status;
    }
    op->claim->cookie = 0;
    hf__answer_marked(op->request, op->mark.found);
    return HF_OK;
}

/* The core forgets a claim that has no place. If a copy of the attempt may still arrive, the request fails instead,
 * so that the core releases the claim. */
static void fail_if_in_doubt(attempt_state *op)
{
    if (op->status == HF_OK && op->doubt && op->claim->cookie == 0)
        fail(op, HF_EUNREACHABLE, "the connection to the lock database was lost, and the attempt may still arrive");
}

/* Contract 37. A ticket is the time of its claim, or above. It shows if the clock was set back since the last read. */
static void tell_time(const attempt_state *op)
{
    int64_t now_us = hf__db_clock_us(&op->db->base), ticket = op->request->verdict.fence;

    op->request->attempt.clock_ms = (ticket > 0 ? MIN(now_us, ticket) : now_us) / HF_US_PER_MS;
}

/* The last step of every attempt that has begun. It must not have a connection. */
static int conclude(attempt_state *op, bool marked)
{
    if (op->status == HF_OK && marked)
        op->status = answer_marked(op);
    HF_ASSERT(op->status != HF_OK || op->request->verdict.answer != HF_GRANTED ||
                  op->request->verdict.fence == hf__cookie_ticket(op->claim->cookie),
              "a grant's fence is the ticket in its cookie");
    hf__db_unregister_unless_queued(op);
    tell_time(op);
    return op->status;
}

/* A woken waiter gets a connection before new claims. */
static hf__pool_wish wish_of(const attempt_state *op)
{
    hf__pool_wish wish = {
        .number = HF__POOL_ANY, .urgent = op->woken, .last = op->db->named_locks && op->claim->cookie != 0};

    if (op->claim->kind == HF_KIND_SEMAPHORE)
        wish.number = hf__db_conn_of(op->db, op->claim);
    if (wish.number == HF__POOL_ANY)
        wish.name = hf__db_name_hash(op->claim->name, op->claim->name_len);
    return wish;
}

/* A waiter may need several round trips, and the core repeats it. If a crowd of them waited for connections until their
 * deadlines, each would have time for its first round trip only, and none would ever finish. */
static int64_t checkout_deadline_us(const attempt_state *op)
{
    int64_t deadline_us = op->request->deadline_us, trip_us = atomic_load(&op->db->trip_us);

    if (op->claim->cookie == 0)
        return deadline_us;
    return deadline_us - MIN(RESERVED_TRIPS * trip_us, MAX(deadline_us - hf__now_us(), 0) / 3 * 2);
}

int hf__db_attempt(hf__db *db, hf_request *request)
{
    hf_claim     *claim = request->claim;
    attempt_state op = {.db = db, .request = request, .claim = claim, .q = {.id = &claim->id}};

    op.status = hf__claim_check_weight(claim, &request->err);
    if (op.status != HF_OK)
        return op.status;
    op.doubt = hf__cookie_in_doubt(claim->cookie);
    op.woken = hf__db_was_woken(db, claim);
    op.status = hf__db_checkout_for(db, wish_of(&op), checkout_deadline_us(&op), &op.conn, &op.batch, &request->err);
    if (op.status != HF_OK)
        return op.status;
    op.number = op.conn->number;
    op.conn->attempts = true;
    if (claim->once != NULL)
        run_with_marks(&op);
    else
        run(&op);
    fail_if_in_doubt(&op);
    hf__db_checkin(db, op.conn, &op.batch);
    op.status = conclude(&op, is_marked(&op));
    hf__sql_mark_clear(&op.mark);
    hf__queue_free(&op.q.queue);
    return op.status;
}

/* ---- After a group's round trip ---------------------------------------------------------------------------------- */

/* A new claim has just joined if its whole lease lies after the start of the batch. A queued claim that has lost its
 * row joins again. An empty queue does not prove the name idle: the group may have skipped another client's join. */
static next_step decide_seen(attempt_state *op, const hf__db_sighting *seen)
{
    const hf__place *place = hf__queue_find(&op->q.queue, &op->claim->id);

    if (seen->sight == HF__DB_SAW_NOTHING)
        return JOIN_AGAIN;
    if (seen->sight == HF__DB_SAW_SPAN)
        return decide_stay(op) ? DONE : READ_AGAIN;
    if (seen->entered && op->claim->cookie != 0 && !hf__mark_must_count(op->mark.found, op->claim)) {
        grant_entered(op);
        return DONE;
    }
    if (seen->sight == HF__DB_SAW_ENTRY) {
        hf__db_forget_wake(op);
        return is_marked(op) ? DONE : READ_AGAIN;
    }
    if (op->claim->cookie != 0 && place == NULL) {
        if (has_lost_its_place(op))
            forget_ticket(op);
        return JOIN_AGAIN;
    }
    if (op->claim->cookie == 0 && place != NULL &&
        place->expires_us >= hf__after_ms(seen->started_us, op->claim->lease_ms))
        op->joining = seen->entered ? HF__DB_JOINED_AS_HOLDER : HF__DB_JOINED;
    return decide(op);
}

/* Only a lone attempt can find that a name is given up. */
static bool may_join_in_group(const attempt_state *op)
{
    return op->claim->cookie == 0 && !hf__mark_refuses(op->mark.found, op->claim, true);
}

hf__db_progress hf__db_attempt_settle(hf__db *db, hf_request *request, const hf__db_sighting *seen)
{
    hf_claim     *claim = request->claim;
    attempt_state op = {.db = db,
                        .request = request,
                        .claim = claim,
                        .number = seen->conn,
                        .q = seen->q,
                        .stay = seen->stay,
                        .mark = seen->mark,
                        .doubt = hf__cookie_in_doubt(claim->cookie) || (seen->in_doubt && claim->cookie == 0),
                        .wake_count = seen->wake_count};
    next_step     step = decide_seen(&op, seen);
    bool          marked = step == DONE && is_marked(&op);
    bool          skipped = seen->sight == HF__DB_SAW_QUEUE ? step == JOIN_AGAIN && may_join_in_group(&op)
                                                            : seen->sight != HF__DB_SAW_NOTHING;

    fail_if_in_doubt(&op);
    if (op.status == HF_OK && (step != DONE || (marked && claim->cookie != 0))) {
        request->verdict = (hf_verdict){.answer = HF_REFUSED};
        return marked ? HF__DB_ATTEMPT_MARKED : skipped ? HF__DB_ATTEMPT_SKIPPED : HF__DB_ATTEMPT_OPEN;
    }
    request->status = conclude(&op, marked);
    return HF__DB_ATTEMPT_SETTLED;
}
