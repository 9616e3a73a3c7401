/* SPDX-License-Identifier: MIT */
/* Chooses the next step of an acquire after each event, and calls the store where the mutex must not be held. */
#include "core/machines/acquire.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/client/local_queue.h"
#include "core/client/lock.h"
#include "core/client/waiters.h"
#include "core/client/window.h"
#include "core/grants/held_grant.h"
#include "core/machines/attempt_reply.h"

/* What client/acquire_state.h says of each phase. */
static void assert_phase(const hf__acquire *a)
{
    switch (a->phase) {
    case HF__PHASE_HANDLE_QUEUE:
        HF_ASSERT(a->occupancy == HF__OCCUPANCY_WANTED && a->lock->occupied && a->status == HF_BUSY,
                  "an acquire waits for a handle only while another occupies it");
        break;
    case HF__PHASE_LOCAL_QUEUE:
        HF_ASSERT(a->queue != NULL && !a->needs_undo && a->status == HF_BUSY,
                  "the store has not seen a claim that waits in a local queue");
        break;
    case HF__PHASE_WINDOW:
        HF_ASSERT(a->entry.state == HF__WINDOW_WAITING && a->standing == HF__STANDING_UNREFUSED && a->partner == NULL,
                  "an acquire that waits for the window has no place or partner to lose");
        break;
    case HF__PHASE_REFUSED:
    case HF__PHASE_WAIT:
        HF_ASSERT(a->standing != HF__STANDING_UNREFUSED && a->needs_undo && a->status == HF_BUSY && a->failures == 0,
                  "a waiter is in the store, and its last attempt was refused");
        break;
    case HF__PHASE_BACKOFF:
        HF_ASSERT(a->failures > 0 && a->needs_undo && a->status != HF_OK, "a failed attempt may have left its claim");
        break;
    case HF__PHASE_EXTENSION:
        HF_ASSERT(a->lock->extension != NULL && a->needs_undo, "an extension sends its requests after a grant");
        break;
    case HF__PHASE_UNDO:
        HF_ASSERT(a->status != HF_OK || a->lock->extension != NULL, "only an extension goes on after an undo");
        break;
    case HF__PHASE_NEW:
    case HF__PHASE_ATTEMPT:
    case HF__PHASE_DONE:
        break;
    }
}

static bool has_request(const hf__acquire *a)
{
    return a->phase == HF__PHASE_ATTEMPT || a->phase == HF__PHASE_EXTENSION || a->phase == HF__PHASE_UNDO;
}

/* Under the mutex. Asserts the state that a step has left, and passes its result on. */
static enum hf__next checked(const hf__acquire *a, enum hf__next next)
{
    HF_ASSERT(a->phase != HF__PHASE_NEW && (next == HF__NEXT_DONE) == (a->phase == HF__PHASE_DONE),
              "a step leaves a phase, which is DONE if it ends the acquire");
    if (next == HF__NEXT_DONE)
        return next;
    HF_ASSERT((next == HF__NEXT_SEND) == (has_request(a) && !hf__hand_over_is_pending(a)),
              "the driver sends each request but that of a hand-over");
    HF_ASSERT(a->phase == HF__PHASE_ATTEMPT || !hf__hand_over_is_pending(a), "a hand-over is an attempt");
    HF_ASSERT((a->held == NULL) == (a->phase == HF__PHASE_HANDLE_QUEUE),
              "an acquire has a claim once it has the handle");
    HF_ASSERT(a->beside == NULL || a->phase == HF__PHASE_EXTENSION, "only an extension sends several requests at once");
    assert_phase(a);
    return next;
}

static enum hf__next on_reply(hf__acquire *a, int64_t now_us)
{
    if (a->lock->extension != NULL)
        return a->lock->extension->on_reply(a, now_us);
    if (a->phase != HF__PHASE_UNDO)
        return hf__claim_on_attempt_reply(a, now_us);
    hf__claim_end_undo(a, now_us);
    return hf__claim_give_up(a, now_us);
}

enum hf__next hf__acquire_begin(hf__acquire *a, hf_lock *lock, int64_t wait_ms, bool by_handle,
                                const hf__bounds *bounds)
{
    hf_client    *client = lock->client;
    enum hf__next next = HF__NEXT_DONE;

    a->lock = lock;
    a->begun_us = hf__now_us();
    if (wait_ms == HF_FOREVER && lock->extension != NULL) {
        wait_ms = lock->extension->default_wait_ms(lock);
        a->waits_for_period = true;
    }
    a->until_us = hf__after_ms(a->begun_us, wait_ms);
    a->budget_us = hf__after_ms(a->until_us, client->server_timeout_ms);
    if (bounds != NULL) {
        a->bounds = *bounds;
        if (bounds->until_us < a->budget_us)
            a->budget_us = bounds->until_us;
    }
    a->occupancy = by_handle || lock->by_handle ? HF__OCCUPANCY_WANTED : HF__OCCUPANCY_NONE;
    hf__client_lock(client);
    a->status = hf__client_enter(client, &a->err);
    if (a->status == HF_OK) {
        client->stats.waiting++;
        DL_APPEND(lock->acquires, a);
        DL_APPEND2(client->acquires, a, client_prev, client_next);
        next = checked(a, hf__claim_enter(a, a->begun_us));
    }
    hf__client_unlock(client);
    return next;
}

void hf__acquire_refresh(hf__acquire *a)
{
    hf__client_lock(a->lock->client);
    if (a->phase == HF__PHASE_ATTEMPT) {
        a->lock->client->stats.attempts--;             /* the request that this replaces was never begun */
        (void)hf__claim_send_attempt(a, hf__now_us()); /* the driver is about to send anyway */
    }
    hf__client_unlock(a->lock->client);
}

static void unwatch(hf__acquire *a)
{
    hf_store *store = a->lock->client->store;

    a->watching = false;
    HF_ASSERT_UNLOCKED("the core holds no lock when it calls unwatch()");
    store->ops->unwatch(store, &a->held->claim);
}

/* Call without the mutex before the claim is dropped, so that the store keeps no pointer to it. */
static void end_watch(hf__acquire *a)
{
    if (a->watching)
        unwatch(a);
}

/* Call without the mutex, because the store may post at once. */
static void begin_watch(hf__acquire *a)
{
    hf_store *store = a->lock->client->store;

    if (store->ops->watch == NULL)
        return;
    a->watching = true;
    HF_ASSERT_UNLOCKED("the core holds no lock when it calls watch()");
    store->ops->watch(store, &a->held->claim, a->polls_store);
}

/* A muted waiter needs no watch. The store may have prepared one with its refusal, and may post the claim for that. */
static void decline_watch(hf__acquire *a)
{
    if (a->lock->client->store->ops->watch != NULL)
        unwatch(a);
}

/* Ends the watch before an undo. An undo whose deadline has already passed becomes a pending release. */
static enum hf__next check_undo(hf__acquire *a, enum hf__next next)
{
    hf_client *client = a->lock->client;
    int64_t    now_us = hf__now_us();

    while (next == HF__NEXT_SEND && a->phase == HF__PHASE_UNDO) {
        end_watch(a);
        if (now_us < a->request.deadline_us)
            break;
        a->request.status = HF_EUNREACHABLE;
        hf__client_lock(client);
        next = checked(a, on_reply(a, now_us));
        hf__client_unlock(client);
    }
    return next;
}

enum hf__next hf__acquire_on_reply(hf__acquire *a)
{
    hf_client *client = a->lock->client;
    bool       refusal =
        a->phase == HF__PHASE_ATTEMPT && a->request.status == HF_OK && a->request.verdict.answer == HF_REFUSED;
    bool          muted;
    int64_t       now_us;
    enum hf__next next;

    HF_ASSERT(has_request(a), "only an acquire that has sent a request gets a reply");
    if (!refusal)
        end_watch(a);
    now_us = hf__now_us();
    hf__client_lock(client);
    hf__window_leave(client, &a->entry, a->request.status == HF_OK, now_us);
    next = checked(a, on_reply(a, now_us));
    muted = a->waiter.muted;
    hf__client_unlock(client);
    if (refusal && next == HF__NEXT_SLEEP && muted)
        decline_watch(a);
    else if (refusal && next == HF__NEXT_SLEEP)
        begin_watch(a);
    return check_undo(a, next);
}

enum hf__next hf__acquire_on_wake(hf__acquire *a)
{
    hf_client    *client = a->lock->client;
    bool          replied;
    enum hf__next next = HF__NEXT_SLEEP;

    hf__client_lock(client);
    replied = a->hand_over == HF__HAND_OVER_REPLIED;
    if (replied)
        a->hand_over = HF__HAND_OVER_TAKEN;
    else
        next = checked(a, hf__claim_resume(a, hf__now_us()));
    hf__client_unlock(client);
    return replied ? hf__acquire_on_reply(a) : check_undo(a, next);
}

void hf__acquire_park(hf__acquire *a)
{
    if (a->bounds.has_waited != NULL && a->status != HF_OK)
        *a->bounds.has_waited = true;
    if (a->phase == HF__PHASE_REFUSED)
        a->phase = HF__PHASE_WAIT;
}

/* Runs on the thread that completes the request. The acquire may be freed as soon as the mutex is unlocked. */
static void hand_over_done(hf_request *request)
{
    hf__acquire *a = request->owner;
    hf_client   *client = a->lock->client;

    hf__call_note_done(request);
    hf__client_lock(client);
    HF_ASSERT(a->hand_over == HF__HAND_OVER_SENT, "a hand-over has one reply");
    a->hand_over = HF__HAND_OVER_REPLIED;
    a->wake(a);
    hf__client_unlock(client);
}

/* Returns false unless the acquire is asleep and still wants the name. */
static bool prepare_hand_over(hf__acquire *a, int64_t now_us)
{
    bool asleep = a->phase == HF__PHASE_LOCAL_QUEUE || a->phase == HF__PHASE_WAIT;

    if (!asleep || hf__claim_is_cancelled(a) || now_us >= a->until_us)
        return false;
    if (a->waiter.of_name == NULL && !hf__waiters_add(&a->lock->client->waiters, &a->waiter, &a->held->claim))
        return false;
    (void)hf__claim_send_attempt(a, now_us); /* the releasing thread sends it, and not the driver */
    if (hf__local_queue_must_yield(a))
        a->request.attempt.yield = true;
    a->hand_over = HF__HAND_OVER_SENT;
    a->wake_us = HF_NEVER_US; /* the store completes the request by its deadline */
    a->request.owner = a;
    a->request.done = hand_over_done;
    return true;
}

hf__acquire *hf__acquire_hand_over(hf__held_grant *released, int64_t now_us)
{
    hf__acquire *head = hf__local_queue_successor(released);

    if (head == NULL)
        return NULL;
    if (!prepare_hand_over(head, now_us)) {
        head->wake(head); /* its own attempt may overtake the release, so that one does not yield */
        return NULL;
    }
    hf__local_queue_handed_over(head);
    return head;
}

/* Returns true if the grant that occupies the handle is lost. */
static bool handle_grant_is_lost(const hf_lock *lock)
{
    const hf__held_grant *held = hf__held_grant_find(lock->client, lock->number, lock->name, lock->name_len);

    return held != NULL && held->state == HF__GRANT_LOST;
}

bool hf__acquire_is_due(const hf__acquire *a, int64_t now_us)
{
    if (hf__hand_over_is_pending(a))
        return a->hand_over == HF__HAND_OVER_REPLIED;
    if (hf__claim_interruption(a) != HF_OK || now_us >= a->wake_us)
        return true;
    if (a->phase == HF__PHASE_WINDOW)
        return a->entry.state != HF__WINDOW_WAITING;
    if (a->phase == HF__PHASE_LOCAL_QUEUE)
        return !hf__local_queue_must_wait(a, now_us);
    if (a->phase == HF__PHASE_HANDLE_QUEUE)
        return !a->lock->occupied || handle_grant_is_lost(a->lock);
    return a->waiter.count != a->seen;
}

/* A cancelled acquire has one server timeout left to undo its claim. */
static void cut_short(hf__acquire *a)
{
    int64_t budget_us = hf__after_ms(hf__now_us(), a->lock->client->server_timeout_ms);

    if (budget_us < a->budget_us)
        a->budget_us = budget_us;
    a->wake(a);
}

void hf__acquire_cancel(hf__acquire *a)
{
    a->cancelled = true;
    cut_short(a);
}

void hf__acquires_notice_stops(hf_client *client)
{
    hf__acquire *a;

    DL_FOREACH2 (client->acquires, a, client_next) {
        if (a->stopped || !hf__bounds_cancel(&a->bounds))
            continue;
        a->stopped = true;
        cut_short(a);
    }
}
