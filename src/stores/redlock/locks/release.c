/* SPDX-License-Identifier: MIT */
/*
 * The release operation goes to every server that was sent an attempt. It completes once the replies show whether
 * the claim existed, and the store retries the remaining servers later. If too few servers reply, the release fails
 * and the core repeats all of it.
 *
 * The votes of a release: GRANTED means found, REFUSED means not found, and SKIPPED means that no attempt was sent.
 */
#include "stores/redlock/locks/release.h"

#include <string.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redlock/locks/renew.h"
#include "stores/redlock/locks/undo.h"
#include "stores/redlock/quorum/quorum_request.h"
#include "stores/redlock/quorum/round.h"
#include "stores/redlock/quorum/servers.h"
#include "stores/redlock/quorum/votes.h"
#include "stores/redlock/quorum/waiters.h"

#define PENDING_MAX 64 /* a silent server with this many pending requests gets its releases later */

/* The parameters of the release on server i, also for retries. */
static hf__undo undo_for(const hf__round *round, size_t i)
{
    const hf_request *request = &round->original;
    const hf_store   *base = &round->quorum.store->base;
    int64_t           started_us = round->quorum.started_us;
    hf__undo          undo = {.to_shared = request->release.to_shared};

    undo.expires_us = hf__after_ms(started_us, round->claim.lease_ms + request->release.keep_ms);
    if (request->release.keep_ms > 0)
        undo.keep_until_us = hf__after_ms(started_us, request->release.keep_ms);
    if (round->cookie.unanswered & 1u << i)
        undo.unanswered_until_us = hf__after_ms(started_us, base->env->server_timeout_ms);
    if (request->release.unanswered && request->not_after_us > undo.unanswered_until_us)
        undo.unanswered_until_us = request->not_after_us;
    return undo;
}

/* Returns true if it has written the verdict into the request. The caller holds the mutex. */
static bool conclude(hf__round *round)
{
    hf__redlock *store = round->quorum.store;
    hf_request  *request = round->quorum.request;
    size_t       n[HF__VOTES] = {0}, answered, absent, pending;
    int          found;

    for (size_t i = 0; i < store->count; i++)
        n[round->votes[i]]++;
    absent = n[HF__VOTE_REFUSED] + n[HF__VOTE_SKIPPED];
    answered = n[HF__VOTE_GRANTED] + absent;
    pending = n[HF__VOTE_PENDING] + (answered < store->majority ? n[HF__VOTE_LATE] : 0);
    found = hf__votes_found(store->count, n[HF__VOTE_GRANTED], absent, pending);
    if (found < 0)
        return false;
    memset(&request->verdict, 0, sizeof request->verdict);
    request->verdict.found = found == 1;
    request->status = answered >= store->majority ? HF_OK : hf__round_no_quorum(round, "not released", &request->err);
    return true;
}

static void retry_later(hf__round *round, uint16_t servers)
{
    for (size_t i = 0; i < round->quorum.store->count; i++) {
        hf__undo undo = undo_for(round, i);
        if (servers & 1u << i)
            hf__undo_later(&round->quorum.store->servers[i], &round->claim, &undo);
    }
}

/* Whether to wait briefly for a responsive server's reply. The caller holds the mutex. */
static bool is_worth_waiting(hf__round *round)
{
    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (round->votes[i] == HF__VOTE_PENDING)
            return hf__quorum_try_linger(&round->quorum);
    return false;
}

/* Runs after each reply, and once all releases are sent. */
static void evaluate(hf__quorum_request *quorum)
{
    hf__round *round = (hf__round *)quorum;
    uint16_t   to_retry = 0;
    bool       completes;

    pthread_mutex_lock(&round->quorum.mutex);
    completes = !round->decided && !round->sending && conclude(round) && !is_worth_waiting(round);
    if (completes) {
        round->decided = true;
        round->retries_failures = round->quorum.request->status == HF_OK;
    }
    if (round->decided && round->retries_failures) {
        to_retry = round->failed;
        round->failed = 0;
    }
    pthread_mutex_unlock(&round->quorum.mutex);
    if (to_retry != 0)
        retry_later(round, to_retry);
    if (completes)
        hf__quorum_complete(&round->quorum);
}

static void release_done(hf_request *request)
{
    hf__server_request *sub = request->owner;
    hf__round          *round = sub->round;
    size_t              i = sub->server->index;
    bool                answered = request->status == HF_OK;

    hf__server_on_done(sub->server, request->status, request->deadline_us);
    pthread_mutex_lock(&round->quorum.mutex);
    round->votes[i] = !answered ? HF__VOTE_FAILED : request->verdict.found ? HF__VOTE_GRANTED : HF__VOTE_REFUSED;
    if (!answered)
        round->failed |= (uint16_t)(1u << i);
    pthread_mutex_unlock(&round->quorum.mutex);
    evaluate(&round->quorum);
    hf__quorum_unref(&round->quorum);
}

static void prepare_release(hf__round *round, size_t i)
{
    hf__server_request *sub = hf__server_request_init(round, i, HF_VERB_RELEASE, release_done);
    hf_request         *request = &sub->request;
    hf__undo            undo = undo_for(round, i);

    request->release.unanswered = undo.unanswered_until_us > 0;
    if (request->release.unanswered)
        request->not_after_us = hf__server_not_after_us(sub->server, undo.unanswered_until_us);
    request->release.to_shared = undo.to_shared;
    request->release.keep_ms = round->original.release.keep_ms;
}

/* The servers that are silent and already have many requests pending. None if the others are no majority: the release
 * would then fail for certain, although the servers may only be busy or distant. */
static uint16_t servers_to_postpone(const hf__round *round)
{
    const hf__redlock *store = round->quorum.store;
    uint16_t           full = 0;

    for (size_t i = 0; i < store->count; i++) {
        const hf__server *server = &store->servers[i];
        if (atomic_load(&server->pending) >= PENDING_MAX && hf__server_is_silent(server, round->quorum.started_us))
            full |= (uint16_t)(1u << i);
    }
    return store->count - (size_t)__builtin_popcount(full) >= store->majority ? full : 0;
}

static void postpone(hf__round *round, size_t i)
{
    hf_request *request = &round->requests[i].request;

    memset(request, 0, sizeof *request);
    request->status = hf__fail(&request->err, HF_EUNREACHABLE, "silent");
    round->votes[i] = HF__VOTE_FAILED;
    round->failed |= (uint16_t)(1u << i);
}

/* Releases the claim on servers that were silent during the attempt, because a renewal may have joined them since.
 * The round does not wait for them: the other servers decide the verdict. */
static void end_joins(const hf__round *round, uint16_t servers)
{
    for (size_t i = 0; i < round->quorum.store->count; i++) {
        hf__undo undo = undo_for(round, i);
        if (servers & 1u << i)
            hf__undo_begin(&round->quorum.store->servers[i], &round->claim, &undo, NULL, true);
    }
}

void hf__redlock_release(hf__redlock *store, hf_request *request)
{
    hf__round *round = hf__round_new(store, request, evaluate);
    uint16_t   contacted, joined, postponed;

    if (round == NULL)
        return;
    hf__redlock_waiters_end(store, &round->claim.id);
    hf__redlock_renewed_end(store, &round->claim.id);
    joined = 0;
    postponed = servers_to_postpone(round);
    contacted = round->cookie.contacted != 0 ? round->cookie.contacted : (uint16_t)((1u << store->count) - 1);
    for (size_t i = 0; i < store->count; i++) {
        if ((contacted & 1u << i) == 0) {
            joined |= (uint16_t)(atomic_load(&store->servers[i].silent) ? 0 : 1u << i);
            continue;
        }
        if (postponed & 1u << i)
            postpone(round, i);
        else
            prepare_release(round, i);
    }
    round->sending = true;
    contacted = round->quorum.contacted;
    for (size_t i = 0; i < store->count; i++)
        if (contacted & 1u << i)
            hf__server_request_begin(&round->requests[i], round->original.driven);
    pthread_mutex_lock(&round->quorum.mutex);
    round->sending = false;
    pthread_mutex_unlock(&round->quorum.mutex);
    end_joins(round, joined);
    evaluate(&round->quorum);
    hf__quorum_unref(&round->quorum);
}
