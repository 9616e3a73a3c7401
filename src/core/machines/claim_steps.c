/* SPDX-License-Identifier: MIT */
/*
 * client/acquire_state.h says what holds in each phase of an acquire. These rules hold in all of them:
 *
 *  - The notification counter is read before the attempt is sent (contract 6).
 *  - A grant's deadline counts from just before the attempt that got it was sent.
 *  - A claim that may remain in the store is released before the acquire ends, or becomes a pending release.
 *  - A waiter that dies leaves no claim with a lease above the watchdog's (contract 27).
 *  - The last request ends by budget_us: the wait plus one server timeout.
 */
#include "core/machines/claim_steps.h"

#include <stddef.h>
#include <stdlib.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/id.h"
#include "base/request.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/local_queue.h"
#include "core/client/lock.h"
#include "core/client/once.h"
#include "core/client/waiters.h"
#include "core/client/window.h"
#include "core/grants/forced_claim.h"
#include "core/grants/held_grant.h"
#include "core/grants/pending_release.h"
#include "core/grants/reentry.h"
#include "core/machines/wait_status.h"
#include "core/values/stats.h"

#define BACKOFF_MIN_MS 50
#define BACKOFF_MAX_MS 1000
#define RENEWALS_PER_LEASE 3 /* of a place in the store's queue */
#define JITTER_DIVISOR 8     /* the jitter is at most this fraction of the renewal interval */

#define NEAR_PLACES 64     /* waiters up to this place always read the queue */
#define VIEWS_PER_LEASE 12 /* how often one of a client's other waiters for the name does */

#define YIELD_MS 100 /* a waiter keeps yielding this long, because it gets the same notifications as its rivals */

static int64_t backoff_ms(unsigned failures)
{
    int64_t max_ms = BACKOFF_MIN_MS << (failures < 5 ? failures : 5);

    return 1 + hf__random_below(max_ms < BACKOFF_MAX_MS ? max_ms : BACKOFF_MAX_MS);
}

/* Returns when a refused claim renews its place in the store's queue. The first renewal comes early by a jitter
 * taken from the claim's id, so that waiters that arrived together do not all renew together. */
static int64_t place_renewal_us(const hf__acquire *a)
{
    int64_t third_ms = a->held->claim.lease_ms / RENEWALS_PER_LEASE;
    int64_t jitter_ms = third_ms / JITTER_DIVISOR * a->held->claim.id.bytes[0] / 256;

    return hf__after_ms(a->sent_us, a->standing == HF__STANDING_UNREFUSED ? third_ms - jitter_ms : third_ms);
}

bool hf__bounds_cancel(const hf__bounds *bounds)
{
    return hf_stop_requested(bounds->stop) || hf_stop_requested(bounds->closing) ||
           (bounds->cancels != NULL && atomic_load(bounds->cancels) != bounds->cancels_seen);
}

bool hf__claim_is_cancelled(const hf__acquire *a)
{
    return a->cancelled || a->stopped || hf__bounds_cancel(&a->bounds);
}

static void count_wait(hf__acquire *a)
{
    const char *name = a->lock->name;

    a->prefix_rows = hf__prefixes_begin_wait(&a->lock->client->prefixes, &name, 1);
}

static void count_end(const hf__acquire *a, int status)
{
    hf_client  *client = a->lock->client;
    const char *name = a->lock->name;
    int64_t     waited_us = status == HF_OK ? a->grant.waited_us : hf__now_us() - a->begun_us;

    if (a->prefix_rows != 0)
        hf__prefixes_end_wait(&client->prefixes, a->prefix_rows, &name, 1, waited_us, status);
    client->stats.waiting--;
    if (status == HF_BUSY)
        client->stats.busy++;
    else if (status == HF_CANCELLED)
        client->stats.cancelled++;
    else if (status < 0)
        client->stats.failed++;
}

static enum hf__next finish(hf__acquire *a, int status)
{
    hf_client *client = a->lock->client;

    HF_ASSERT(a->phase != HF__PHASE_DONE, "an acquire ends once");
    HF_ASSERT(status == HF_OK || a->partner == NULL, "a partner is released before an acquire fails");
    HF_ASSERT(a->entry.state == HF__WINDOW_OUTSIDE, "an acquire has left the window when it ends");
    HF_ASSERT(!hf__hand_over_is_pending(a), "an acquire outlasts the attempt of its hand-over");
    HF_ASSERT(status == HF_OK || !a->needs_undo,
              "a claim that may be in the store is released before an acquire fails");
    hf__local_queue_leave(a, NULL);
    a->phase = HF__PHASE_DONE;
    a->status = status;
    if (status == HF_BUSY)
        hf__fail_busy(a->lock, &a->holder, a->place, &a->err);
    if (status == HF_BUSY && a->waits_for_period)
        hf__note_period_end(&a->err);
    if (a->cancelled && status != HF_OK && status != HF_CANCELLED)
        a->lock->cancel_next = true; /* the cancel came too late, so it applies to the next acquire */
    DL_DELETE(a->lock->acquires, a);
    DL_DELETE2(client->acquires, a, client_prev, client_next);
    hf__waiters_remove(&client->waiters, &a->waiter);
    if (a->held != NULL)
        hf__held_grant_unref(a->held);
    free(a->mark.result);
    if (a->occupancy == HF__OCCUPANCY_TAKEN && status != HF_OK) {
        if (a->lock->extension != NULL)
            a->lock->extension->on_failure(a->lock);
        a->lock->occupied = false;
        hf__lock_wake_acquires(a->lock);
    }
    count_end(a, status);
    hf__client_leave(client);
    return HF__NEXT_DONE;
}

int64_t hf__claim_request_deadline(const hf__acquire *a, int64_t now_us)
{
    const hf_client *client = a->lock->client;
    int64_t          deadline_us = hf__after_ms(now_us, client->server_timeout_ms);

    if (a->budget_us < deadline_us)
        deadline_us = a->budget_us;
    return client->close_by_us < deadline_us ? client->close_by_us : deadline_us;
}

void hf__claim_copy_mark(hf_request *request, const hf_mark *mark, const unsigned char digest[HF_DIGEST_SIZE],
                         const void *result)
{
    hf__acquire *a = (hf__acquire *)((char *)request - offsetof(hf__acquire, request));

    hf__mark_copy(&a->mark, &a->lock->terms, mark, digest, result);
}

static bool may_queue(const hf__acquire *a)
{
    const hf_client *client = a->lock->client;

    return a->held->claim.lease_ms <= client->watchdog_ms || !hf__client_can(client, HF_CAP_LEASED_PLACE);
}

void hf__claim_forget_place(hf__acquire *a)
{
    if (a->standing == HF__STANDING_FAR_BACK)
        a->standing = HF__STANDING_REFUSED;
}

/* Contract 34. If the client's knowledge of the holder is old, this attempt renews it for all waiters. */
static bool choose_to_stay(hf__acquire *a, int64_t now_us)
{
    hf__queue_view *view = hf__waiters_view(&a->waiter);

    if (a->standing != HF__STANDING_FAR_BACK || view == NULL)
        return false;
    if (now_us < hf__after_ms(view->asked_us, a->held->claim.lease_ms / VIEWS_PER_LEASE))
        return true;
    view->asked_us = now_us;
    hf__claim_forget_place(a);
    return false;
}

enum hf__next hf__claim_send_attempt(hf__acquire *a, int64_t now_us)
{
    HF_ASSERT(a->held != NULL && a->held->state == HF__GRANT_CLAIM, "an attempt is for a claim that is not held yet");
    HF_ASSERT(!hf__hand_over_is_pending(a), "the reply to a hand-over is taken before the next attempt");
    a->phase = HF__PHASE_ATTEMPT;
    a->hand_over = HF__HAND_OVER_NONE;
    if (a->seen != a->waiter.count)
        hf__claim_forget_place(a);
    a->seen = a->waiter.count;
    hf__held_grant_fill_attempt(a->held, &a->request, hf__claim_request_deadline(a, now_us), now_us);
    a->request.attempt.marked = hf__claim_copy_mark;
    a->request.attempt.queue = a->until_us > now_us && may_queue(a);
    a->request.attempt.may_stay = a->request.attempt.queue && choose_to_stay(a, now_us);
    a->request.attempt.yield = now_us < a->yields_until_us;
    a->request.attempt.place_until_us = a->place_until_us;
    a->sent_us = now_us;
    return HF__NEXT_SEND;
}

void hf__claim_drop(hf__acquire *a)
{
    hf__waiters_remove(&a->lock->client->waiters, &a->waiter);
    if (a->held != NULL)
        hf__held_grant_unref(a->held);
    a->held = NULL;
    a->needs_undo = false;
    a->standing = HF__STANDING_UNREFUSED;
    a->place_until_us = 0;
}

enum hf__next hf__claim_send_undo(hf__acquire *a, int64_t now_us)
{
    HF_ASSERT(a->held != NULL && a->held->state != HF__GRANT_HELD,
              "a grant ends in the client before its undo is sent");
    a->phase = HF__PHASE_UNDO;
    a->sent_us = now_us;
    hf__held_grant_fill_release(a->held, &a->request, hf__claim_request_deadline(a, now_us));
    return HF__NEXT_SEND;
}

enum hf__next hf__claim_give_up(hf__acquire *a, int64_t now_us)
{
    HF_ASSERT(a->status != HF_OK, "an acquire that gives up has a reason");
    hf__window_leave(a->lock->client, &a->entry, false, now_us);
    hf__local_queue_leave(a, NULL); /* the other members need not wait for the undo */
    if (!a->needs_undo) {
        if (a->partner == NULL)
            return finish(a, a->status);
        hf__claim_drop(a);
        a->held = a->partner;
        a->partner = NULL;
        hf__held_grant_end(a->held, now_us);
    }
    return hf__claim_send_undo(a, now_us);
}

enum hf__next hf__claim_out_of_memory(hf__acquire *a, int64_t now_us)
{
    a->status = hf__fail(&a->err, HF_EEXHAUSTED, "out of memory for a claim");
    return hf__claim_give_up(a, now_us);
}

int hf__claim_interruption(const hf__acquire *a)
{
    if (hf__claim_is_cancelled(a))
        return HF_CANCELLED;
    return a->lock->client->closed ? HF_ECLOSED : HF_OK;
}

enum hf__next hf__claim_end_wait(hf__acquire *a, int interruption, int64_t now_us)
{
    if (interruption == HF_ECLOSED)
        return hf__claim_on_closed(a, now_us);
    if (interruption == HF_CANCELLED)
        a->status = hf__fail(&a->err, HF_CANCELLED, "the wait was cancelled");
    return hf__claim_give_up(a, now_us);
}

static enum hf__next wait_until(hf__acquire *a, int64_t wake_us, enum hf__acquire_phase phase)
{
    a->phase = phase;
    a->wake_us = wake_us < a->until_us ? wake_us : a->until_us;
    return HF__NEXT_SLEEP;
}

bool hf__claim_lease_is_short(const hf__acquire *a)
{
    return a->held->claim.lease_ms < hf__lock_lease_ms(a->lock);
}

/* A bounded try is counted by a second attempt, after the first has shown that replies arrive (contract 22). So is a
 * try that gets its whole lease only then, because its mark must outlast that lease. */
static void defer_count(hf__acquire *a)
{
    if (a->held->once != NULL && (a->lock->terms.tries > 0 || hf__claim_lease_is_short(a)))
        a->held->once->terms.counted = false;
}

static void on_notification(hf__waiter *waiter)
{
    hf__acquire *a = (hf__acquire *)((char *)waiter - offsetof(hf__acquire, waiter));

    a->wake(a);
}

static void on_admission(hf__window_entry *entry)
{
    hf__acquire *a = (hf__acquire *)((char *)entry - offsetof(hf__acquire, entry));

    a->wake(a);
}

/* New work waits for room in the window. An acquire that has a place in a queue, a forced claim or a partner would
 * lose it by waiting. The first attempt may wait beyond until_us, because even HF_NOWAIT gets one. */
static enum hf__next attempt_through_window(hf__acquire *a, int64_t now_us)
{
    hf_client *client = a->lock->client;

    if (a->serial || a->standing != HF__STANDING_UNREFUSED || (a->needs_undo && a->failures == 0) || a->partner != NULL)
        return hf__claim_send_attempt(a, now_us);
    a->entry.wake = a->bounds.together ? NULL : on_admission;
    if (hf__window_enter(client, &a->entry, HF__WINDOW_ATTEMPT, now_us))
        return hf__claim_send_attempt(a, now_us);
    a->phase = HF__PHASE_WINDOW;
    a->wake_us = a->failures > 0 ? a->until_us : hf__window_wait_until(client, a->budget_us);
    return HF__NEXT_SLEEP;
}

static enum hf__next wait_for_window(hf__acquire *a, int64_t now_us)
{
    if (a->entry.state == HF__WINDOW_WAITING && now_us < a->wake_us)
        return HF__NEXT_SLEEP;
    if (a->entry.state != HF__WINDOW_WAITING && now_us < a->budget_us)
        return hf__claim_send_attempt(a, now_us);
    if (a->failures == 0 && hf__store_awaits_replicas(a->lock->client))
        a->status = hf__fail_unconfirmed(a->lock->client, &a->err);
    else if (a->failures == 0)
        a->status = hf__window_fail(a->lock->client, now_us, &a->err);
    hf__local_queue_save_status(a, now_us);
    return hf__claim_give_up(a, now_us);
}

/* Registers the acquire for notifications if it may wait, and prepares its first attempt. */
static enum hf__next first_attempt(hf__acquire *a, int64_t now_us)
{
    hf__waiters *waiters = &a->lock->client->waiters;

    if (a->until_us > now_us && !hf__waiters_add(waiters, &a->waiter, &a->held->claim))
        return hf__claim_out_of_memory(a, now_us);
    return attempt_through_window(a, now_us);
}

static enum hf__next wait_in_local_queue(hf__acquire *a, int64_t now_us)
{
    if (!hf__local_queue_must_wait(a, now_us))
        return first_attempt(a, now_us);
    a->status = HF_BUSY;
    return wait_until(a, hf__local_queue_attempt_us(a), HF__PHASE_LOCAL_QUEUE);
}

static enum hf__next refuse_further_claims(hf__acquire *a, int64_t now_us)
{
    a->status = hf__fail(&a->err, HF_EEXHAUSTED,
                         "this client holds %u locks, and cannot renew more in time; release some, or use a longer "
                         "watchdog or more clients",
                         HASH_COUNT(a->lock->client->grants));
    return hf__claim_give_up(a, now_us);
}

enum hf__next hf__claim_begin(hf__acquire *a, hf__held_grant *claim, int64_t now_us)
{
    hf_lock *lock = a->lock;

    HF_ASSERT(a->held == NULL && !a->needs_undo, "an acquire undoes one claim before it makes another");
    HF_ASSERT(a->occupancy != HF__OCCUPANCY_WANTED, "only the handle's occupant has a claim");
    a->held = claim;
    if (now_us < lock->client->renewer.behind_until_us && a->partner == NULL && lock->forced == NULL)
        return refuse_further_claims(a, now_us);
    a->waiter.wake = on_notification;
    if (a->held == NULL)
        return hf__claim_out_of_memory(a, now_us);
    if (a->bounds.fair && hf__client_can(lock->client, HF_CAP_FAIR))
        a->held->claim.fair = true;
    defer_count(a);
    a->needs_undo = hf__forced_claim_adopt(lock, a->held);
    if (a->needs_undo || a->until_us <= now_us || !hf__local_queue_applies(a))
        return first_attempt(a, now_us);
    if (!hf__local_queue_join(a))
        return hf__claim_out_of_memory(a, now_us);
    return wait_in_local_queue(a, now_us);
}

enum hf__next hf__claim_out_of_time(hf__acquire *a, int64_t now_us)
{
    a->status = hf__fail(&a->err, HF_EUNREACHABLE, "the store's replies came too late to finish the acquire");
    hf__client_name_timeout(a->lock->client, a->begun_us, &a->err);
    return hf__claim_give_up(a, now_us);
}

void hf__claim_end_undo(hf__acquire *a, int64_t now_us)
{
    if (a->request.status != HF_OK) {
        a->lock->client->stats.server_errors++;
        hf__pending_release_add(a->held, &a->request, now_us);
        a->held = NULL;
        if (a->status == HF_BUSY && a->request.err.status != HF_OK) { /* the failure is newer than the refusal */
            a->err = a->request.err;
            a->status = a->request.status;
            hf__client_name_timeout(a->lock->client, a->sent_us, &a->err);
        }
    }
    hf__claim_drop(a);
}

enum hf__next hf__claim_succeed(hf__acquire *a, int64_t now_us)
{
    hf__held_grant *held = a->held;

    HF_ASSERT(held->state == HF__GRANT_HELD && !held->derived, "an acquire succeeds with a grant on its own name");
    if (a->partner != NULL)
        hf__held_grant_pair(held, a->partner);
    hf__local_queue_leave(a, held);
    a->held = NULL; /* the table owns the reference now */
    a->lock->client->stats.acquired++;
    hf__histogram_add(&a->lock->client->stats.waited, now_us - a->begun_us);
    hf__held_grant_describe(held, now_us, &a->grant);
    a->grant.waited_us = now_us - a->begun_us;
    return finish(a, HF_OK);
}

enum hf__next hf__claim_activate(hf__acquire *a, const hf_verdict *verdict, hf__claim_step *then, int64_t now_us)
{
    hf__held_grant *held = a->held;
    int64_t         lease_ms = verdict->lease_ms < held->claim.lease_ms ? verdict->lease_ms : held->claim.lease_ms;

    if (hf__held_grant_deadline(held, lease_ms, a->sent_us) <= now_us) { /* already expired: a retry renews it */
        if (now_us < a->budget_us)
            return hf__claim_send_attempt(a, now_us);
        a->status =
            hf__fail(&a->err, HF_EUNREACHABLE, "the store's replies take longer than the lease; use a longer lease");
        return hf__claim_give_up(a, now_us);
    }
    held->issue = (hf__issue){held->client->epoch, (hf__wall_us() - (hf__now_us() - a->sent_us)) / HF_US_PER_MS};
    if (!hf__held_grant_activate(held, verdict, a->sent_us, now_us))
        return hf__claim_out_of_memory(a, now_us);
    return then(a, now_us);
}

enum hf__next hf__claim_on_closed(hf__acquire *a, int64_t now_us)
{
    a->status = hf__fail(&a->err, HF_ECLOSED, "the client was closed");
    return hf__claim_give_up(a, now_us);
}

/* The first attempt asked for the whole lease, so that a free name costs one request. */
static enum hf__next queue_with_short_lease(hf__acquire *a, int64_t now_us)
{
    a->held->claim.lease_ms = a->lock->client->watchdog_ms;
    defer_count(a);
    return hf__claim_send_attempt(a, now_us);
}

static void note_place(hf__acquire *a)
{
    const hf_verdict *verdict = &a->request.verdict;
    hf__queue_view   *view = hf__waiters_view(&a->waiter);

    if (view != NULL && !a->request.attempt.stayed)
        view->holder = verdict->holder;
    a->holder = view != NULL ? view->holder : verdict->holder;
    a->place = verdict->place;
    a->standing =
        a->request.attempt.stayed || verdict->place > NEAR_PLACES ? HF__STANDING_FAR_BACK : HF__STANDING_REFUSED;
}

enum hf__next hf__claim_on_refused(hf__acquire *a, int64_t now_us)
{
    const hf_verdict *verdict = &a->request.verdict;
    int64_t           wake_us = hf__after_ms(now_us, verdict->again_ms);
    int64_t           renew_us = place_renewal_us(a);

    a->needs_undo = a->needs_undo || a->request.attempt.queue;
    if (a->request.attempt.queue)
        a->place_until_us = hf__after_ms(a->sent_us, verdict->lease_ms);
    a->failures = 0;
    a->status = HF_BUSY;
    note_place(a);
    hf__local_queue_save_status(a, now_us);
    int interruption = hf__claim_interruption(a);
    if (interruption != HF_OK || now_us >= a->until_us)
        return hf__claim_end_wait(a, interruption, now_us);
    if (!may_queue(a))
        return queue_with_short_lease(a, now_us);
    hf__local_queue_rejoin(a);
    if (a->waiter.muted)
        wake_us = renew_us;
    if (a->request.attempt.yield && a->sent_us >= a->yields_until_us)
        a->yields_until_us = hf__after_ms(now_us, YIELD_MS);
    return wait_until(a, a->request.attempt.queue && renew_us < wake_us ? renew_us : wake_us, HF__PHASE_REFUSED);
}

/* Returns true if a retry may succeed soon. */
static bool is_transient(int status)
{
    return status == HF_EUNREACHABLE || status == HF_ENOQUORUM;
}

/* Contract 31. The status is HF_OK until the acquire has had a reason to wait. */
static bool outlasts_failure(const hf__acquire *a)
{
    return is_transient(a->request.status) || (a->status != HF_OK && hf_error_is_temporary(&a->request.err));
}

enum hf__next hf__claim_on_failed(hf__acquire *a, int64_t now_us)
{
    bool goes_on = outlasts_failure(a);

    a->needs_undo = true;
    a->failures++;
    a->unconfirmed = hf__request_is_unconfirmed(&a->request);
    if (a->request.not_after_us > a->held->not_after_us) /* the store's clock may have been set back */
        a->held->not_after_us = a->request.not_after_us;
    a->lock->client->stats.server_errors++;
    a->status = a->request.status;
    a->err = a->request.err;
    hf__client_name_timeout(a->lock->client, a->sent_us, &a->err);
    if (goes_on)
        hf__local_queue_save_status(a, now_us);
    if (a->request.attempt.late && a->failures == 1 && is_transient(a->status) && now_us < a->budget_us)
        return hf__claim_send_attempt(a, now_us); /* the store's clock jumped: even HF_NOWAIT gets a second attempt */
    int interruption = hf__claim_interruption(a);
    if (interruption != HF_OK || now_us >= a->until_us || !goes_on)
        return hf__claim_end_wait(a, interruption, now_us);
    return wait_until(a, hf__after_ms(now_us, backoff_ms(a->failures)), HF__PHASE_BACKOFF);
}

/* A handle-owned lock has one claim at a time. Further acquires wait here and send nothing to the store. */
static enum hf__next wait_in_handle_queue(hf__acquire *a, int64_t now_us)
{
    hf_lock        *lock = a->lock;
    hf__held_grant *held;

    if (!lock->occupied) {
        lock->occupied = true;
        a->occupancy = HF__OCCUPANCY_TAKEN;
        if (lock->extension != NULL)
            return lock->extension->begin(a, now_us);
        return hf__claim_begin(a, hf__held_grant_new(lock, lock->number, NULL), now_us);
    }
    held = hf__held_grant_find(lock->client, lock->number, lock->name, lock->name_len);
    if (held != NULL && hf__held_grant_is_lost(held, now_us))
        return finish(a,
                      hf__fail(&a->err, HF_LOST, "this handle's grant has ended; release it before the next acquire"));
    a->status = HF_BUSY;
    a->holder = lock->client->info;
    int interruption = hf__claim_interruption(a);
    if (interruption != HF_OK || now_us >= a->until_us)
        return hf__claim_end_wait(a, interruption, now_us);
    return wait_until(a, HF_NEVER_US, HF__PHASE_HANDLE_QUEUE);
}

enum hf__next hf__claim_enter(hf__acquire *a, int64_t now_us)
{
    hf_lock        *lock = a->lock;
    hf__thread     *thread;
    hf__held_grant *held;

    if (lock->cancel_next) {
        lock->cancel_next = false;
        a->cancelled = true;
    }
    if (hf__claim_is_cancelled(a))
        return finish(a, hf__fail(&a->err, HF_CANCELLED, "the wait was cancelled"));
    if (a->occupancy == HF__OCCUPANCY_WANTED) {
        count_wait(a);
        return wait_in_handle_queue(a, now_us);
    }
    thread = hf__thread_self();
    if (thread == NULL)
        return finish(a, hf__fail(&a->err, HF_EEXHAUSTED, "out of memory for a thread's record"));
    held = hf__held_grant_find(lock->client, hf__thread_number(thread), lock->name, lock->name_len);
    if (held != NULL)
        return finish(a, hf__reenter(held, lock, now_us, &a->grant, &a->err));
    count_wait(a);
    return hf__claim_begin(a, hf__held_grant_new(lock, hf__thread_number(thread), thread), now_us);
}

/* The time has run out during a sleep. A member of a local queue reports what its queue has last heard from the store.
 * If there is nothing to report, it sends one attempt. */
static enum hf__next time_out(hf__acquire *a, int64_t now_us)
{
    if (a->phase == HF__PHASE_LOCAL_QUEUE && !hf__local_queue_load_status(a) && now_us < a->budget_us)
        return first_attempt(a, now_us);
    return hf__claim_give_up(a, now_us);
}

enum hf__next hf__claim_resume(hf__acquire *a, int64_t now_us)
{
    if (a->hand_over == HF__HAND_OVER_SENT)
        return HF__NEXT_SLEEP;
    int interruption = hf__claim_interruption(a);
    if (interruption != HF_OK)
        return hf__claim_end_wait(a, interruption, now_us);
    if (a->phase == HF__PHASE_WINDOW)
        return wait_for_window(a, now_us);
    if (now_us >= a->until_us)
        return time_out(a, now_us);
    if (a->phase == HF__PHASE_HANDLE_QUEUE)
        return wait_in_handle_queue(a, now_us);
    if (a->phase == HF__PHASE_LOCAL_QUEUE)
        return wait_in_local_queue(a, now_us);
    if (a->waiter.count != a->seen || now_us >= a->wake_us)
        return attempt_through_window(a, now_us);
    return HF__NEXT_SLEEP;
}
