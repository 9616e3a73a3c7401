/* SPDX-License-Identifier: MIT */
/* See refusal.h. */
#include "stores/sql/server/locks/refusal.h"

#include <sys/param.h>

#include "base/assert.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/locks/notify.h"
#include "stores/sql/server/locks/poller.h"

#define WOKEN_DIVISOR 4 /* an attempt in the last quarter of the retry interval counts as a timed retry */
#define TICK_MS 250     /* the most by which a place is renewed early, to share a request */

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
static waker choose_waker(hf__db_attempt_state *op, hf__db_waiter *waiter, const hf__place *place,
                          const hf__place *pred, const blockers *ahead)
{
    hf__db *db = op->db;
    bool    local = pred != NULL ? hf__id_equal(&pred->liveness.client, ahead->client) : ahead->all_local;
    bool    has_named_lock = pred != NULL && hf__db_has_named_lock(pred);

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
static int64_t start_polling(hf__db_attempt_state *op, hf__db_waiter *waiter, const hf__place *pred, int64_t ms)
{
    hf__db_pace *pace = waiter != NULL ? &waiter->pace : &(hf__db_pace){0};
    int64_t      poll_ms;

    pace->as_head = pred != NULL && hf__sql_is_detached(pred);
    poll_ms = hf__db_pace_poll_ms(pace, op->request->verdict.place, hf__now_us());
    return waiter != NULL && hf__db_poller_add(op->db, waiter, poll_ms) ? ms : MIN(ms, poll_ms);
}

/* Moves the next attempt forward to a tick, so that a crowd renews its places in groups. */
static int64_t on_a_tick(const hf__db_attempt_state *op, int64_t ms)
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

/* Registers the waiter, and sets the time until its next attempt, which is `ms` at most. A claim that has joined again
 * first dismisses the followers of its old place. Returns as hf__db_refuse() does. */
static bool register_waiter(hf__db_attempt_state *op, const hf__place *place, const blockers *ahead, int64_t ms)
{
    hf__db          *db = op->db;
    const hf__place *pred = predecessor(&op->q.queue, place, ahead);
    int64_t          quiet_until_us = end_of_quiet_us(ms);
    hf__db_waiter   *waiter;
    waker            by = POLL;
    bool             missed = false;

    if (hf__db_has_just_joined(op))
        hf__db_waiters_remove(&db->waiters, db->base.env, &op->claim->id);
    pthread_mutex_lock(&db->waiters.mutex);
    waiter = hf__db_waiters_get(&db->waiters, op->claim);
    if (waiter != NULL) {
        hf__db_waiter_stop_polling(waiter);
        set_predecessor(waiter, pred);
        waiter->ticket = place->ticket;
        by = choose_waker(op, waiter, place, pred, ahead);
        missed = hf__db_waiters_missed(&db->waiters, waiter, op->wake_count);
        /* A leader's grant lets a reader in. Any other follower must read the queue. */
        waiter->quiet_until_us = by != LEADER || place->mode == HF_MODE_SHARED ? quiet_until_us : 0;
    }
    ms = on_a_tick(op, by == POLL ? start_polling(op, waiter, pred, ms) : ms);
    if (waiter != NULL) {
        bool is_served = !missed && (by != POLL || waiter->poll_us != 0);
        waiter->span = hf__db_span_before(&op->q.queue, place, is_served ? pred : NULL);
    }
    pthread_mutex_unlock(&db->waiters.mutex);
    if (by == NOTIFIER)
        db->notifier->update(db);
    op->request->verdict.again_ms = missed ? 1 : MAX(ms, 1);
    return missed;
}

bool hf__db_refuse(hf__db_attempt_state *op, const hf__place *place)
{
    hf_verdict *verdict = &op->request->verdict;
    blockers    ahead = {.client = &op->db->base.env->client, .first_end_us = INT64_MAX, .all_local = true};
    int64_t     ms;

    hf__queue_blockers(&op->q.queue, place, add_blocker, &ahead);
    verdict->answer = HF_REFUSED;
    verdict->holder = op->q.holder;
    ms = ahead.count > 0 ? (ahead.first_end_us - op->q.now_us + HF_US_PER_MS - 1) / HF_US_PER_MS : 1;
    verdict->again_ms = MAX(ms, 1);
    if (place == nullptr)
        return false;
    HF_ASSERT(hf__cookie_ticket(op->claim->cookie) == place->ticket, "the cookie of a waiter has its ticket");
    verdict->place = hf__queue_position(&op->q.queue, place);
    verdict->lease_ms = hf__ms_until(place->expires_us, op->q.now_us);
    return register_waiter(op, place, &ahead, MIN(ms, op->claim->lease_ms / 3));
}

static void prolong_quiet(hf__db_attempt_state *op, int64_t again_ms)
{
    hf__db_waiter *waiter;

    pthread_mutex_lock(&op->db->waiters.mutex);
    waiter = hf__db_waiters_find(&op->db->waiters, &op->claim->id);
    if (waiter != NULL && waiter->quiet_until_us != 0)
        waiter->quiet_until_us = end_of_quiet_us(again_ms);
    pthread_mutex_unlock(&op->db->waiters.mutex);
}

void hf__db_refuse_staying(hf__db_attempt_state *op)
{
    const hf__db_stay *stay = &op->stay;
    int64_t            ms = MIN(hf__ms_until(stay->first_end_us, stay->now_us) + 1, op->claim->lease_ms / 3);

    HF_ASSERT(op->claim->cookie != 0, "only a claim that is queued can stay");
    prolong_quiet(op, ms);
    op->request->attempt.stayed = true;
    op->request->verdict = (hf_verdict){.answer = HF_REFUSED,
                                        .lease_ms = hf__ms_until(stay->own_end_us, stay->now_us),
                                        .again_ms = MAX(on_a_tick(op, ms), 1)};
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

void hf__db_forget_wake(hf__db_attempt_state *op)
{
    hf__db_waiter *waiter;

    pthread_mutex_lock(&op->db->waiters.mutex);
    waiter = hf__db_waiters_find(&op->db->waiters, &op->claim->id);
    if (waiter != NULL)
        waiter->quiet_until_us = 0;
    pthread_mutex_unlock(&op->db->waiters.mutex);
}

void hf__db_unregister_unless_queued(hf__db_attempt_state *op)
{
    const hf_verdict *verdict = &op->request->verdict;

    if (op->status != HF_OK || op->request->attempt.stayed)
        return;
    if (verdict->answer == HF_GRANTED)
        hf__db_waiters_remove_granted(&op->db->waiters, op->db->base.env, &op->claim->id);
    else if (verdict->answer != HF_REFUSED || verdict->place == 0)
        hf__db_waiters_remove(&op->db->waiters, op->db->base.env, &op->claim->id);
}
