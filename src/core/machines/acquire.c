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

static int on_reply(hf__acquire *a, int64_t now_us)
{
    if (a->lock->extension != NULL)
        return a->lock->extension->on_reply(a, now_us);
    if (a->phase != HF__PHASE_UNDO)
        return hf__claim_on_attempt_reply(a, now_us);
    hf__claim_end_undo(a, now_us);
    return hf__claim_give_up(a, now_us);
}

int hf__acquire_begin(hf__acquire *a, hf_lock *lock, int64_t wait_ms, bool by_handle, const hf__bounds *bounds)
{
    hf_client *client = lock->client;
    int        next = HF__NEXT_DONE;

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
    a->by_handle = by_handle || lock->by_handle;
    hf__client_lock(client);
    a->status = hf__client_enter(client, &a->err);
    if (a->status == HF_OK) {
        client->stats.waiting++;
        DL_APPEND(lock->acquires, a);
        DL_APPEND2(client->acquires, a, client_prev, client_next);
        next = hf__claim_enter(a, a->begun_us);
    }
    hf__client_unlock(client);
    return next;
}

void hf__acquire_refresh(hf__acquire *a)
{
    hf__client_lock(a->lock->client);
    if (a->phase == HF__PHASE_ATTEMPT) {
        a->lock->client->stats.attempts--; /* the request that this replaces was never begun */
        hf__claim_send_attempt(a, hf__now_us());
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
static int check_undo(hf__acquire *a, int next)
{
    hf_client *client = a->lock->client;
    int64_t    now_us = hf__now_us();

    while (next == HF__NEXT_SEND && a->phase == HF__PHASE_UNDO) {
        end_watch(a);
        if (now_us < a->request.deadline_us)
            break;
        a->request.status = HF_EUNREACHABLE;
        hf__client_lock(client);
        next = on_reply(a, now_us);
        hf__client_unlock(client);
    }
    return next;
}

int hf__acquire_on_reply(hf__acquire *a)
{
    hf_client *client = a->lock->client;
    bool       refusal =
        a->phase == HF__PHASE_ATTEMPT && a->request.status == HF_OK && a->request.verdict.answer == HF_REFUSED;
    bool    muted;
    int64_t now_us;
    int     next;

    HF_ASSERT(a->phase == HF__PHASE_ATTEMPT || a->phase == HF__PHASE_EXTENSION || a->phase == HF__PHASE_UNDO,
              "only an acquire that has sent a request gets a reply");
    if (!refusal)
        end_watch(a);
    now_us = hf__now_us();
    hf__client_lock(client);
    hf__window_leave(client, &a->entry, a->request.status == HF_OK, now_us);
    next = on_reply(a, now_us);
    muted = a->waiter.muted;
    hf__client_unlock(client);
    if (refusal && next == HF__NEXT_SLEEP && muted)
        decline_watch(a);
    else if (refusal && next == HF__NEXT_SLEEP)
        begin_watch(a);
    return check_undo(a, next);
}

int hf__acquire_on_wake(hf__acquire *a)
{
    hf_client *client = a->lock->client;
    bool       replied;
    int        next = HF__NEXT_SLEEP;

    hf__client_lock(client);
    replied = a->hand_over == HF__HAND_OVER_REPLIED;
    if (replied)
        a->hand_over = HF__HAND_OVER_NONE;
    else
        next = hf__claim_resume(a, hf__now_us());
    hf__client_unlock(client);
    return replied ? hf__acquire_on_reply(a) : check_undo(a, next);
}

/* Runs on the thread that completes the request. The acquire may be freed as soon as the mutex is unlocked. */
static void hand_over_done(hf_request *request)
{
    hf__acquire *a = request->owner;
    hf_client   *client = a->lock->client;

    hf__call_note_done(request);
    hf__client_lock(client);
    a->hand_over = HF__HAND_OVER_REPLIED;
    a->wake(a);
    hf__client_unlock(client);
}

/* Returns false unless the acquire is asleep and still wants the name. */
static bool prepare_hand_over(hf__acquire *a, int64_t now_us)
{
    bool asleep = a->phase == HF__PHASE_LOCAL_QUEUE || (a->phase == HF__PHASE_WAIT && a->failures == 0 && a->parked);

    if (!asleep || a->hand_over != HF__HAND_OVER_NONE || hf__claim_is_cancelled(a) || now_us >= a->until_us)
        return false;
    if (a->waiter.of_name == NULL && !hf__waiters_add(&a->lock->client->waiters, &a->waiter, &a->held->claim))
        return false;
    hf__claim_send_attempt(a, now_us);
    a->handed_over = true;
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
    head->yields = hf__local_queue_must_yield(head);
    if (!prepare_hand_over(head, now_us)) {
        head->yields = false; /* the head's own attempt may overtake the release, and must not yield */
        head->wake(head);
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
    if (a->hand_over != HF__HAND_OVER_NONE)
        return a->hand_over == HF__HAND_OVER_REPLIED;
    if (hf__claim_is_cancelled(a) || a->lock->client->closed || now_us >= a->wake_us)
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
