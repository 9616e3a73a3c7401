/* SPDX-License-Identifier: MIT */
/*
 * The state machine of an acquire. Its invariants:
 *
 *  - The notification counter is read before the attempt is sent (contract 6).
 *  - A grant's deadline counts from just before the attempt that got it was sent.
 *  - A claim that may remain in the store is released before the acquire ends, or becomes a pending release.
 *  - A waiter that dies leaves no claim with a lease above the watchdog's (contract 27, and a job's period).
 *  - The last request ends by budget_us: the wait plus one server timeout.
 */
#include "core/machines/acquire.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/id.h"
#include "base/name.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/client/local_queue.h"
#include "core/client/lock.h"
#include "core/client/once.h"
#include "core/client/waiters.h"
#include "core/client/window.h"
#include "core/grants/forced_claim.h"
#include "core/grants/held_grant.h"
#include "core/grants/job_record.h"
#include "core/grants/pending_release.h"
#include "core/grants/reentry.h"
#include "core/machines/job_acquire.h"
#include "core/machines/job_edit.h"
#include "core/machines/wait_status.h"
#include "core/values/stats.h"

#define BACKOFF_MIN_MS 50
#define BACKOFF_MAX_MS 1000
#define RENEWALS_PER_LEASE 3 /* of a place in the store's queue */
#define JITTER_DIVISOR 8     /* the jitter is at most this fraction of the renewal interval */

#define NEAR_PLACES 64     /* waiters up to this place always read the queue */
#define VIEWS_PER_LEASE 12 /* how often one of a client's other waiters for the name does */

#define JOB_ROUND_TRIPS 8 /* the most that a store needs for a job's record and its confirmation */

#define YIELD_MS 100 /* a waiter keeps yielding this long, because it gets the same notifications as its rivals */

static int fail_removed(const hf_lock *lock, hf_error *err)
{
    char name[HF_SHOWN_NAME];

    return hf__fail(err, HF_CANCELLED, "the waiter for \"%s\" was removed by force (holdfast break, hf_break)",
                    hf__name_show(lock->name, lock->name_len, name, sizeof name));
}

static int64_t backoff_ms(unsigned failures)
{
    int64_t max_ms = BACKOFF_MIN_MS << (failures < 5 ? failures : 5);

    return 1 + hf__random_below(max_ms < BACKOFF_MAX_MS ? max_ms : BACKOFF_MAX_MS);
}

/* Returns when a refused claim renews its place in the store's queue. The first renewal comes early by a jitter
 * taken from the claim's id, so that waiters that arrived together do not all renew together. */
static int64_t place_renewal_us(hf__acquire *a)
{
    int64_t third_ms = a->held->claim.lease_ms / RENEWALS_PER_LEASE;
    int64_t jitter_ms = a->refused ? 0 : third_ms / JITTER_DIVISOR * a->held->claim.id.bytes[0] / 256;

    a->refused = true;
    return hf__after_ms(a->sent_us, third_ms - jitter_ms);
}

bool hf__bounds_cancel(const hf__bounds *bounds)
{
    return hf_stop_requested(bounds->stop) || hf_stop_requested(bounds->closing) ||
           (bounds->cancels != NULL && atomic_load(bounds->cancels) != bounds->cancels_seen);
}

static bool hf__claim_is_cancelled(const hf__acquire *a)
{
    return a->cancelled || a->stopped || hf__bounds_cancel(&a->bounds);
}

static void count_failures(hf__acquire *a, unsigned failures)
{
    hf_snapshot *stats = &a->lock->client->stats;

    stats->unanswered = stats->unanswered + (failures > 0) - (a->failures > 0);
    a->failures = failures;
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

static int finish(hf__acquire *a, int status)
{
    hf_client *client = a->lock->client;

    HF_ASSERT(status == HF_OK || !a->needs_undo,
              "a claim that may be in the store is released before an acquire fails");
    count_failures(a, 0);
    hf__local_queue_leave(a, NULL);
    a->phase = HF__PHASE_DONE;
    a->status = status;
    if (status == HF_BUSY)
        hf__fail_busy(a->lock, &a->holder, a->place, &a->err);
    if (a->cancelled && status != HF_OK && status != HF_CANCELLED)
        a->lock->cancel_next = true; /* the cancel came too late, so it applies to the next acquire */
    DL_DELETE(a->lock->acquires, a);
    DL_DELETE2(client->acquires, a, client_prev, client_next);
    hf__waiters_remove(&client->waiters, &a->waiter);
    if (a->held != NULL)
        hf__held_grant_unref(a->held);
    free(a->mark.result);
    if (a->occupies_handle && status != HF_OK) {
        hf__job_record_end(&a->lock->entry, HF_RUN_UNUSED, -1, NULL);
        a->lock->occupied = false;
        hf__lock_wake_acquires(a->lock);
    }
    count_end(a, status);
    hf__client_leave(client);
    return HF__NEXT_DONE;
}

static int64_t hf__claim_request_deadline(const hf__acquire *a, int64_t now_us)
{
    const hf_client *client = a->lock->client;
    int64_t          deadline_us = hf__after_ms(now_us, client->server_timeout_ms);

    if (a->budget_us < deadline_us)
        deadline_us = a->budget_us;
    return client->close_by_us < deadline_us ? client->close_by_us : deadline_us;
}

static void hf__claim_copy_mark(hf_request *request, const hf_mark *mark, const unsigned char digest[HF_DIGEST_SIZE],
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

/* Contract 34. If the client's knowledge of the holder is old, this attempt renews it for all waiters. */
static bool choose_to_stay(hf__acquire *a, int64_t now_us)
{
    hf__queue_view *view = hf__waiters_view(&a->waiter);

    if (!a->far_back || view == NULL)
        return false;
    if (now_us < hf__after_ms(view->asked_us, a->held->claim.lease_ms / VIEWS_PER_LEASE))
        return true;
    view->asked_us = now_us;
    a->far_back = false;
    return false;
}

static int hf__claim_send_attempt(hf__acquire *a, int64_t now_us)
{
    a->phase = HF__PHASE_ATTEMPT;
    a->far_back = a->far_back && a->seen == a->waiter.count;
    a->seen = a->waiter.count;
    hf__held_grant_fill_attempt(a->held, &a->request, hf__claim_request_deadline(a, now_us), now_us);
    a->request.marked = hf__claim_copy_mark;
    a->request.queue = a->until_us > now_us && may_queue(a);
    a->request.may_stay = a->request.queue && choose_to_stay(a, now_us);
    a->request.yield = a->yields || now_us < a->yields_until_us;
    a->yields = a->handed_over = false;
    a->request.place_until_us = a->place_until_us;
    a->sent_us = now_us;
    return HF__NEXT_SEND;
}

static bool hf__claim_holds_period(const hf__acquire *a)
{
    return a->lock->calendar != NULL && a->job.grant != NULL;
}

static bool hf__claim_is_probing(const hf__acquire *a)
{
    return hf__claim_holds_period(a) && a->job.probe.step != HF__PROBE_NONE;
}

/* Makes the acquire ready for another claim. */
static void drop_claim(hf__acquire *a)
{
    hf__waiters_remove(&a->lock->client->waiters, &a->waiter);
    if (a->held != NULL)
        hf__held_grant_unref(a->held);
    a->held = NULL;
    a->needs_undo = a->refused = a->far_back = false;
    a->place_until_us = 0;
}

static int hf__claim_send_undo(hf__acquire *a, int64_t now_us)
{
    a->phase = HF__PHASE_UNDO;
    a->sent_us = now_us;
    hf__held_grant_fill_release(a->held, &a->request, hf__claim_request_deadline(a, now_us));
    return HF__NEXT_SEND;
}

/* Ends the acquire with a->status. First releases the claim if the store may have it, and then a job's period. */
static int hf__claim_give_up(hf__acquire *a, int64_t now_us)
{
    hf__window_leave(a->lock->client, &a->entry, false, now_us);
    hf__local_queue_leave(a, NULL); /* the other members need not wait for the undo */
    if (!a->needs_undo) {
        if (!hf__claim_holds_period(a))
            return finish(a, a->status);
        drop_claim(a);
        a->held = hf__job_acquire_drop(&a->job, now_us);
    }
    return hf__claim_send_undo(a, now_us);
}

static int out_of_memory(hf__acquire *a, int64_t now_us)
{
    a->status = hf__fail(&a->err, HF_EEXHAUSTED, "out of memory for a claim");
    return hf__claim_give_up(a, now_us);
}

static bool hf__claim_is_interrupted(hf__acquire *a)
{
    if (hf__claim_is_cancelled(a))
        a->status = hf__fail(&a->err, HF_CANCELLED, "the wait was cancelled");
    else if (a->lock->client->closed)
        a->status = hf__fail(&a->err, HF_ECLOSED, "the client was closed");
    else
        return false;
    return true;
}

/* Returns true if the wait must end now. A wait that times out keeps the status of the last reply. */
static bool is_over(hf__acquire *a, int64_t now_us)
{
    return hf__claim_is_interrupted(a) || now_us >= a->until_us;
}

static int wait_until(hf__acquire *a, int64_t wake_us, int phase)
{
    a->phase = (uint8_t)phase;
    a->wake_us = wake_us < a->until_us ? wake_us : a->until_us;
    return HF__NEXT_SLEEP;
}

static bool hf__claim_lease_is_short(const hf__acquire *a)
{
    return a->held->claim.lease_ms < hf__lock_lease_ms(a->lock);
}

/* A bounded try is counted by a second attempt, after the first has shown that replies arrive (contract 22). So is a
 * try that gets its whole lease only then, because its mark must outlast that lease. */
static void defer_count(hf__acquire *a)
{
    if (a->held->once != NULL && (a->lock->terms.tries > 0 || hf__claim_lease_is_short(a)) &&
        hf__client_can(a->lock->client, HF_CAP_TRIES))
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

/* New work waits for room in the window. An acquire that has a place in a queue, a forced claim or a job's period would
 * lose it by waiting. The first attempt may wait beyond until_us, because even HF_NOWAIT gets one. */
static int attempt_through_window(hf__acquire *a, int64_t now_us)
{
    hf_client *client = a->lock->client;

    if (a->serial || a->refused || (a->needs_undo && a->failures == 0) || hf__claim_holds_period(a))
        return hf__claim_send_attempt(a, now_us);
    a->entry.wake = on_admission;
    if (hf__window_enter(client, &a->entry, HF__WINDOW_ATTEMPT, now_us))
        return hf__claim_send_attempt(a, now_us);
    a->phase = HF__PHASE_WINDOW;
    a->wake_us = a->failures > 0 ? a->until_us : hf__window_wait_until(client, a->budget_us);
    return HF__NEXT_SLEEP;
}

static int wait_for_window(hf__acquire *a, int64_t now_us)
{
    if (hf__claim_is_interrupted(a))
        return hf__claim_give_up(a, now_us);
    if (a->entry.state == HF__WINDOW_WAITING && now_us < a->wake_us)
        return HF__NEXT_SLEEP;
    if (a->entry.state != HF__WINDOW_WAITING && now_us < a->budget_us)
        return hf__claim_send_attempt(a, now_us);
    if (a->failures == 0)
        a->status = hf__window_fail(a->lock->client, now_us, &a->err);
    hf__local_queue_save_status(a, now_us);
    return hf__claim_give_up(a, now_us);
}

/* Registers the acquire for notifications if it may wait, and prepares its first attempt. */
static int first_attempt(hf__acquire *a, int64_t now_us)
{
    hf__waiters *waiters = &a->lock->client->waiters;

    if (a->until_us > now_us && !hf__waiters_add(waiters, &a->waiter, &a->held->claim))
        return out_of_memory(a, now_us);
    return attempt_through_window(a, now_us);
}

static int wait_in_local_queue(hf__acquire *a, int64_t now_us)
{
    if (!hf__local_queue_must_wait(a, now_us))
        return first_attempt(a, now_us);
    a->status = HF_BUSY;
    return wait_until(a, hf__local_queue_attempt_us(a), HF__PHASE_LOCAL_QUEUE);
}

static int refuse_further_claims(hf__acquire *a, int64_t now_us)
{
    a->status = hf__fail(&a->err, HF_EEXHAUSTED,
                         "this client holds %u locks, and cannot renew more in time; release some, or use a longer "
                         "watchdog or more clients",
                         HASH_COUNT(a->lock->client->grants));
    return hf__claim_give_up(a, now_us);
}

/* The owner does not hold the name. Creates a claim, then joins the local queue or prepares an attempt. */
static int new_claim(hf__acquire *a, int64_t now_us)
{
    hf_lock    *lock = a->lock;
    hf__thread *thread = a->by_handle ? NULL : hf__thread_self();

    if (now_us < lock->client->renewer.behind_until_us && !hf__claim_holds_period(a) && lock->forced == NULL)
        return refuse_further_claims(a, now_us);
    if (lock->calendar != NULL && !hf__claim_holds_period(a))
        a->held = hf__job_acquire_claim(&a->job, now_us);
    else if (hf__claim_is_probing(a))
        a->held = hf__job_edit_probe(&a->job);
    else
        a->held = hf__held_grant_new(lock, a->by_handle ? lock->number : hf__thread_number(thread), thread);
    a->waiter.wake = on_notification;
    if (a->held == NULL)
        return out_of_memory(a, now_us);
    if (a->bounds.fair && hf__client_can(lock->client, HF_CAP_FAIR))
        a->held->claim.fair = true;
    defer_count(a);
    a->needs_undo = hf__forced_claim_adopt(lock, a->held);
    if (a->needs_undo || a->until_us <= now_us || !hf__local_queue_applies(a))
        return first_attempt(a, now_us);
    if (!hf__local_queue_join(a))
        return out_of_memory(a, now_us);
    return wait_in_local_queue(a, now_us);
}

static int hf__claim_out_of_time(hf__acquire *a, int64_t now_us)
{
    a->status = hf__fail(&a->err, HF_EUNREACHABLE, "the store's replies came too late to finish the acquire");
    hf__client_name_timeout(a->lock->client, a->begun_us, &a->err);
    return hf__claim_give_up(a, now_us);
}

/* For a job that has its period. */
static int hf__claim_next_claim(hf__acquire *a, int64_t now_us)
{
    a->job.probe.is_answered = false;
    drop_claim(a);
    count_failures(a, 0);
    return now_us < a->budget_us ? new_claim(a, now_us) : hf__claim_out_of_time(a, now_us);
}

static int hf__claim_on_undo_reply(hf__acquire *a, int64_t now_us)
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
    if (hf__claim_holds_period(a) && a->job.probe.is_answered)
        return hf__claim_next_claim(a, now_us);
    drop_claim(a);
    if (a->lock->calendar == NULL || !a->job.restart || hf__claim_holds_period(a) || is_over(a, now_us))
        return hf__claim_give_up(a, now_us);
    a->job.restart = false;
    return new_claim(a, now_us);
}

/* A granted claim needs another attempt, which counts its try or extends its lease. */
static bool is_provisional(const hf__acquire *a)
{
    if (a->held->derived)
        return false;
    return hf__claim_lease_is_short(a) ||
           (a->held->once != NULL && a->held->once->terms.counted != a->lock->terms.counted);
}

static int send_final_attempt(hf__acquire *a, int64_t now_us)
{
    if (now_us >= a->budget_us)
        return hf__claim_out_of_time(a, now_us);
    if (a->held->once != NULL)
        a->held->once->terms.counted = a->lock->terms.counted;
    a->held->claim.lease_ms = hf__lock_lease_ms(a->lock);
    a->place_until_us = 0;
    return hf__claim_send_attempt(a, now_us);
}

/* A job has its period, and goes on to its probes and its name. The confirmation will count the try. */
static int claim_name(hf__acquire *a, int64_t now_us)
{
    a->job.grant = hf__held_grant_ref(a->held);
    a->held->once->terms.counted = a->lock->terms.counted;
    hf__job_edit_begin(&a->job);
    return hf__claim_next_claim(a, now_us);
}

static int succeed(hf__acquire *a, int64_t now_us)
{
    hf__held_grant *held = a->held;

    if (hf__claim_holds_period(a))
        hf__held_grant_pair(held, a->job.grant);
    hf__local_queue_leave(a, held);
    a->held = NULL; /* the table owns the reference now */
    a->lock->client->stats.acquired++;
    hf__histogram_add(&a->lock->client->stats.waited, now_us - a->begun_us);
    hf__held_grant_describe(held, now_us, &a->grant);
    a->grant.waited_us = now_us - a->begun_us;
    return finish(a, HF_OK);
}

static int hf__claim_activate(hf__acquire *a, const hf_verdict *verdict, int64_t now_us)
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
        return out_of_memory(a, now_us);
    return held->derived ? claim_name(a, now_us) : succeed(a, now_us);
}

static int on_period_lost(hf__acquire *a, int64_t now_us)
{
    a->job.restart = true;
    a->status = hf__fail(
        &a->err, HF_EUNREACHABLE,
        "the claim on the period %s expired or was broken before the work began; try again, or use a longer lease",
        a->job.period.label);
    return hf__claim_give_up(a, now_us);
}

/* Judges by the attempt that got the name whether the rest of a job's acquire fits its budget and its lease. */
static bool time_is_short(const hf__acquire *a, int64_t now_us)
{
    int64_t end_us = now_us + JOB_ROUND_TRIPS * (now_us - a->sent_us);

    return end_us > a->budget_us || end_us > hf__after_ms(a->sent_us, a->job.verdict.lease_ms / 2);
}

/* A job has its name. It writes its record if there is time, and then confirms its period. */
static int hf__job_steps_continue(hf__acquire *a, int64_t now_us)
{
    a->phase = HF__PHASE_JOB;
    if (!time_is_short(a, now_us) &&
        hf__job_acquire_record(&a->job, &a->request, hf__claim_request_deadline(a, now_us), false))
        return HF__NEXT_SEND;
    if (hf__held_grant_is_lost(a->job.grant, now_us))
        return on_period_lost(a, now_us);
    if (now_us >= a->budget_us)
        return hf__claim_out_of_time(a, now_us);
    hf__job_acquire_confirm(&a->job, &a->request, hf__claim_request_deadline(a, now_us), now_us);
    a->request.marked = hf__claim_copy_mark;
    return HF__NEXT_SEND;
}

/* Returns true if a job's wait must end, because it may have missed its period's mark. */
static bool hf__claim_period_is_stale(hf__acquire *a, int64_t now_us)
{
    if (!a->held->derived || hf__job_acquire_saw_undone(&a->job, a->sent_us, now_us, &a->err) == HF_OK)
        return false;
    a->status = a->err.status;
    return true;
}

static int hf__claim_on_closed(hf__acquire *a, int64_t now_us)
{
    a->status = hf__fail(&a->err, HF_ECLOSED, "the client was closed");
    return hf__claim_give_up(a, now_us);
}

static int on_granted(hf__acquire *a, int64_t now_us)
{
    a->needs_undo = true;
    if (a->lock->client->closed)
        return hf__claim_on_closed(a, now_us);
    if (hf__claim_period_is_stale(a, now_us))
        return hf__claim_give_up(a, now_us);
    if (is_provisional(a))
        return send_final_attempt(a, now_us);
    if (hf__claim_holds_period(a)) {
        a->job.verdict = a->request.verdict;
        a->place_until_us = 0;
        return hf__job_steps_continue(a, now_us);
    }
    return hf__claim_activate(a, &a->request.verdict, now_us);
}

/* The first attempt asked for the whole lease, so that a free name costs one request. */
static int queue_with_short_lease(hf__acquire *a, int64_t now_us)
{
    a->held->claim.lease_ms = a->lock->client->watchdog_ms;
    defer_count(a);
    return hf__claim_send_attempt(a, now_us);
}

static void note_place(hf__acquire *a)
{
    const hf_verdict *verdict = &a->request.verdict;
    hf__queue_view   *view = hf__waiters_view(&a->waiter);

    if (view != NULL && !a->request.stayed)
        view->holder = verdict->holder;
    a->holder = view != NULL ? view->holder : verdict->holder;
    a->place = verdict->place;
    a->far_back = a->request.stayed || verdict->place > NEAR_PLACES;
}

static int hf__claim_on_refused(hf__acquire *a, int64_t now_us)
{
    const hf_verdict *verdict = &a->request.verdict;
    int64_t           wake_us = hf__after_ms(now_us, verdict->again_ms);
    int64_t           renew_us = place_renewal_us(a);

    a->needs_undo = a->needs_undo || a->request.queue;
    if (a->request.queue)
        a->place_until_us = hf__after_ms(a->sent_us, verdict->lease_ms);
    count_failures(a, 0);
    a->status = HF_BUSY;
    note_place(a);
    hf__local_queue_save_status(a, now_us);
    if (is_over(a, now_us) || hf__claim_period_is_stale(a, now_us))
        return hf__claim_give_up(a, now_us);
    if (!may_queue(a))
        return queue_with_short_lease(a, now_us);
    hf__local_queue_rejoin(a);
    if (a->waiter.muted)
        wake_us = renew_us;
    if (a->held->derived && verdict->again_ms > HF_JOB_LOOK_MS)
        wake_us = hf__after_ms(now_us, HF_JOB_LOOK_MS);
    if (a->request.yield && a->sent_us >= a->yields_until_us)
        a->yields_until_us = hf__after_ms(now_us, YIELD_MS);
    a->parked = false; /* no hand-over until the store's watch() has been called */
    return wait_until(a, a->request.queue && renew_us < wake_us ? renew_us : wake_us, HF__PHASE_WAIT);
}

/* The store has removed the claim (contract 15). Only an attempt that is still on its way could bring it back. */
static int on_marked(hf__acquire *a, int64_t now_us)
{
    a->needs_undo = a->held->not_after_us != 0 || a->request.unanswered;
    a->status = hf__mark_report(&a->mark, a->lock, &a->err);
    hf__local_queue_dissolve(a);
    return hf__claim_give_up(a, now_us);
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

static int hf__claim_on_failed(hf__acquire *a, int64_t now_us)
{
    bool goes_on = outlasts_failure(a);

    a->needs_undo = true;
    count_failures(a, a->failures + 1);
    if (a->request.not_after_us > a->held->not_after_us) /* the store's clock may have been set back */
        a->held->not_after_us = a->request.not_after_us;
    a->lock->client->stats.server_errors++;
    a->status = a->request.status;
    a->err = a->request.err;
    hf__client_name_timeout(a->lock->client, a->sent_us, &a->err);
    if (goes_on)
        hf__local_queue_save_status(a, now_us);
    if (a->request.late && a->failures == 1 && is_transient(a->status) && now_us < a->budget_us)
        return hf__claim_send_attempt(a, now_us); /* the store's clock jumped: even HF_NOWAIT gets a second attempt */
    if (is_over(a, now_us) || !goes_on)
        return hf__claim_give_up(a, now_us);
    return wait_until(a, hf__after_ms(now_us, backoff_ms(a->failures)), HF__PHASE_WAIT);
}

/* An account may lack access to a job's records. */
static bool hf__job_steps_probe_has_answer(const hf_request *request)
{
    if (request->status != HF_OK)
        return request->status == HF_EREFUSED && !hf_error_is_temporary(&request->err);
    return request->verdict.answer == HF_GRANTED || request->verdict.answer == HF_MARKED;
}

static int hf__job_steps_on_probe_answer(hf__acquire *a, int64_t now_us)
{
    bool is_marked = a->request.status == HF_OK && a->request.verdict.answer == HF_MARKED;

    a->needs_undo = !is_marked || a->held->not_after_us != 0 || a->request.unanswered;
    if (!is_marked)
        a->mark = (hf__mark){.result = a->mark.result};
    if (hf__job_edit_finds_done(&a->job, &a->mark)) {
        a->status = hf__mark_report(&a->mark, a->lock, &a->err);
        return hf__claim_give_up(a, now_us);
    }
    if (hf__claim_is_interrupted(a))
        return hf__claim_give_up(a, now_us);
    a->job.probe.is_answered = true;
    return a->needs_undo ? hf__claim_send_undo(a, now_us) : hf__claim_next_claim(a, now_us);
}

static int on_attempt_reply(hf__acquire *a, int64_t now_us)
{
    a->far_back = false;
    if (a->request.status == HF_CANCELLED) { /* contract 14 */
        a->status = fail_removed(a->lock, &a->err);
        return hf__claim_give_up(a, now_us);
    }
    if (hf__claim_is_probing(a) && hf__job_steps_probe_has_answer(&a->request))
        return hf__job_steps_on_probe_answer(a, now_us);
    if (a->request.status != HF_OK)
        return hf__claim_on_failed(a, now_us);
    switch (a->request.verdict.answer) {
    case HF_GRANTED:
        return on_granted(a, now_us);
    case HF_MARKED:
        return on_marked(a, now_us);
    case HF_CONFLICTED:
        a->err = a->request.err;
        a->err.status = a->status = HF_ECONFLICT;
        return hf__claim_give_up(a, now_us);
    default:
        return hf__claim_on_refused(a, now_us);
    }
}

/* After a failed confirmation, the name's next attempt leads to another one. A record for which there was no time is
 * left to the renewer only after the confirmation, so that the two do not compete for a connection. */
static int hf__job_steps_on_reply(hf__acquire *a, int64_t now_us)
{
    if (a->job.record != NULL) {
        a->job.record = hf__job_record_on_reply(a->job.record, &a->request);
        return a->job.record != NULL ? HF__NEXT_SEND : hf__job_steps_continue(a, now_us);
    }
    if (!hf__job_acquire_confirmed(&a->job, &a->request, now_us))
        return a->request.status < 0 ? hf__claim_on_failed(a, now_us) : on_period_lost(a, now_us);
    if (a->lock->client->closed)
        return hf__claim_on_closed(a, now_us);
    hf__job_acquire_record(&a->job, &a->request, hf__claim_request_deadline(a, now_us), true);
    return hf__claim_activate(a, &a->job.verdict, now_us);
}

/* A handle-owned lock has one claim at a time. Further acquires wait here and send nothing to the store. */
static int wait_in_handle_queue(hf__acquire *a, int64_t now_us)
{
    hf_lock        *lock = a->lock;
    hf__held_grant *held;

    if (!lock->occupied) {
        lock->occupied = a->occupies_handle = true;
        if (lock->calendar != NULL)
            lock->period = a->job.period;
        return new_claim(a, now_us);
    }
    held = hf__held_grant_find(lock->client, lock->number, lock->name, lock->name_len);
    if (held != NULL && hf__held_grant_is_lost(held, now_us))
        return finish(a,
                      hf__fail(&a->err, HF_LOST, "this handle's grant has ended; release it before the next acquire"));
    a->status = HF_BUSY;
    a->holder = lock->client->info;
    if (is_over(a, now_us))
        return finish(a, a->status);
    return wait_until(a, HF_NEVER_US, HF__PHASE_HANDLE_QUEUE);
}

static int hf__claim_enter(hf__acquire *a, int64_t now_us)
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
    if (a->by_handle) {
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
    return new_claim(a, now_us);
}

int hf__acquire_begin(hf__acquire *a, hf_lock *lock, int64_t wait_ms, bool by_handle, const hf__bounds *bounds)
{
    hf_client *client = lock->client;
    int        next = HF__NEXT_DONE;

    a->lock = lock;
    a->begun_us = hf__now_us();
    a->until_us = hf__after_ms(a->begun_us, wait_ms);
    a->budget_us = hf__after_ms(a->until_us, client->server_timeout_ms);
    if (bounds != NULL) {
        a->bounds = *bounds;
        if (bounds->until_us < a->budget_us)
            a->budget_us = bounds->until_us;
    }
    a->by_handle = by_handle || lock->by_handle;
    if (lock->calendar != NULL)
        hf__job_acquire_init(&a->job, lock, a->begun_us);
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
        next = hf__claim_on_undo_reply(a, now_us);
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

    if (!refusal)
        end_watch(a);
    now_us = hf__now_us();
    hf__client_lock(client);
    hf__window_leave(client, &a->entry, a->request.status == HF_OK, now_us);
    if (a->phase == HF__PHASE_UNDO)
        next = hf__claim_on_undo_reply(a, now_us);
    else if (a->phase == HF__PHASE_JOB)
        next = hf__job_steps_on_reply(a, now_us);
    else
        next = on_attempt_reply(a, now_us);
    muted = a->waiter.muted;
    hf__client_unlock(client);
    if (refusal && next == HF__NEXT_SLEEP && muted)
        decline_watch(a);
    else if (refusal && next == HF__NEXT_SLEEP)
        begin_watch(a);
    return check_undo(a, next);
}

/* The wait ended during a sleep. A member of a local queue that has no status to report sends one attempt. */
static int end_wait(hf__acquire *a, int64_t now_us)
{
    if (a->phase == HF__PHASE_HANDLE_QUEUE)
        return finish(a, a->status);
    if (a->phase == HF__PHASE_LOCAL_QUEUE && a->status == HF_BUSY && !hf__local_queue_load_status(a) &&
        now_us < a->budget_us)
        return first_attempt(a, now_us);
    return hf__claim_give_up(a, now_us);
}

static int hf__claim_resume(hf__acquire *a, int64_t now_us)
{
    if (a->hand_over == HF__HAND_OVER_SENT)
        return HF__NEXT_SLEEP;
    if (a->phase == HF__PHASE_WINDOW)
        return wait_for_window(a, now_us);
    if (is_over(a, now_us))
        return end_wait(a, now_us);
    if (a->phase == HF__PHASE_HANDLE_QUEUE)
        return wait_in_handle_queue(a, now_us);
    if (a->phase == HF__PHASE_LOCAL_QUEUE)
        return wait_in_local_queue(a, now_us);
    if (a->waiter.count != a->seen || now_us >= a->wake_us)
        return attempt_through_window(a, now_us);
    return HF__NEXT_SLEEP;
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
