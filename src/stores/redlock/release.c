/* SPDX-License-Identifier: MIT */
/*
 * release: at every server that was ever asked for the claim. It is done when so many have answered that it is known
 * whether there was a claim; what the others leave open is delivered later. A release that too few answer fails, and
 * the core repeats it as a whole.
 *
 * Votes of a release: GRANTED is found, REFUSED is nothing there, SKIPPED was never asked for the claim.
 */
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "stores/redlock/redlock.h"

#define PENDING_MAX 64 /* releases that a silent server is sent; beyond that they are debts at once */

/* What is to be done at one server, also later. */
static hf__undo undo_for(const hf__round *round, size_t i)
{
    const hf_request *request = &round->original;
    const hf_store   *base = &round->quorum.store->base;
    int64_t           started_us = round->quorum.started_us;
    hf__undo          undo = {.to_shared = request->to_shared};

    undo.expires_us = hf__after_ms(started_us, round->claim.lease_ms + request->keep_ms);
    if (request->keep_ms > 0)
        undo.keep_until_us = hf__after_ms(started_us, request->keep_ms);
    if (round->mark.unanswered & 1u << i)
        undo.unanswered_until_us = hf__after_ms(started_us, base->env->server_timeout_ms);
    if (request->unanswered && request->not_after_us > undo.unanswered_until_us)
        undo.unanswered_until_us = request->not_after_us;
    return undo;
}

/* Under the mutex. True: the verdict stands in the request. */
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

/* Under the mutex: whether somebody is about to answer, and may for a moment. */
static bool is_worth_waiting(hf__round *round)
{
    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (round->votes[i] == HF__VOTE_PENDING)
            return hf__quorum_may_linger(&round->quorum);
    return false;
}

/* After an answer, or when all were asked. */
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

    request->unanswered = undo.unanswered_until_us > 0;
    if (request->unanswered)
        request->not_after_us = hf__server_not_after_us(sub->server, undo.unanswered_until_us);
    request->to_shared = undo.to_shared;
    request->keep_ms = round->original.keep_ms;
}

/* A server that is silent and has much to read already. */
static bool is_full(const hf__round *round, size_t i)
{
    const hf__server *server = &round->quorum.store->servers[i];

    return atomic_load(&server->pending) >= PENDING_MAX && hf__server_is_silent(server, round->quorum.started_us);
}

static void postpone(hf__round *round, size_t i)
{
    hf_request *request = &round->requests[i].request;

    memset(request, 0, sizeof *request);
    request->status = hf__fail(&request->err, HF_EUNREACHABLE, "silent");
    round->votes[i] = HF__VOTE_FAILED;
    round->failed |= (uint16_t)(1u << i);
}

/* Servers that no attempt has asked for the claim, but a renewal may have: they were silent then, and speak now. Nobody
 * waits for them, since a majority without them has said all that the verdict needs. */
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
    uint16_t   contacted, joined;

    if (round == NULL)
        return;
    hf__redlock_waiters_end(store, &round->claim.id);
    hf__redlock_renewed_end(store, &round->claim.id);
    joined = 0;
    contacted = round->mark.contacted != 0 ? round->mark.contacted : (uint16_t)((1u << store->count) - 1);
    for (size_t i = 0; i < store->count; i++) {
        if ((contacted & 1u << i) == 0) {
            joined |= (uint16_t)(atomic_load(&store->servers[i].silent) ? 0 : 1u << i);
            continue;
        }
        if (is_full(round, i))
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
