/* SPDX-License-Identifier: MIT */
/*
 * The detach and attach operations go to all servers. A grant exists if a majority of voting servers have it, and has
 * ended if so many servers lack it that no majority is left.
 *
 * The votes: GRANTED means found, REFUSED means not found, and VOID is a reply from a server that cannot vote yet.
 */
#include "stores/redlock/locks/detach.h"

#include "stores/redlock/quorum/cookie.h"
#include "stores/redlock/quorum/doubts.h"
#include "stores/redlock/quorum/quorum_request.h"
#include "stores/redlock/quorum/round.h"
#include "stores/redlock/quorum/servers.h"
#include "stores/redlock/quorum/votes.h"

/* Another client may list the servers in another order, so the cookie of a detached claim treats them all alike. */
static void make_cookie_portable(const hf__round *round)
{
    hf__redlock_cookie_write(round->quorum.request->claim,
                             (hf__redlock_cookie){.unanswered = round->cookie.unanswered != 0 ? UINT16_MAX : 0});
}

/* Returns true if it has written the verdict into the request. It waits for every responsive server, because the
 * process may end right afterwards. The caller holds the mutex. */
static bool conclude(hf__round *round)
{
    hf__redlock *store = round->quorum.store;
    hf_request  *request = round->quorum.request;
    size_t       n[HF__VOTES] = {0};
    bool         found, known;

    for (size_t i = 0; i < store->count; i++)
        n[round->votes[i]]++;
    found = n[HF__VOTE_GRANTED] >= store->majority;
    known = found || n[HF__VOTE_REFUSED] > store->count - store->majority;
    if (n[HF__VOTE_PENDING] > 0 || (!known && n[HF__VOTE_LATE] > 0))
        return false;
    request->verdict =
        (hf_verdict){.found = found, .lease_ms = hf__round_common_lease_ms(round), .votes = (int)n[HF__VOTE_GRANTED]};
    request->status = known ? HF_OK : hf__round_no_quorum(round, "not confirmed", &request->err);
    if (found && request->verb == HF_VERB_DETACH)
        make_cookie_portable(round);
    return true;
}

/* Runs after each reply, and once all requests are sent. */
static void evaluate(hf__quorum_request *quorum)
{
    hf__round *round = (hf__round *)quorum;
    bool       completes;

    pthread_mutex_lock(&quorum->mutex);
    completes = !round->decided && !round->sending && conclude(round);
    round->decided |= completes;
    pthread_mutex_unlock(&quorum->mutex);
    if (completes)
        hf__quorum_complete(quorum);
}

static uint8_t vote_of(const hf__server_request *sub)
{
    if (sub->request.status != HF_OK)
        return HF__VOTE_FAILED;
    if (!hf__server_votes(sub->server, NULL, 0) ||
        hf__doubts_apply(sub->server, &sub->claim.id, sub->round->quorum.started_us))
        return HF__VOTE_VOID;
    return sub->request.verdict.found ? HF__VOTE_GRANTED : HF__VOTE_REFUSED;
}

static void detach_done(hf_request *request)
{
    hf__server_request *sub = request->owner;

    hf__server_on_done(sub->server, request->status, request->deadline_us);
    hf__round_count_vote(sub, vote_of(sub));
}

void hf__redlock_detach(hf__redlock *store, hf_request *request)
{
    hf__round *round;

    if (request->verb == HF_VERB_DETACH && hf__round_refuse_long_lease(store, request))
        return;
    round = hf__round_new(store, request, evaluate);
    if (round == NULL)
        return;
    for (size_t i = 0; i < store->count; i++)
        hf__server_request_init(round, i, request->verb, detach_done);
    round->sending = true;
    hf__round_send(round, round->quorum.contacted, round->original.driven);
    hf__quorum_unref(&round->quorum);
}
