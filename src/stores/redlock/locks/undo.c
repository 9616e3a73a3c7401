/* SPDX-License-Identifier: MIT */
/*
 * Releases on a single server: the undos of a round, and pending releases, which failed and must be retried. A
 * pending release is retried periodically, and as soon as its server responds again, until the claim has certainly
 * expired. Error replies cause exponential backoff. The list has a size limit, and a claim that does not fit expires
 * with its lease.
 */
#include "stores/redlock/locks/undo.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/id.h"
#include "base/time/clock.h"
#include "stores/redlock/quorum/doubts.h"
#include "stores/redlock/quorum/quorum_request.h"
#include "stores/redlock/quorum/servers.h"

#define RELEASES_MAX 1024
#define RELEASES_AT_ONCE 16
#define RETRY_PAUSE_MS 500 /* also the maximum backoff */
#define REFUSED_PAUSE_MS 16
#define CLOCK_MARGIN_MS 1000 /* added to a lease or a deadline to allow for clock differences */

/* One release, either in flight or in its server's list of pending releases. */
struct hf__server_release {
    hf__server_release *prev, *next;
    hf_request          request;
    hf_claim            claim;
    hf__server         *server;
    hf__undo            undo;
    hf__round          *round; /* a reference; notified when the release ends */
    hf__doubt          *doubt; /* NULL with must_deliver */
    bool                must_deliver;
    char                name[];
};

static hf__server_release *release_new(hf__server *server, const hf_claim *claim, const hf__undo *undo)
{
    hf__server_release *release = malloc(sizeof *release + claim->name_len + 1);

    if (release == NULL)
        return NULL;
    memset(release, 0, sizeof *release);
    memcpy(release->name, claim->name, claim->name_len);
    release->name[claim->name_len] = '\0';
    release->server = server;
    release->undo = *undo;
    release->claim = *claim;
    release->claim.name = release->name;
    release->claim.note = "";
    release->claim.cookie = 0;
    return release;
}

/* Takes ownership of the release. */
static void retry_later(hf__server_release *release)
{
    hf__server  *server = release->server;
    hf__redlock *store = server->store;

    pthread_mutex_lock(&store->mutex);
    if (server->pending_release_count < RELEASES_MAX &&
        hf__now_us() < hf__after_ms(release->undo.expires_us, CLOCK_MARGIN_MS)) {
        DL_APPEND(server->pending_releases, release);
        server->pending_release_count++;
        hf__redlock_wake_at(store, hf__after_ms(hf__now_us(), RETRY_PAUSE_MS));
        release = NULL;
    }
    pthread_mutex_unlock(&store->mutex);
    free(release);
}

/* Only an error reply extends the backoff. A silent server has its own probe interval. */
static void update_backoff(hf__server *server, int status)
{
    hf__redlock *store = server->store;
    int64_t      pause_ms;

    pthread_mutex_lock(&store->mutex);
    if (status == HF_OK) {
        server->retry_from_us = server->retry_pause_ms = 0;
    } else if (!atomic_load(&server->silent) && hf__now_us() >= server->retry_from_us) {
        pause_ms = server->retry_pause_ms > 0 ? server->retry_pause_ms : REFUSED_PAUSE_MS;
        server->retry_from_us = hf__after_ms(hf__now_us(), pause_ms / 2 + hf__random_below(pause_ms / 2));
        server->retry_pause_ms = 2 * pause_ms < RETRY_PAUSE_MS ? 2 * pause_ms : RETRY_PAUSE_MS;
    }
    pthread_mutex_unlock(&store->mutex);
}

static void release_done(hf_request *request)
{
    hf__server_release *release = request->owner;
    hf__round          *round = release->round;
    int                 status = request->status;

    release->round = NULL;
    if (release->doubt != NULL)
        hf__doubt_end(release->server, release->doubt, status == HF_OK);
    hf__server_on_done(release->server, status, request->deadline_us);
    update_backoff(release->server, status);
    if (status == HF_OK || !release->must_deliver)
        free(release);
    else
        retry_later(release);
    if (round == NULL)
        return;
    round->on_undone(round);
    hf__quorum_unref(&round->quorum);
}

/* Without a round, the claim may retry even before the reply. */
static void send_undo(hf__server_release *release, int64_t now_us)
{
    int64_t until_us = hf__server_reply_deadline_us(release->server, now_us);

    release->request.not_after_us = hf__server_not_after_us(release->server, until_us);
    release->doubt = hf__doubt_begin(release->server, &release->claim.id, hf__after_ms(until_us, CLOCK_MARGIN_MS));
    if (release->doubt != NULL)
        hf__redis_undo(release->server->redis, &release->request, release->round == NULL);
    else
        hf__redis_complete(&release->request, HF_EEXHAUSTED, NULL);
}

static void send_release(hf__server_release *release)
{
    hf_request *request = &release->request;
    int64_t     now_us = hf__now_us();

    memset(request, 0, sizeof *request);
    request->verb = HF_VERB_RELEASE;
    request->claim = &release->claim;
    request->deadline_us = hf__server_reply_deadline_us(release->server, now_us);
    if (release->round != NULL && release->round->original.deadline_us < request->deadline_us)
        request->deadline_us = release->round->original.deadline_us; /* still sent, but not awaited for longer */
    request->release.unanswered = release->undo.unanswered_until_us > now_us;
    if (request->release.unanswered)
        request->not_after_us = hf__server_not_after_us(release->server, release->undo.unanswered_until_us);
    request->release.to_shared = release->undo.to_shared;
    request->release.keep_ms = hf__ms_until(release->undo.keep_until_us, now_us);
    request->done = release_done;
    request->owner = release;
    hf__server_on_sent(release->server, now_us);
    if (!release->must_deliver)
        send_undo(release, now_us);
    else
        hf__redis_ops.begin(release->server->redis, request);
}

void hf__undo_begin(hf__server *server, const hf_claim *claim, const hf__undo *undo, hf__round *round,
                    bool must_deliver)
{
    hf__server_release *release = atomic_load(&server->store->closing) ? NULL : release_new(server, claim, undo);

    if (release == NULL) {
        if (round != NULL)
            round->on_undone(round);
        return;
    }
    release->must_deliver = must_deliver;
    release->round = round;
    if (round != NULL)
        hf__quorum_ref(&round->quorum);
    send_release(release);
}

void hf__undo_later(hf__server *server, const hf_claim *claim, const hf__undo *undo)
{
    hf__server_release *release = release_new(server, claim, undo);

    if (release == NULL)
        return;
    release->must_deliver = true;
    retry_later(release);
}

/* Removes some of a server's pending releases. The caller holds the mutex. */
static hf__server_release *take_batch(hf__server *server)
{
    hf__server_release *batch = NULL;

    for (int i = 0; i < RELEASES_AT_ONCE && server->pending_releases != NULL; i++) {
        hf__server_release *release = server->pending_releases;
        DL_DELETE(server->pending_releases, release);
        server->pending_release_count--;
        DL_APPEND(batch, release);
    }
    return batch;
}

static void retry_releases(hf__server *server, int64_t now_us)
{
    hf__server_release *batch, *release, *next;

    pthread_mutex_lock(&server->store->mutex);
    batch = now_us >= server->retry_from_us && hf__server_may_send(server, now_us) ? take_batch(server) : NULL;
    pthread_mutex_unlock(&server->store->mutex);
    DL_FOREACH_SAFE (batch, release, next) {
        DL_DELETE(batch, release);
        if (now_us < hf__after_ms(release->undo.expires_us, CLOCK_MARGIN_MS))
            send_release(release);
        else
            free(release);
    }
}

/* The caller holds the mutex. */
static int64_t next_retry_us(const hf__server *server, int64_t now_us)
{
    int64_t due_us = hf__after_ms(now_us, atomic_load(&server->silent) ? RETRY_PAUSE_MS : 1);

    return due_us > server->retry_from_us ? due_us : server->retry_from_us;
}

int64_t hf__undo_step(hf__redlock *store, int64_t now_us)
{
    int64_t due_us = HF_NEVER_US;

    for (size_t i = 0; i < store->count; i++) {
        hf__server *server = &store->servers[i];
        retry_releases(server, now_us);
        pthread_mutex_lock(&store->mutex);
        if (server->pending_releases != NULL && next_retry_us(server, now_us) < due_us)
            due_us = next_retry_us(server, now_us);
        pthread_mutex_unlock(&store->mutex);
    }
    return due_us;
}

void hf__undo_drop_all(hf__redlock *store)
{
    hf__server_release *release, *next;

    for (size_t i = 0; i < store->count; i++) {
        hf__doubts_free(&store->servers[i]);
        DL_FOREACH_SAFE (store->servers[i].pending_releases, release, next) {
            DL_DELETE(store->servers[i].pending_releases, release);
            free(release);
        }
    }
}
