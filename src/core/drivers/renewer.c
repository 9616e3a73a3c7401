/* SPDX-License-Identifier: MIT */
/* One step of the renewer handles losses first, then renewals, then pending releases, then the window's probe. */
#include "core/drivers/renewer.h"

#include <stddef.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/heap.h"
#include "base/threads/loop.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/client/schedule.h"
#include "core/client/window.h"
#include "core/grants/held_grant.h"
#include "core/grants/pending_release.h"

/* Grants that are due within this fraction of their lease join the current batch. So many grants need only one
 * request per period. */
#define BATCH_WINDOW_DIVISOR 6
#define BATCH_MAX 16384 /* so that a store can answer a whole request within one server timeout */
#define LARGE_BATCH 32
#define NO_MEMORY_PAUSE_MS 100

bool hf__renewer_init(hf__renewer *renewer, hf_client *client)
{
    hf__loop_init(&renewer->loop, hf__renewer_step, client);
    renewer->next_us = 0;
    renewer->spare_retry = calloc(1, sizeof *renewer->spare_retry);
    return renewer->spare_retry != NULL;
}

static void free_batch(hf__renewal_batch *batch)
{
    for (size_t i = 0; i < batch->request.renew.count; i++)
        hf__held_grant_unref(batch->grants[i]);
    free(batch->claims);
    free(batch->grants);
    free(batch->request.renew.renewals);
    *batch = (hf__renewal_batch){.in_flight = false};
}

/* Closing the store has completed any renewal in flight. Its reply is discarded. */
void hf__renewer_finish(hf__renewer *renewer)
{
    HF_ASSERT(renewer->pending_count == 0, "close() completes all requests");
    for (size_t i = 0; i < HF__RENEWAL_BATCHES; i++) {
        HF_ASSERT(renewer->batches[i].in_flight == renewer->batches[i].replied, "close() completes all requests");
        free_batch(&renewer->batches[i]);
    }
    hf__loop_finish(&renewer->loop);
    hf__heap_finish(&renewer->renewals);
    hf__heap_finish(&renewer->deadlines);
    hf__heap_finish(&renewer->pending_releases);
    free(renewer->spare_retry);
}

static hf__held_grant *next_to_renew(const hf__renewer *renewer)
{
    hf__timer *top = hf__heap_top(&renewer->renewals);

    return top != NULL ? (hf__held_grant *)((char *)top - offsetof(hf__held_grant, renewal_timer)) : NULL;
}

/* Only the owning thread can release a lost grant, so the grant is dropped if that thread has ended. */
static void abandon_if_orphan(hf__held_grant *held)
{
    if (held->state == HF__GRANT_LOST && held->thread != NULL && hf__thread_ended(held->thread))
        hf__held_grant_abandon(held);
}

/* Under the mutex. */
static void set_expired_lost(hf__renewer *renewer, int64_t now_us)
{
    while (hf__schedule_first_deadline(renewer) <= now_us) {
        hf__held_grant *held =
            (hf__held_grant *)((char *)hf__heap_top(&renewer->deadlines) - offsetof(hf__held_grant, deadline_timer));
        hf__held_grant_set_lost(held);
        abandon_if_orphan(held);
    }
}

/* Under the mutex. If a grant is due, removes it and those due soon from the heap, and returns them as a list. */
static hf__held_grant *take_due(hf__renewer *renewer, int64_t now_us, size_t *count)
{
    hf__held_grant *list = NULL;
    hf__held_grant *held;

    *count = 0;
    held = next_to_renew(renewer);
    if (held == NULL || held->renewal_timer.at_us > now_us)
        return NULL;
    while (held != NULL && *count < BATCH_MAX &&
           held->renewal_timer.at_us <= hf__after_ms(now_us, held->claim.lease_ms / BATCH_WINDOW_DIVISOR)) {
        hf__heap_remove(&renewer->renewals, &held->renewal_timer);
        held->next_due = list;
        list = held;
        ++*count;
        held = next_to_renew(renewer);
    }
    return list;
}

static bool alloc_batch(hf__renewal_batch *batch, size_t count)
{
    batch->request.verb = HF_VERB_RENEW;
    batch->claims = calloc(count, sizeof *batch->claims);
    batch->grants = calloc(count, sizeof(struct hf__held_grant *));
    batch->request.renew.renewals = calloc(count, sizeof *batch->request.renew.renewals);
    return batch->claims != NULL && batch->grants != NULL && batch->request.renew.renewals != NULL;
}

static void postpone(hf__renewer *renewer, hf__held_grant *list, int64_t at_us)
{
    for (hf__held_grant *held = list; held != NULL; held = held->next_due)
        hf__heap_set(&renewer->renewals, &held->renewal_timer, at_us);
}

/* Under the mutex. Until the reply comes, each grant's renewal timer is set to its deadline. */
static void fill_batch(hf__renewal_batch *batch, hf__held_grant *list, int64_t now_us)
{
    size_t i = 0;

    for (hf__held_grant *held = list; held != NULL; held = held->next_due, i++) {
        hf_renewal *renewal = &batch->request.renew.renewals[i];
        batch->grants[i] = hf__held_grant_ref(held);
        batch->claims[i] = held->claim;
        renewal->claim = &batch->claims[i];
        held->notified = false;
        renewal->lease_ms = hf__held_grant_renewal_ms(held, now_us);
        renewal->left_ms = hf__ms_until(held->deadline_us, now_us);
        hf__held_grant_note_request(held, renewal->lease_ms, batch->request.renew.useful_until_us);
        hf__heap_set(&batch->client->renewer.renewals, &held->renewal_timer, held->deadline_us);
    }
    batch->request.renew.count = i;
}

static void renewal_done(hf_request *request)
{
    hf__renewal_batch *batch = request->owner;
    hf_client         *client = batch->client;

    hf__call_note_done(request);
    hf__client_lock(client);
    batch->replied = true;
    hf__schedule_step(&client->renewer, 0);
    hf__client_unlock(client);
}

/* Returns the time from which another batch may be sent. */
static int64_t next_batch_us(const hf__renewer *renewer)
{
    const hf__renewal_batch *first = &renewer->batches[0];

    if (renewer->batches[1].in_flight)
        return HF_NEVER_US;
    return first->in_flight ? first->overdue_us : 0;
}

/*
 * A reply is of use until the earliest local deadline. But grants may expire all the time, as with fixed leases, and
 * must not cut every renewal short. So a store that does not block the renewer gets some more time.
 */
static int64_t useful_until_us(const hf_client *client, const hf__held_grant *list, int64_t now_us)
{
    int64_t first_us = hf__schedule_first_deadline(&client->renewer), least_ms = client->server_timeout_ms;

    if (hf__client_can(client, HF_CAP_IN_CALL))
        return first_us;
    for (const hf__held_grant *held = list; held != NULL; held = held->next_due)
        least_ms = MIN(least_ms, held->claim.lease_ms / BATCH_WINDOW_DIVISOR);
    return MAX(first_us, hf__after_ms(now_us, least_ms));
}

/* Under the mutex. Returns a batch that is ready to send, or NULL. */
static hf__renewal_batch *prepare_renewal(hf_client *client, int64_t now_us)
{
    hf__renewer       *renewer = &client->renewer;
    hf__renewal_batch *batch = &renewer->batches[renewer->batches[0].in_flight];
    int64_t            bound_us;
    size_t             count;
    hf__held_grant    *list = now_us >= next_batch_us(renewer) ? take_due(renewer, now_us, &count) : NULL;

    if (list == NULL)
        return NULL;
    if (!alloc_batch(batch, count)) {
        free_batch(batch);
        postpone(renewer, list, hf__after_ms(now_us, NO_MEMORY_PAUSE_MS));
        return NULL;
    }
    bound_us = useful_until_us(client, list, now_us);
    batch->client = client;
    batch->overdue_us = MIN(hf__after_ms(now_us, client->server_timeout_ms), bound_us);
    batch->request.deadline_us = batch->overdue_us;
    batch->request.renew.useful_until_us = batch == renewer->batches ? bound_us : batch->overdue_us;
    batch->request.owner = batch;
    batch->request.done = renewal_done;
    fill_batch(batch, list, now_us);
    batch->sent_us = now_us;
    batch->in_flight = true;
    client->stats.renewals++;
    return batch;
}

/* A broken partner may have been granted anew, with another fence, while the renewal was in flight. */
static bool is_outdated(const hf_renewal *renewal, const hf__held_grant *held)
{
    return renewal->answer == HF_RENEWAL_GONE && renewal->claim->fence != held->claim.fence;
}

static bool has_used_half(const hf__held_grant *held, int64_t lease_ms, int64_t now_us)
{
    return hf__ms_until(held->deadline_us, now_us) < lease_ms / 2;
}

/* A session may keep a grant below half of its lease all the time, so the grant must also have waited for long. */
static bool has_left_one_behind(const hf__renewal_batch *batch, int64_t now_us)
{
    const hf__held_grant *next = next_to_renew(&batch->client->renewer);

    return batch->request.renew.count == BATCH_MAX && next != NULL &&
           now_us - next->renewal_timer.at_us > (next->deadline_us - now_us) / 3 &&
           has_used_half(next, hf__held_grant_renewal_ms(next, now_us), now_us);
}

/* How long the store would need for the whole batch, at the speed of the part that it has sent. */
static int64_t whole_batch_ms(const hf__renewal_batch *batch, int64_t now_us)
{
    int64_t sent = 0;

    for (size_t i = 0; i < batch->request.renew.count; i++)
        sent += batch->request.renew.renewals[i].answer != HF_RENEWAL_DEFERRED;
    return hf__ms_until(now_us, batch->sent_us) * (int64_t)batch->request.renew.count / MAX(sent, 1);
}

/* The last lease of a grant with a longest hold may be short, which says nothing about the store's speed. */
static bool is_behind(const hf__held_grant *held, int64_t lease_ms, int64_t whole_ms, int64_t now_us)
{
    return has_used_half(held, lease_ms, now_us) ||
           (lease_ms > 0 && held->hold_until_us == HF_NEVER_US && whole_ms > lease_ms / 3);
}

/* Under the mutex. The store answered on time, and still had no room for a grant that has used half of its lease, or
 * will have at this speed. Such a grant was deferred, or did not fit into the request. */
static bool is_late(const hf__renewal_batch *batch, int64_t now_us)
{
    int64_t whole_ms = whole_batch_ms(batch, now_us);
    bool    all_answered = true;

    if (now_us > batch->overdue_us)
        return false;
    for (size_t i = 0; i < batch->request.renew.count; i++) {
        const hf_renewal *renewal = &batch->request.renew.renewals[i];
        if (renewal->answer == HF_RENEWAL_DEFERRED && is_behind(batch->grants[i], renewal->lease_ms, whole_ms, now_us))
            return true;
        all_answered = all_answered && renewal->answer != HF_RENEWAL_UNKNOWN;
    }
    return all_answered && has_left_one_behind(batch, now_us);
}

/* Under the mutex. One late batch may only be catching up after an outage. */
static void note_lateness(hf_client *client, bool late, int64_t now_us)
{
    if (late && client->renewer.was_late)
        client->renewer.behind_until_us = hf__after_ms(now_us, 2 * client->server_timeout_ms);
    client->renewer.was_late = late;
}

/* An unanswered claim may belong to a dead node, which must not delay the attempts on other nodes. */
static bool is_slow(const hf__renewal_batch *batch, int64_t now_us)
{
    for (size_t i = 0; i < batch->request.renew.count; i++)
        if (batch->request.renew.renewals[i].answer == HF_RENEWAL_UNKNOWN)
            return false;
    return batch->request.renew.count >= LARGE_BATCH &&
           whole_batch_ms(batch, now_us) > batch->client->server_timeout_ms * 3 / 4;
}

/* Under the mutex. Skips grants that were released meanwhile. If the request failed, all results are unknown. */
static void handle_reply(hf__renewal_batch *batch, int64_t now_us)
{
    bool failed = batch->request.status != HF_OK;

    if (failed)
        batch->client->stats.server_errors++;
    for (size_t i = 0; i < batch->request.renew.count; i++) {
        hf_renewal *renewal = &batch->request.renew.renewals[i];
        if (failed || is_outdated(renewal, batch->grants[i]))
            renewal->answer = HF_RENEWAL_UNKNOWN;
        hf__held_grant_renewed(batch->grants[i], renewal, batch->sent_us, now_us);
        abandon_if_orphan(batch->grants[i]);
    }
    note_lateness(batch->client, is_late(batch, now_us), now_us);
    if (is_slow(batch, now_us))
        hf__window_note_sign(batch->client, HF__WINDOW_SLOW_RENEWAL, now_us);
    free_batch(batch);
}

/* Returns true if a renewal was begun. It may be complete already. */
static bool renew_due_grants(hf_client *client)
{
    int64_t            now_us = hf__now_us();
    hf__renewal_batch *batch;

    hf__client_lock(client);
    for (size_t i = 0; i < HF__RENEWAL_BATCHES; i++)
        if (client->renewer.batches[i].replied)
            handle_reply(&client->renewer.batches[i], now_us);
    set_expired_lost(&client->renewer, now_us);
    batch = prepare_renewal(client, now_us);
    HF_ASSERT(batch == NULL || !hf__client_can(client, HF_CAP_IN_CALL) ||
                  batch->request.renew.useful_until_us <= hf__schedule_first_deadline(&client->renewer),
              "no request blocks the renewer past the earliest local deadline");
    hf__client_unlock(client);
    if (batch != NULL)
        hf__call_begin(client->store, &batch->request);
    return batch != NULL;
}

/* Under the mutex. */
static int64_t next_step_us(const hf_client *client)
{
    const hf__renewer    *renewer = &client->renewer;
    const hf__held_grant *held = next_to_renew(renewer);
    int64_t               next_us = MIN(hf__pending_releases_next_us(client), hf__schedule_first_deadline(renewer));

    if (renewer->batches[0].replied || renewer->batches[1].replied)
        return 0;
    return held != NULL ? MIN(next_us, MAX(held->renewal_timer.at_us, next_batch_us(renewer))) : next_us;
}

/*
 * One step of the thread hf-renewer, which also writes overdue marks (pending_release.h). When the
 * window is full, it lets one more request through now and then, because the requests in the window may all be stuck on
 * one name or one node.
 *
 * next_us is 0 during the step, so threads that add work do not wake the renewer. The renewer reads the state again
 * before it sleeps.
 *
 * A requested wake time in the future is kept even if its grant is gone. Otherwise a loop of acquire and release
 * would wake the renewer in every iteration.
 */
int64_t hf__renewer_step(void *arg)
{
    hf_client *client = arg;
    int64_t    wanted_us, probe_us, next_us;

    hf__client_lock(client);
    wanted_us = client->renewer.next_us;
    client->renewer.next_us = 0;
    hf__client_unlock(client);
    while (renew_due_grants(client))
        ;
    hf__pending_releases_step(client);
    hf__client_lock(client);
    probe_us = hf__window_step(client, hf__now_us());
    next_us = MIN(probe_us, next_step_us(client));
    if (wanted_us > hf__now_us() && wanted_us < next_us)
        next_us = wanted_us;
    client->renewer.next_us = next_us;
    hf__client_unlock(client);
    return next_us;
}
