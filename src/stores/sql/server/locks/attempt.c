/* SPDX-License-Identifier: MIT */
/*
 * The attempt operation. A new claim takes one round trip, which draws a ticket, joins the queue if the conditions
 * hold, commits, and reads the queue. A claim that is already queued only reads, and the client sums the weights.
 *
 * If a queued claim fits, it renews its row. That proves that the row still existed after the read. The claim still
 * fits then, because the sum of the weights ahead of it can only shrink.
 *
 * For a claim with `once`, the same round trips count the try and end by reading the mark.
 */
#include "stores/sql/server/locks/attempt.h"

#include <sys/param.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/locks/marks.h"
#include "stores/sql/server/locks/notify.h"
#include "stores/sql/server/locks/poller.h"
#include "stores/sql/server/locks/release.h"
#include "stores/sql/server/locks/uncontended.h"

#define ROUNDS_MAX 8
#define RESERVED_TRIPS 4 /* to read the queue, delete expired claims, notify, and join again */
#define WOKEN_DIVISOR 4  /* an attempt in the last quarter of the retry interval counts as a timed retry */
#define TICK_MS 250      /* the most by which a place is renewed early, to share a request */

typedef enum next_step { DONE, FAILED, READ_AGAIN, JOIN_AGAIN } next_step;

typedef struct attempt_state {
    hf__db      *db;
    hf_request  *request;
    hf_claim    *claim;
    hf__db_conn *conn;   /* NULL after a group's round trip: no further one is possible */
    int          number; /* of the connection that ran the join */
    hf__batch    batch;
    hf__db_queue q;
    hf__db_stay  stay;
    hf__sql_mark mark; /* of the name, if the claim has `once` */
    int          rounds;
    bool         fresh;      /* the claim joined in this call */
    bool         entered;    /* it is known to have been granted as it joined */
    bool         idle;       /* the join drew no ticket, and the queue is empty */
    bool         woken;      /* a notification caused this attempt */
    bool         missed;     /* the predecessor left after the queue was read */
    bool         doubt;      /* an attempt of this claim was sent more than once */
    uint64_t     wake_count; /* the waiters' wake count before the queue was read */
    int          status;
} attempt_state;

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
    return hf__mark_refuses(op->mark.found, op->claim, op->idle || op->request->verdict.answer == HF_GRANTED);
}

/* On a name that is done or given up, the batch writes nothing. A claim that could not complete does not join. */
static void add_join(attempt_state *op, bool create_row)
{
    const hf_once_terms *once = op->claim->once;
    hf__sql_value        args[] = {name_of(op), once != NULL ? HF__BYTES(once->digest, HF_DIGEST_SIZE) : HF__NUMBER(0),
                                   HF__NUMBER(once != NULL ? once->tries : 0),
                                   HF__BYTES(op->claim->id.bytes, sizeof op->claim->id.bytes)};

    if (create_row)
        hf__batch_add(&op->batch, once != NULL ? HF__DB_CREATE_ROW_ONCE : HF__DB_CREATE_ROW, args, 4);
    hf__batch_add(&op->batch, HF__DB_BEGIN, NULL, 0);
    hf__batch_add(&op->batch, once != NULL ? HF__DB_TICKET_ONCE : HF__DB_TICKET, args, 4);
    hf__db_add_join(op->db, op->conn, &op->batch, op->request, HF__DB_JOIN);
    if (counts_tries(op))
        hf__db_add_write_mark(&op->batch, HF__DB_COUNT_TRY, op->request);
    if (once != NULL)
        hf__batch_add(&op->batch, HF__DB_PROVE_RIGHTS, NULL, 0);
    hf__batch_add(&op->batch, HF__DB_COMMIT, NULL, 0);
    hf__batch_add(&op->batch, HF__DB_QUEUE, args, 1);
}

/* Takes one round trip even for a new name: if this client has not seen the name, the batch creates its row. Names
 * with `once` are mostly new, so they stay out of the hints. */
static bool join(attempt_state *op)
{
    bool once = op->claim->once != NULL, create_row = once || !hf__db_has_seen(op->db, op->claim);

    for (int rounds = 0; rounds < ROUNDS_MAX; rounds++, create_row = true) {
        int64_t   changed[6] = {0}, *from = changed + create_row;
        hf__reply reply = {.changed = changed, .capacity = 6};
        hf__batch_clear(&op->batch);
        add_join(op, create_row);
        if (!read_queue(op, &reply))
            return false;
        op->doubt = op->doubt || reply.in_doubt;
        op->fresh = from[2] == 1;
        op->idle = from[1] == 0 && op->q.queue.count == 0;
        if (from[1] == 0 && !is_marked(op))
            continue; /* the row is missing, or a sweep has just deleted it */
        if (!once && create_row)
            hf__db_count_unknown_name(op->db, changed[0] == 1);
        if (!once)
            hf__db_update_hint(op->db, op->claim, op->fresh && is_alone(op));
        return true;
    }
    return fail(op, HF_EUNREACHABLE, "the lock's row keeps being deleted by another client");
}

static bool read_ahead(attempt_state *op, int64_t ticket)
{
    hf__sql_value args[] = {name_of(op), HF__NUMBER(ticket)};
    hf__reply     reply = {.changed = NULL};

    op->fresh = false;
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

/* ---- Refusals ---------------------------------------------------------------------------------------------------- */

typedef struct blockers {
    const hf_id *client;
    int64_t      first_end_us;
    size_t       count;
    bool         all_local;
} blockers;

static bool add_blocker(void *arg, hf__place *place)
{
    blockers *ahead = arg;

    if (place->expires_us < ahead->first_end_us)
        ahead->first_end_us = place->expires_us;
    ahead->all_local = ahead->all_local && hf__id_equal(&place->liveness.client, ahead->client);
    ahead->count++;
    return true;
}

/* The blocker that a waiter waits for, or NULL for any of them. A reader waits for the last writer ahead, because it
 * enters together with the readers in between. */
static const hf__place *predecessor(const hf__queue *queue, const hf__place *place, const blockers *ahead)
{
    const hf__place *at = place - 1;

    if (place->kind == HF_KIND_SEMAPHORE && hf__queue_position(queue, place) == 1 && ahead->count > 1)
        return NULL;
    while (place->mode == HF_MODE_SHARED && at > queue->places && at->mode == HF_MODE_SHARED)
        at--;
    return at;
}

static void set_predecessor(hf__db_waiter *waiter, const hf__place *pred)
{
    if (pred == NULL || !hf__id_equal(&waiter->pred_id, &pred->id))
        waiter->has_listener = false;
    waiter->pred = pred != NULL ? pred->ticket : 0;
    waiter->pred_id = pred != NULL ? pred->id : (hf_id){{0}};
}

/* What wakes a waiter when its turn may have come. */
typedef enum waker { POLL, LEADER, OWN_RELEASE, NOTIFIER } waker;

/* A predecessor of this client is a leader too while it waits, because it may give up. A notifier that needs no named
 * lock costs nothing per waiter, and replaces the leader. The caller holds the waiters' mutex. */
static waker choose_waker(attempt_state *op, hf__db_waiter *waiter, const hf__place *place, const hf__place *pred,
                          const blockers *ahead)
{
    hf__db *db = op->db;
    bool    local = pred != NULL ? hf__id_equal(&pred->liveness.client, ahead->client) : ahead->all_local;
    bool    has_named_lock = pred != NULL && pred->liveness.device != 0;

    if (local) {
        waiter->leader = pred != NULL ? hf__db_waiters_leader(&db->waiters, pred, pred + 1) : NULL;
        if (waiter->wants_listener)
            waiter->wants_listener = (db->waiters.listening--, false);
        return OWN_RELEASE;
    }
    waiter->leader = hf__db_waiters_leader(&db->waiters, op->q.queue.places, place);
    if (db->notifier == NULL || !db->notifier->subscribe(db, waiter, has_named_lock && waiter->leader == NULL))
        return waiter->leader != NULL ? LEADER : POLL;
    waiter->leader = NULL;
    return NOTIFIER;
}

/* Returns the time until the waiter's next attempt, which is `ms` unless it must poll by itself. Readers behind a token
 * all poll as the head does. The caller holds the waiters' mutex. */
static int64_t start_polling(attempt_state *op, hf__db_waiter *waiter, const hf__place *pred, int64_t ms)
{
    hf__db_pace *pace = waiter != NULL ? &waiter->pace : &(hf__db_pace){0};
    int64_t      poll_ms;

    pace->as_head = pred != NULL && hf__sql_is_detached(pred);
    poll_ms = hf__db_pace_poll_ms(pace, op->request->verdict.place, hf__now_us());
    return waiter != NULL && hf__db_poller_add(op->db, waiter, poll_ms) ? ms : MIN(ms, poll_ms);
}

/* Moves the next attempt forward to a tick, so that a crowd renews its places in groups. */
static int64_t on_a_tick(const attempt_state *op, int64_t ms)
{
    int64_t tick_ms = MIN(op->claim->lease_ms / 3 / WOKEN_DIVISOR / 2, TICK_MS);

    if (HASH_COUNT(op->db->waiters.by_id) <= (unsigned)op->db->pool.size || tick_ms == 0 ||
        ms < op->claim->lease_ms / 3)
        return ms;
    return ms - (hf__now_us() / HF_US_PER_MS + ms) % tick_ms;
}

static int64_t end_of_quiet_us(int64_t again_ms)
{
    return hf__now_us() + hf__after_ms(0, again_ms) / WOKEN_DIVISOR * (WOKEN_DIVISOR - 1);
}

/* Registers the waiter, and returns the time until its next attempt, which is `ms` at most. A claim that has joined
 * again first dismisses the followers of its old place. */
static int64_t register_waiter(attempt_state *op, const hf__place *place, const blockers *ahead, int64_t ms)
{
    hf__db          *db = op->db;
    const hf__place *pred = predecessor(&op->q.queue, place, ahead);
    int64_t          quiet_until_us = end_of_quiet_us(ms);
    hf__db_waiter   *waiter;
    waker            by = POLL;

    if (op->fresh)
        hf__db_waiters_remove(&db->waiters, db->base.env, &op->claim->id);
    pthread_mutex_lock(&db->waiters.mutex);
    waiter = hf__db_waiters_get(&db->waiters, op->claim);
    if (waiter != NULL) {
        hf__db_waiter_stop_polling(waiter);
        set_predecessor(waiter, pred);
        waiter->ticket = place->ticket;
        by = choose_waker(op, waiter, place, pred, ahead);
        op->missed = hf__db_waiters_missed(&db->waiters, waiter, op->wake_count);
        /* A leader's grant lets a reader in. Any other follower must read the queue. */
        waiter->quiet_until_us = by != LEADER || place->mode == HF_MODE_SHARED ? quiet_until_us : 0;
    }
    ms = on_a_tick(op, by == POLL ? start_polling(op, waiter, pred, ms) : ms);
    if (waiter != NULL) {
        bool is_served = !op->missed && (by != POLL || waiter->poll_us != 0);
        waiter->span = hf__db_span_before(&op->q.queue, place, is_served ? pred : NULL);
    }
    pthread_mutex_unlock(&db->waiters.mutex);
    if (by == NOTIFIER)
        db->notifier->update(db);
    return op->missed ? 1 : ms;
}

/* `place` is NULL if the claim was not queued. */
static void refuse(attempt_state *op, const hf__place *place)
{
    hf_verdict *verdict = &op->request->verdict;
    blockers    ahead = {.client = &op->db->base.env->client, .first_end_us = INT64_MAX, .all_local = true};
    int64_t     ms;

    hf__queue_blockers(&op->q.queue, place, add_blocker, &ahead);
    op->missed = false;
    verdict->answer = HF_REFUSED;
    verdict->holder = op->q.holder;
    ms = ahead.count > 0 ? (ahead.first_end_us - op->q.now_us + HF_US_PER_MS - 1) / HF_US_PER_MS : 1;
    if (place != NULL) {
        verdict->place = hf__queue_position(&op->q.queue, place);
        verdict->lease_ms = hf__ms_until(place->expires_us, op->q.now_us);
        ms = register_waiter(op, place, &ahead, MIN(ms, op->claim->lease_ms / 3));
    }
    verdict->again_ms = ms > 0 ? ms : 1;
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
    refuse(op, NULL);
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

    if (op->claim->kind != HF_KIND_SEMAPHORE || op->db->has_notify || op->entered)
        return false;
    return place + 1 < queue->places + queue->count;
}

static next_step decide_present(attempt_state *op, hf__place *place)
{
    bool    granted = hf__queue_granted(&op->q.queue, place);
    int64_t left_ms = hf__ms_until(place->expires_us, op->q.now_us);
    bool    counts = granted && hf__mark_must_count(op->mark.found, op->claim);
    bool    renews =
        op->fresh ? granted && may_be_awaited(op, place) : granted || is_stale(op, place->expires_us - op->q.now_us);
    int renewed = 1;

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
        refuse(op, place);
        return op->missed && op->conn != NULL && op->rounds + 2 < ROUNDS_MAX ? READ_AGAIN : DONE;
    }
    op->request->verdict = (hf_verdict){.answer = HF_GRANTED, .fence = place->ticket, .lease_ms = left_ms};
    op->request->attempt.tries = hf__mark_tries_with(op->mark.found, op->claim);
    return DONE;
}

static void set_cookie(attempt_state *op, const hf__place *place)
{
    if (place == NULL)
        op->claim->cookie = 0;
    else if (op->fresh)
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
        return DONE; /* see answer_marked() */
    }
    if (op->q.tombstone &&
        (op->request->attempt.place_until_us != 0 || op->fresh)) { /* a break may follow the join at once */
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

static void prolong_quiet(attempt_state *op, int64_t again_ms)
{
    hf__db_waiter *waiter;

    pthread_mutex_lock(&op->db->waiters.mutex);
    waiter = hf__db_waiters_find(&op->db->waiters, &op->claim->id);
    if (waiter != NULL && waiter->quiet_until_us != 0)
        waiter->quiet_until_us = end_of_quiet_us(again_ms);
    pthread_mutex_unlock(&op->db->waiters.mutex);
}

/* Returns false if the waiter must read the queue after all. */
static bool decide_stay(attempt_state *op)
{
    const hf__db_stay *stay = &op->stay;
    int64_t            ms = MIN(hf__ms_until(stay->first_end_us, stay->now_us) + 1, op->claim->lease_ms / 3);

    op->request->attempt.may_stay = false;
    if (!hf__db_stay_is_blocked(stay) || is_stale(op, stay->own_end_us - stay->now_us) || is_marked(op))
        return false;
    prolong_quiet(op, ms);
    op->request->attempt.stayed = true;
    op->request->verdict = (hf_verdict){.answer = HF_REFUSED,
                                        .lease_ms = hf__ms_until(stay->own_end_us, stay->now_us),
                                        .again_ms = MAX(on_a_tick(op, ms), 1)};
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

bool hf__db_was_woken(hf__db *db, const hf_claim *claim)
{
    hf__db_waiter *waiter;
    bool           woken;

    if (claim->cookie == 0 || claim->kind == HF_KIND_SEMAPHORE)
        return false;
    pthread_mutex_lock(&db->waiters.mutex);
    waiter = hf__db_waiters_find(&db->waiters, &claim->id);
    woken = waiter != NULL && hf__now_us() < waiter->quiet_until_us;
    pthread_mutex_unlock(&db->waiters.mutex);
    return woken;
}

/* Contract 22: a claim that has a row and was not refused is probably granted, and only needs its try counted. */
static bool only_counts(const attempt_state *op)
{
    return counts_tries(op) && is_granted_before(op);
}

/* Returns true if the queue that was just read has neither the claim nor its tombstone. The claim then forgets its
 * ticket, so that it joins at once even if this attempt has no time left for that. */
static bool has_lost_its_place(attempt_state *op)
{
    bool lost = hf__queue_find(&op->q.queue, &op->claim->id) == NULL && !op->q.tombstone;

    if (lost && !op->doubt)
        op->claim->cookie = 0;
    return lost;
}

/* Repeats the attempt while the queue changes under it, up to ROUNDS_MAX times. */
static next_step try_rounds(attempt_state *op)
{
    next_step step = op->claim->cookie != 0 ? READ_AGAIN : JOIN_AGAIN;
    int64_t   last;

    if (step == JOIN_AGAIN && op->claim->once == NULL && hf__db_may_be_uncontended(op->db, op->claim, &last)) {
        bool granted;
        op->status = hf__db_uncontended_join(op->db, op->conn, &op->batch, op->request, last, &granted);
        op->doubt = op->doubt || op->conn->in_doubt;
        if (granted && op->doubt)
            op->claim->cookie |= HF__COOKIE_DOUBT;
        if (op->status != HF_OK || granted)
            return op->status == HF_OK ? DONE : FAILED;
    }
    if (try_stay(op) || op->status != HF_OK)
        return op->status == HF_OK ? DONE : FAILED;
    if ((op->woken || only_counts(op)) && (try_enter(op) || op->status != HF_OK))
        return op->status == HF_OK ? DONE : FAILED;
    for (; op->rounds < ROUNDS_MAX && step > FAILED; op->rounds++) {
        if (step == READ_AGAIN && read_ahead(op, hf__cookie_ticket(op->claim->cookie)) && has_lost_its_place(op))
            step = JOIN_AGAIN;
        if (op->status == HF_OK && step == JOIN_AGAIN)
            join(op);
        step = op->status == HF_OK ? decide(op) : FAILED;
    }
    if (step > FAILED)
        fail(op, HF_EUNREACHABLE, "the lock's queue kept changing during the attempt");
    return step;
}

/* The first claim with `once` adds the table of marks to an older database. */
static void try_rounds_with_marks(attempt_state *op)
{
    try_rounds(op);
    if (op->conn->error_class == HF__ERROR_NO_TABLE && op->db->create) {
        op->status = hf__db_create_marks(op->db, op->conn, &op->batch, op->request);
        if (op->status == HF_OK)
            try_rounds(op);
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

static void unregister_unless_queued(attempt_state *op)
{
    const hf_verdict *verdict = &op->request->verdict;

    if (op->status != HF_OK || op->request->attempt.stayed)
        return;
    if (verdict->answer == HF_GRANTED)
        hf__db_waiters_remove_granted(&op->db->waiters, op->db->base.env, &op->claim->id);
    else if (verdict->answer != HF_REFUSED || verdict->place == 0)
        hf__db_waiters_remove(&op->db->waiters, op->db->base.env, &op->claim->id);
}

/* Contract 37. A ticket is the time of its claim, or above. It shows if the clock was set back since the last read. */
static void tell_time(const attempt_state *op)
{
    int64_t now_us = hf__db_clock_us(&op->db->base), ticket = op->request->verdict.fence;

    op->request->attempt.clock_ms = (ticket > 0 ? MIN(now_us, ticket) : now_us) / HF_US_PER_MS;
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
        try_rounds_with_marks(&op);
    else
        try_rounds(&op);
    fail_if_in_doubt(&op);
    hf__db_checkin(db, op.conn, &op.batch);
    if (op.status == HF_OK && is_marked(&op))
        op.status = answer_marked(&op);
    hf__sql_mark_clear(&op.mark);
    hf__queue_free(&op.q.queue);
    unregister_unless_queued(&op);
    tell_time(&op);
    return op.status;
}

/* ---- After a group's round trip ---------------------------------------------------------------------------------- */

/* The waiter has not entered, so its next attempt must read the queue. */
static void forget_wake(attempt_state *op)
{
    hf__db_waiter *waiter;

    pthread_mutex_lock(&op->db->waiters.mutex);
    waiter = hf__db_waiters_find(&op->db->waiters, &op->claim->id);
    if (waiter != NULL)
        waiter->quiet_until_us = 0;
    pthread_mutex_unlock(&op->db->waiters.mutex);
}

/* A new claim is fresh if its whole lease lies after the start of the batch. A queued claim that has lost its row
 * joins again. An empty queue does not prove the name idle: the group may have skipped another client's join. */
static next_step decide_seen(attempt_state *op, const hf__db_sighting *seen)
{
    const hf__place *place = hf__queue_find(&op->q.queue, &op->claim->id);

    if (!seen->complete)
        return JOIN_AGAIN;
    if (seen->stays)
        return decide_stay(op) ? DONE : READ_AGAIN;
    if (seen->entered && op->claim->cookie != 0 && !hf__mark_must_count(op->mark.found, op->claim)) {
        grant_entered(op);
        return DONE;
    }
    if (seen->woken) {
        forget_wake(op);
        return is_marked(op) ? DONE : READ_AGAIN;
    }
    if (op->claim->cookie != 0 && (has_lost_its_place(op) || place == NULL))
        return JOIN_AGAIN;
    op->fresh = op->claim->cookie == 0 && place != NULL &&
                place->expires_us >= hf__after_ms(seen->started_us, op->claim->lease_ms);
    op->entered = seen->entered;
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
    bool skipped = seen->complete && (seen->woken || seen->stays || (step == JOIN_AGAIN && may_join_in_group(&op)));

    fail_if_in_doubt(&op);
    if (op.status == HF_OK && (step != DONE || (marked && claim->cookie != 0))) {
        request->verdict = (hf_verdict){.answer = HF_REFUSED};
        return marked ? HF__DB_ATTEMPT_MARKED : skipped ? HF__DB_ATTEMPT_SKIPPED : HF__DB_ATTEMPT_OPEN;
    }
    if (op.status == HF_OK && marked)
        op.status = answer_marked(&op);
    unregister_unless_queued(&op);
    tell_time(&op);
    request->status = op.status;
    return HF__DB_ATTEMPT_SETTLED;
}
