/* SPDX-License-Identifier: MIT */
/*
 * The attempt operation. A new claim takes one round trip, which draws a ticket, joins the queue if the conditions
 * hold, commits, and reads the queue. A claim that is already queued only reads, and the client sums the weights.
 *
 * If a queued claim fits, it renews its row. That proves that the row still existed after the read. The claim still
 * fits then, because the sum of the weights ahead of it can only shrink.
 */
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/id.h"
#include "stores/database/database.h"

#define ROUNDS_MOST 8
#define POLL_FIRST_MS 5
#define POLL_MOST_MS 300
#define POLL_PART 4 /* the poll interval is this fraction of the time waited */
#define POLL_PLACES 32
#define WOKEN_DIVISOR 4 /* an attempt in the last quarter of the retry interval counts as a timed retry */

typedef enum next { DONE, FAILED, LOOK_AGAIN, JOIN_AGAIN } next;

typedef struct trying {
    hf__db      *db;
    hf_request  *request;
    hf_claim    *claim;
    hf__slot    *slot;
    hf__batch    batch;
    hf__db_queue q;
    int          rounds;
    bool         fresh;  /* the claim joined in this call */
    bool         woken; /* a notification caused this attempt */
    bool         missed; /* the predecessor left after the queue was read */
    bool         doubt;  /* an attempt of this claim was sent more than once */
    uint64_t     wake_count;  /* the waiters' wake count before the queue was read */
    int          status;
} trying;

/* ---- Reading a queue --------------------------------------------------------------------------------------------- */

#define WHO_COLUMN HF__SQL_PLACE_COLUMNS
#define NOW_COLUMN (WHO_COLUMN + HF__SQL_WHO_COLUMNS)

bool hf__db_queue_row(void *arg, const hf__sql_value *columns, int count)
{
    hf__db_queue *q = arg;
    hf__place     read, *place;

    if (count <= NOW_COLUMN)
        return true;
    q->now_us = hf__sql_time_read(&columns[NOW_COLUMN]);
    if (columns[0].len == 0)
        return true;
    hf__sql_place_read(&read, columns);
    if (read.mode == 0) { /* a tombstone */
        q->stones++;
        q->tombstone = q->tombstone || (q->id != NULL && hf__id_equal(&read.id, q->id) && read.expires_us > q->now_us);
        return true;
    }
    place = hf__queue_add(&q->queue);
    if (place == NULL) {
        q->failed = true;
        return true;
    }
    *place = read;
    if (!q->has_holder && place->expires_us > q->now_us) {
        q->has_holder = true;
        hf__sql_holder_read(&q->holder, columns + WHO_COLUMN);
        q->holder.left_ms = hf__ms_until(place->expires_us, q->now_us);
    }
    return true;
}

void hf__db_queue_restart(void *arg)
{
    hf__db_queue *q = arg;

    q->queue.count = q->stones = 0;
    q->has_holder = q->failed = q->tombstone = false;
}

bool hf__db_queue_expired(const hf__db_queue *q, const hf__place *before)
{
    for (size_t i = 0; i < q->queue.count; i++) {
        const hf__place *place = &q->queue.places[i];
        if (before != NULL && place->ticket > before->ticket)
            return false;
        if (place->expires_us <= q->now_us)
            return true;
    }
    return false;
}

/* ---- Round trips ------------------------------------------------------------------------------------------------- */

static bool fail(trying *t, int status, const char *message)
{
    t->status = hf__fail(&t->request->err, status, "%s", message);
    return false;
}

/* The batch ends with a statement that reads the queue. */
static bool round_trip(trying *t, hf__reply *reply)
{
    reply->row = hf__db_queue_row;
    reply->arg = &t->q;
    reply->restart = hf__db_queue_restart;
    hf__db_queue_restart(&t->q);
    t->wake_count = hf__waiters_wake_count(&t->db->waiters);
    t->status = hf__db_round_trip(t->db, t->slot, &t->batch, t->request->deadline_us, reply, &t->request->err);
    if (t->status != HF_OK)
        return false;
    if (t->q.failed)
        return fail(t, HF_EEXHAUSTED, "out of memory while reading the claims of a name");
    hf__db_record_clock(t->db, t->q.now_us);
    return true;
}

static bool is_alone(const trying *t)
{
    return t->q.queue.count == 1 && t->q.stones == 0;
}

static hf__sql_value name_of(const trying *t)
{
    return HF__BYTES(t->claim->name, t->claim->name_len);
}

/* Takes one round trip even for a new name: if this client has not seen the name, the batch creates its row. */
static bool join(trying *t)
{
    hf__sql_value name = name_of(t);
    bool          anchor = !hf__db_has_seen(t->db, t->claim);

    for (int rounds = 0; rounds < ROUNDS_MOST; rounds++, anchor = true) {
        int64_t   changed[6] = {0}, *from = changed + anchor;
        hf__reply reply = {.changed = changed, .room = 6};
        hf__batch_clear(&t->batch);
        if (anchor)
            hf__batch_add(&t->batch, HF__DB_ANCHOR, &name, 1);
        hf__batch_add(&t->batch, HF__DB_BEGIN, NULL, 0);
        hf__batch_add(&t->batch, HF__DB_TICKET, &name, 1);
        hf__db_add_join(t->db, &t->batch, t->request, HF__DB_JOIN);
        hf__batch_add(&t->batch, HF__DB_COMMIT, NULL, 0);
        hf__batch_add(&t->batch, HF__DB_QUEUE, &name, 1);
        if (!round_trip(t, &reply))
            return false;
        t->doubt = t->doubt || reply.in_doubt;
        t->fresh = from[2] == 1;
        if (from[1] == 0)
            continue; /* the row is missing, or a sweep has just deleted it */
        hf__db_update_hint(t->db, t->claim, t->fresh && is_alone(t));
        return true;
    }
    return fail(t, HF_EUNREACHABLE, "the name's row in the lock database goes each time it is made");
}

static bool look(trying *t, int64_t ticket)
{
    hf__sql_value args[] = {name_of(t), HF__NUMBER(ticket)};
    hf__reply     reply = {.changed = NULL};

    t->fresh = false;
    hf__batch_clear(&t->batch);
    hf__batch_add(&t->batch, HF__DB_AHEAD, args, 2);
    return round_trip(t, &reply);
}

/* Deletes the expired claims and wakes their successors. */
static bool reap(trying *t)
{
    hf__sql_value name = name_of(t);
    hf__reply     reply = {.row = NULL};

    hf__batch_clear(&t->batch);
    hf__batch_add(&t->batch, HF__DB_REAP, &name, 1);
    for (size_t i = 0; i < t->q.queue.count; i++) {
        if (t->q.queue.places[i].expires_us <= t->q.now_us)
            hf__db_add_unlock(t->db, &t->batch, &t->q.queue.places[i]);
    }
    t->status = hf__db_round_trip(t->db, t->slot, &t->batch, t->request->deadline_us, &reply, &t->request->err);
    if (t->status != HF_OK)
        return false;
    for (size_t i = 0; i < t->q.queue.count; i++) {
        if (t->q.queue.places[i].expires_us <= t->q.now_us)
            hf__waiters_wake(&t->db->waiters, t->db->base.env, t->claim->name, t->claim->name_len,
                             t->q.queue.places[i].ticket);
    }
    hf__db_notify(t->db, t->slot, &t->batch, t->claim->name, t->claim->name_len, true, t->request->deadline_us);
    return true;
}

/* Returns 1 if the row was renewed, 0 if it is gone, and -1 on failure. A semaphore's waiter releases its named lock
 * when it enters, because its successor then becomes the first waiter. */
static int renew(trying *t, const hf__place *place, bool enters)
{
    bool          passes_on = enters && t->claim->kind == HF_KIND_SEMAPHORE;
    int64_t       changed[2] = {0};
    hf__reply     reply = {.changed = changed, .room = 2};
    hf__sql_value args[] = {name_of(t), HF__NUMBER(place->ticket), HF__BYTES(place->id.bytes, sizeof place->id.bytes),
                            HF__NUMBER(hf__after_ms(0, t->claim->lease_ms)), HF__NUMBER(enters)};

    hf__batch_clear(&t->batch);
    hf__batch_add(&t->batch, HF__DB_RENEW, args, 5);
    if (passes_on)
        hf__db_add_unlock(t->db, &t->batch, place);
    t->status = hf__db_round_trip(t->db, t->slot, &t->batch, t->request->deadline_us, &reply, &t->request->err);
    if (t->status != HF_OK)
        return -1;
    if (passes_on && changed[0] > 0)
        hf__waiters_wake(&t->db->waiters, t->db->base.env, t->claim->name, t->claim->name_len, place->ticket);
    return changed[0] > 0;
}

/* ---- Refusals ---------------------------------------------------------------------------------------------------- */

typedef struct obstacles {
    const hf_id *client;
    int64_t      first_end_us;
    size_t       count;
    bool         all_ours;
} obstacles;

static bool note_obstacle(void *arg, hf__place *place)
{
    obstacles *o = arg;

    if (place->expires_us < o->first_end_us)
        o->first_end_us = place->expires_us;
    o->all_ours = o->all_ours && hf__id_equal(&place->liveness.client, o->client);
    o->count++;
    return true;
}

/* The blocker that a waiter waits for, or NULL for any of them. A reader waits for the last writer ahead, because it
 * enters together with the readers in between. */
static const hf__place *predecessor(const hf__queue *queue, const hf__place *place, const obstacles *o)
{
    const hf__place *at = place - 1;

    if (place->kind == HF_KIND_SEMAPHORE && hf__queue_position(queue, place) == 1 && o->count > 1)
        return NULL;
    while (place->mode == HF_MODE_SHARED && at > queue->places && at->mode == HF_MODE_SHARED)
        at--;
    return at;
}

/* Registers the waiter. Returns whether it will be notified. */
static bool register_waiter(trying *t, const hf__place *pred, const obstacles *o, int64_t again_ms)
{
    hf__db     *db = t->db;
    hf__waiter *waiter;
    bool        notified = pred != NULL ? hf__id_equal(&pred->liveness.client, o->client) : o->all_ours;
    bool        subscribed = false;

    pthread_mutex_lock(&db->waiters.mutex);
    waiter = hf__waiters_get(&db->waiters, t->claim);
    if (waiter != NULL) {
        if (pred == NULL || !hf__id_equal(&waiter->pred_id, &pred->id))
            waiter->has_listener = false;
        waiter->pred = pred != NULL ? pred->ticket : 0;
        memset(&waiter->pred_id, 0, sizeof waiter->pred_id);
        if (pred != NULL)
            waiter->pred_id = pred->id;
        if (!notified && db->notifier != NULL)
            notified = subscribed = db->notifier->subscribe(db, waiter, pred != NULL && pred->liveness.device != 0);
        else if (waiter->wants_listener)
            waiter->wants_listener = (db->waiters.listening--, false);
        t->missed = hf__waiters_missed(&db->waiters, waiter, t->wake_count);
        waiter->quiet_until_us = notified ? hf__now_us() + hf__after_ms(0, again_ms) / WOKEN_DIVISOR * (WOKEN_DIVISOR - 1) : 0;
    }
    pthread_mutex_unlock(&db->waiters.mutex);
    if (subscribed)
        db->notifier->update(db);
    return notified && waiter != NULL;
}

/* The poll interval grows with the position, so a long queue adds little load to that of its head. A ticket
 * approximates the time at which it was drawn. */
static int64_t poll_ms(const trying *t, const hf__place *place, int64_t position)
{
    int64_t ms = (t->q.now_us - place->ticket) / HF_US_PER_MS / POLL_PART;

    ms = ms < POLL_FIRST_MS ? POLL_FIRST_MS : ms > POLL_MOST_MS ? POLL_MOST_MS : ms;
    return ms * (position < POLL_PLACES ? position : POLL_PLACES);
}

/* `place` is NULL if the claim was not queued. */
static void refuse(trying *t, const hf__place *place)
{
    hf_verdict *verdict = &t->request->verdict;
    obstacles   o = {.client = &t->db->base.env->client, .first_end_us = INT64_MAX, .all_ours = true};
    int64_t     ms, most_ms;

    hf__queue_in_the_way(&t->q.queue, place, note_obstacle, &o);
    t->missed = false;
    verdict->answer = HF_REFUSED;
    verdict->holder = t->q.holder;
    ms = o.count > 0 ? (o.first_end_us - t->q.now_us + HF_US_PER_MS - 1) / HF_US_PER_MS : 1;
    if (place != NULL) {
        verdict->place = hf__queue_position(&t->q.queue, place);
        verdict->lease_ms = hf__ms_until(place->expires_us, t->q.now_us);
        ms = ms < t->claim->lease_ms / 3 ? ms : t->claim->lease_ms / 3;
        most_ms = register_waiter(t, predecessor(&t->q.queue, place, &o), &o, ms) ? ms : poll_ms(t, place, verdict->place);
        ms = t->missed ? 1 : ms < most_ms ? ms : most_ms;
    }
    verdict->again_ms = ms > 0 ? ms : 1;
}

/* ---- Deciding ---------------------------------------------------------------------------------------------------- */

static next decide_absent(trying *t)
{
    const hf_request *request = t->request;
    const hf__place  *other = hf__queue_conflict(&t->q.queue, t->claim);
    bool              fits = hf__queue_fits(&t->q.queue, hf__claim_capacity(t->claim), hf__claim_weight(t->claim));

    if (other != NULL) {
        t->request->verdict.answer = HF_CONFLICTED;
        t->request->verdict.holder = t->q.holder;
        hf__sql_conflict_error(other, t->claim->name, t->claim->name_len, &t->request->err);
        return DONE;
    }
    if (request->not_after_us > 0 && t->q.now_us > request->not_after_us) {
        t->request->late = true;
        fail(t, HF_EUNREACHABLE, "the attempt reached the database after its time");
        return FAILED;
    }
    if (request->queue || (fits && t->rounds == 0))
        return JOIN_AGAIN; /* the blockers have left meanwhile; a no-wait claim retries only once */
    refuse(t, NULL);
    return DONE;
}

/* A waiter that polls often need not renew its place each time. */
static bool is_stale(const trying *t, const hf__place *place)
{
    return place->expires_us - t->q.now_us < hf__after_ms(0, t->claim->lease_ms) / 6 * 5;
}

static next decide_present(trying *t, hf__place *place)
{
    bool    granted = hf__queue_granted(&t->q.queue, place);
    int64_t left_ms = hf__ms_until(place->expires_us, t->q.now_us);
    int     renewed = 1;

    if (!t->fresh && (granted || is_stale(t, place))) {
        renewed = renew(t, place, granted);
        if (renewed > 0 && t->claim->lease_ms > left_ms) {
            left_ms = t->claim->lease_ms;
            place->expires_us = hf__after_ms(t->q.now_us, left_ms);
        }
    }
    if (renewed <= 0)
        return renewed < 0 ? FAILED : JOIN_AGAIN;
    if (!granted) {
        refuse(t, place);
        return t->missed && t->rounds + 2 < ROUNDS_MOST ? LOOK_AGAIN : DONE;
    }
    t->request->verdict = (hf_verdict){.answer = HF_GRANTED, .fence = place->ticket, .lease_ms = left_ms};
    return DONE;
}

static void set_mark(trying *t, const hf__place *place)
{
    if (place == NULL)
        t->claim->mark = 0;
    else if (t->fresh)
        t->claim->mark = hf__mark(place->ticket, is_alone(t), t->slot->number);
    else if (hf__mark_ticket(t->claim->mark) != place->ticket)
        t->claim->mark = hf__mark(place->ticket, false, HF__POOL_ANY); /* slot unknown */
    if (place != NULL && t->doubt)
        t->claim->mark |= HF__MARK_DOUBT;
}

static next decide(trying *t)
{
    hf__place *place = hf__queue_find(&t->q.queue, &t->claim->id);

    if (t->q.tombstone && t->request->place_until_us != 0) {
        fail(t, HF_CANCELLED, "the claim was broken while it waited");
        return FAILED;
    }
    if (t->q.tombstone || hf__sql_was_released(place)) {
        fail(t, HF_EUNREACHABLE, "the claim was released");
        return FAILED;
    }
    set_mark(t, place);
    if (hf__db_queue_expired(&t->q, place)) {
        bool mine = place != NULL && place->expires_us <= t->q.now_us;
        if (!reap(t))
            return FAILED;
        return place == NULL || mine ? JOIN_AGAIN : LOOK_AGAIN;
    }
    if (place == NULL)
        return decide_absent(t);
    return decide_present(t, place);
}

/* Whether a notification caused this attempt, as opposed to the retry timer. */
static bool was_woken(trying *t)
{
    hf__waiters *waiters = &t->db->waiters;
    hf__waiter  *waiter;
    bool         woken;

    if (t->claim->mark == 0 || t->claim->kind == HF_KIND_SEMAPHORE)
        return false;
    pthread_mutex_lock(&waiters->mutex);
    waiter = hf__waiters_find(waiters, &t->claim->id);
    woken = waiter != NULL && hf__now_us() < waiter->quiet_until_us;
    pthread_mutex_unlock(&waiters->mutex);
    return woken;
}

/* A woken waiter most likely fits. So it renews on the condition that it fits, without reading the queue. Semaphores
 * skip this shortcut, because they must also release their named lock. */
static bool take_place(trying *t)
{
    int64_t       changed[1] = {0}, ticket = hf__mark_ticket(t->claim->mark);
    hf__reply     reply = {.changed = changed, .room = 1};
    hf__sql_value args[] = {name_of(t), HF__NUMBER(ticket), HF__BYTES(t->claim->id.bytes, sizeof t->claim->id.bytes),
                            HF__NUMBER(hf__after_ms(0, t->claim->lease_ms))};

    hf__batch_clear(&t->batch);
    hf__batch_add(&t->batch, HF__DB_TAKE, args, 4);
    t->status = hf__db_round_trip(t->db, t->slot, &t->batch, t->request->deadline_us, &reply, &t->request->err);
    if (t->status != HF_OK || changed[0] == 0)
        return false;
    t->request->verdict.answer = HF_GRANTED;
    t->request->verdict.fence = ticket;
    t->request->verdict.lease_ms = t->claim->lease_ms;
    return true;
}

/* Repeats the attempt while the queue changes under it, up to ROUNDS_MOST times. */
static next try_rounds(trying *t)
{
    next    now = t->claim->mark != 0 ? LOOK_AGAIN : JOIN_AGAIN;
    int64_t last;

    if (now == JOIN_AGAIN && hf__db_may_be_uncontended(t->db, t->claim, &last)) {
        bool granted;
        t->status = hf__db_uncontended_join(t->db, t->slot, &t->batch, t->request, last, &granted);
        t->doubt = t->doubt || t->slot->in_doubt;
        if (granted && t->doubt)
            t->claim->mark |= HF__MARK_DOUBT;
        if (t->status != HF_OK || granted)
            return t->status == HF_OK ? DONE : FAILED;
    }
    if (t->woken && (take_place(t) || t->status != HF_OK))
        return t->status == HF_OK ? DONE : FAILED;
    for (; t->rounds < ROUNDS_MOST && now > FAILED; t->rounds++) {
        if (now == LOOK_AGAIN && look(t, hf__mark_ticket(t->claim->mark)) &&
            hf__queue_find(&t->q.queue, &t->claim->id) == NULL && !t->q.tombstone)
            now = JOIN_AGAIN;
        if (t->status == HF_OK && now == JOIN_AGAIN)
            join(t);
        now = t->status == HF_OK ? decide(t) : FAILED;
    }
    if (now > FAILED)
        fail(t, HF_EUNREACHABLE, "the name changes faster than it could be read");
    return now;
}

/* The core forgets a claim that has no place. If a copy of the attempt may still arrive, the request fails instead,
 * so that the core releases the claim. */
static void remember_doubt(trying *t)
{
    if (t->status == HF_OK && t->doubt && t->claim->mark == 0)
        fail(t, HF_EUNREACHABLE, "the connection to the lock database was lost, and the attempt may still arrive");
}

int hf__db_attempt(hf__db *db, hf_request *request)
{
    hf_claim *claim = request->claim;
    trying    t = {.db = db, .request = request, .claim = claim, .q = {.id = &claim->id}};
    int       number = claim->kind == HF_KIND_SEMAPHORE && db->named_locks ? hf__mark_slot(claim->mark) : HF__POOL_ANY;

    if (hf__claim_weight(claim) < 1 || hf__claim_weight(claim) > hf__claim_capacity(claim))
        return hf__fail(&request->err, HF_EINVALID, "a claim for %lld of %lld can never be granted",
                        (long long)hf__claim_weight(claim), (long long)hf__claim_capacity(claim));
    t.doubt = hf__mark_in_doubt(claim->mark);
    t.woken = was_woken(&t); /* a woken waiter gets a connection before new claims */
    t.status = (t.woken ? hf__db_checkout_urgent : hf__db_checkout)(db, number, request->deadline_us, &t.slot, &t.batch,
                                                              &request->err);
    if (t.status != HF_OK)
        return t.status;
    try_rounds(&t);
    remember_doubt(&t);
    hf__db_checkin(db, t.slot, &t.batch);
    hf__queue_free(&t.q.queue);
    if (t.status == HF_OK && (request->verdict.answer != HF_REFUSED || request->verdict.place == 0))
        hf__waiters_forget(&db->waiters, &claim->id);
    return t.status;
}
