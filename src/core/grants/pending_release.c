/* SPDX-License-Identifier: MIT */
/* Retrying releases with backoff. */
#include "core/grants/pending_release.h"

#include <pthread.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/heap.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/client/once.h"
#include "core/client/renewer_state.h"
#include "core/client/schedule.h"
#include "core/client/window.h"
#include "core/grants/held_grant.h"
#include "core/grants/unconfirmed.h"

#define BACKOFF_MIN_MS 50
#define BACKOFF_MAX_MS 1000
#define BACKOFF_STEPS 6      /* the backoff stops growing after this many retries */
#define CLOCK_MARGIN_MS 1000 /* retries outlast the lease by this much, for clock drift */
#define UNSENT_US 0          /* when a release that was never sent is due */

static void schedule_retry(hf__held_grant *held, int64_t due_us)
{
    hf__heap_set(&held->client->renewer.pending_releases, &held->retry_timer, due_us);
    hf__schedule_step(&held->client->renewer, due_us);
}

static void count_pending(const hf__held_grant *held)
{
    held->client->renewer.pending_count++;
    held->client->renewer.optional_count += held->optional;
}

/* A grant has at most one pending release: a release replaces a pending downgrade. */
void hf__pending_release_add(hf__held_grant *held, const hf_request *release, int64_t now_us)
{
    HF_ASSERT(release->release.to_shared || held->state != HF__GRANT_HELD,
              "the core never releases a grant on which its owner still relies");
    held->pending_downgrade = release->release.to_shared;
    held->keep_until_us = release->release.keep_ms > 0 ? hf__after_ms(now_us, release->release.keep_ms) : 0;
    held->retries = 0;
    hf__held_grant_drop_note(held);
    if (held->retry_timer.position != 0)
        hf__held_grant_unref(held); /* the earlier pending release already has a reference */
    else
        count_pending(held);
    schedule_retry(held, hf__after_ms(now_us, BACKOFF_MIN_MS));
}

void hf__pending_release_add_unsent(hf__held_grant *held, int64_t keep_ms, int64_t now_us)
{
    hf__pending_release_add(held, &(hf_request){.verb = HF_VERB_RELEASE, .release.keep_ms = keep_ms}, now_us);
    schedule_retry(held, UNSENT_US);
}

bool hf__pending_releases_are_leaving(const hf_client *client)
{
    const hf__timer *top = hf__heap_top(&client->renewer.pending_releases);

    return client->renewer.retries_in_flight > 0 || (top != NULL && top->at_us == UNSENT_US);
}

void hf__pending_release_add_attempt(hf__held_grant *held, int64_t now_us)
{
    held->pending_attempt = true;
    count_pending(held);
    hf__held_grant_note_request(held, held->claim.lease_ms, now_us);
    schedule_retry(held, now_us);
}

/* Ends a pending release and drops its reference. */
static void remove_pending(hf_client *client, hf__held_grant *held)
{
    HF_ASSERT(client->renewer.pending_count > 0, "each pending release ends once");
    client->renewer.pending_count--;
    client->renewer.optional_count -= held->optional;
    client->stats.unrecorded += held->pending_attempt && !held->optional;
    if (held->retry_timer.position == 0) /* a downgrade may end while the release that replaced it goes on */
        hf__unconfirmed_end(held);
    hf__held_grant_unref(held);
    pthread_cond_broadcast(&client->idle);
}

static void retry_done(hf_request *request)
{
    hf__release_retry *retry = request->owner;
    hf_client         *client = retry->held->client;

    hf__call_note_done(request);
    hf__client_lock(client);
    DL_APPEND(client->renewer.completed_retries, retry);
    hf__schedule_step(&client->renewer, 0);
    hf__client_unlock(client);
}

static int64_t backoff_ms(unsigned retries)
{
    int64_t ms = BACKOFF_MIN_MS << (retries < BACKOFF_STEPS ? retries : BACKOFF_STEPS);

    return ms < BACKOFF_MAX_MS ? ms : BACKOFF_MAX_MS;
}

/* A release is obsolete when the lease has certainly expired. A downgrade is needed until the grant is released,
 * because the grant is still being renewed. */
static bool is_obsolete(const hf__held_grant *held, int64_t now_us)
{
    int64_t until_us = held->leased_until_us > held->keep_until_us ? held->leased_until_us : held->keep_until_us;

    if (held->pending_downgrade)
        return held->state == HF__GRANT_RELEASED;
    return now_us >= hf__after_ms(until_us, CLOCK_MARGIN_MS);
}

static hf__release_retry *retry_new(hf__renewer *renewer)
{
    hf__release_retry *retry = calloc(1, sizeof *retry);

    if (retry == NULL) {
        retry = renewer->spare_retry;
        renewer->spare_retry = NULL;
    }
    return retry;
}

static void retry_free(hf__renewer *renewer, hf__release_retry *retry)
{
    if (renewer->spare_retry == NULL)
        renewer->spare_retry = retry;
    else
        free(retry);
}

static void back_off(hf__held_grant *held, int64_t now_us)
{
    held->retries++;
    schedule_retry(held, hf__after_ms(now_us, backoff_ms(held->retries)));
}

/* Under the mutex. The attempt is repeated, or its release follows. */
static void handle_attempt(const hf__release_retry *retry, int64_t now_us)
{
    hf__held_grant *held = retry->held;

    held->claim.cookie = retry->claim.cookie;
    held->pending_attempt = !hf__held_grant_settle_mark(held, &retry->request);
    hf__held_grant_note_request(held, held->claim.lease_ms, now_us);
    if (held->pending_attempt) {
        back_off(held, now_us);
        return;
    }
    held->retries = 0;
    if (held->once->on_settled(held, &retry->request) || retry->request.attempt.released)
        remove_pending(held->client, held);
    else
        schedule_retry(held, now_us);
}

/* Under the mutex. */
static void handle_reply(hf_client *client, hf__release_retry *retry, int64_t now_us)
{
    hf__held_grant *held = retry->held;
    bool            delivered = retry->request.status == HF_OK;
    bool superseded = held->retry_timer.position != 0; /* by a newer pending release, which has its own reference */

    if (!delivered)
        client->stats.server_errors++;
    hf__unconfirmed_on_reply(held, &retry->request);
    if (held->pending_attempt) {
        handle_attempt(retry, now_us);
    } else if (delivered) {
        hf__client_note_release(client, &retry->request, now_us);
        held->pending_downgrade = false;
        remove_pending(client, held);
    } else if (superseded || (held->optional && !hf_error_is_temporary(&retry->request.err))) {
        remove_pending(client, held);
    } else {
        back_off(held, now_us);
    }
    retry_free(&client->renewer, retry);
    if (--client->renewer.retries_in_flight == 0 && client->closed)
        pthread_cond_broadcast(&client->idle);
}

/* Under the mutex. */
static void handle_replies(hf_client *client, int64_t now_us)
{
    hf__release_retry *retry;

    while ((retry = client->renewer.completed_retries) != NULL) {
        DL_DELETE(client->renewer.completed_retries, retry);
        handle_reply(client, retry, now_us);
    }
}

/* Under the mutex. Thousands of retries at once would delay the renewals, and none may delay hf_close(). */
static bool has_room(const hf_client *client)
{
    return client->renewer.retries_in_flight < hf__window_least_room(&client->window) &&
           hf__now_us() < client->close_by_us;
}

/* Under the mutex. Removes and returns a grant whose retry is due, or NULL. */
static hf__held_grant *take_due(hf_client *client, int64_t now_us)
{
    hf__heap  *pending_releases = &client->renewer.pending_releases;
    hf__timer *top;

    while ((top = hf__heap_top(pending_releases)) != NULL && top->at_us <= now_us) {
        hf__held_grant *held = (hf__held_grant *)((char *)top - offsetof(hf__held_grant, retry_timer));
        hf__heap_remove(pending_releases, top);
        if (!is_obsolete(held, now_us))
            return held;
        remove_pending(client, held);
    }
    return NULL;
}

/* Under the mutex. */
static void prepare(hf__release_retry *retry, hf__held_grant *held, int64_t now_us)
{
    hf_client  *client = held->client;
    hf_request *request = &retry->request;
    int64_t     deadline_us =
        MIN(hf__after_ms(now_us, client->server_timeout_ms), hf__schedule_first_deadline(&client->renewer));

    deadline_us = MIN(deadline_us, client->close_by_us);
    if (held->pending_attempt) {
        hf__held_grant_fill_mark(held, request, deadline_us, now_us);
    } else {
        hf__held_grant_fill_release(held, request, deadline_us);
        request->release.to_shared = held->pending_downgrade;
        request->release.keep_ms = hf__ms_until(held->keep_until_us, now_us);
    }
    retry->held = held;
    retry->claim = held->claim;
    request->claim = &retry->claim;
    request->owner = retry;
    request->done = retry_done;
    client->renewer.retries_in_flight++;
}

/* Under the mutex. Returns the next retry. Returns NULL if none is due, or if lack of memory postponed it. */
static hf__release_retry *next_retry(hf_client *client, int64_t now_us)
{
    hf__held_grant    *held = has_room(client) ? take_due(client, now_us) : NULL;
    hf__release_retry *retry;

    if (held == NULL)
        return NULL;
    retry = retry_new(&client->renewer);
    if (retry != NULL)
        prepare(retry, held, now_us);
    else
        schedule_retry(held, hf__after_ms(now_us, BACKOFF_MIN_MS));
    return retry;
}

void hf__pending_releases_step(hf_client *client)
{
    hf__release_retry *retry;

    do {
        int64_t now_us = hf__now_us();
        hf__client_lock(client);
        handle_replies(client, now_us);
        retry = next_retry(client, now_us);
        HF_ASSERT(retry == NULL || retry->request.deadline_us <= hf__schedule_first_deadline(&client->renewer),
                  "no request blocks the renewer past the earliest local deadline");
        hf__client_unlock(client);
        if (retry != NULL)
            hf__call_begin(client->store, &retry->request);
    } while (retry != NULL && !hf__client_can(client, HF_CAP_IN_CALL));
}

int64_t hf__pending_releases_next_us(const hf_client *client)
{
    const hf__timer *top = hf__heap_top(&client->renewer.pending_releases);

    if (client->renewer.completed_retries != NULL)
        return 0;
    return top != NULL && has_room(client) ? top->at_us : HF_NEVER_US;
}

void hf__pending_releases_drop(hf_client *client)
{
    hf__heap  *pending_releases = &client->renewer.pending_releases;
    hf__timer *top;

    handle_replies(client, 0);
    while ((top = hf__heap_top(pending_releases)) != NULL) {
        hf__heap_remove(pending_releases, top);
        remove_pending(client, (hf__held_grant *)((char *)top - offsetof(hf__held_grant, retry_timer)));
    }
}
