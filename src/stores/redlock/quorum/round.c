/* SPDX-License-Identifier: MIT */
/*
 * A round is one allocation with the requests to all servers. It lives until the last of them ends, which may be
 * long after the core's request has completed. It therefore copies everything that it needs from that request.
 */
#include "stores/redlock/quorum/round.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redlock/quorum/servers.h"

static void round_free(hf__quorum_request *quorum)
{
    free(quorum);
}

hf__round *hf__round_new(hf__redlock *store, hf_request *request, void (*evaluate)(hf__quorum_request *quorum))
{
    const hf_claim *claim = request->claim;
    size_t          size = sizeof(hf__round) + store->count * sizeof(hf__server_request);
    hf__round      *round = malloc(size + claim->name_len + 1);

    if (round == NULL) {
        request->status = hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for a redlock request");
        hf__redis_complete(request, request->status, NULL);
        return NULL;
    }
    memset(round, 0, sizeof *round);
    round->name = (char *)round + size;
    memcpy(round->name, claim->name, claim->name_len);
    round->name[claim->name_len] = '\0';
    round->original = *request;
    round->claim = *claim;
    round->claim.name = round->name;
    round->claim.cookie = 0;
    round->cookie = hf__redlock_cookie_read(claim);
    hf__quorum_init(&round->quorum, store, request, round_free);
    round->quorum.decide = evaluate;
    return round;
}

bool hf__round_refuse_long_lease(hf__redlock *store, hf_request *request)
{
    if (store->durable || request->claim->lease_ms <= store->max_lease_ms)
        return false;
    request->status =
        hf__fail(&request->err, HF_EINVALID,
                 "a lease of %lld ms is longer than max-lease (%lld ms): a server that restarts would vote before the "
                 "lease has ended; raise ?max-lease=, or set durable=yes if every server persists all writes",
                 (long long)request->claim->lease_ms, (long long)store->max_lease_ms);
    hf__redis_complete(request, request->status, NULL);
    return true;
}

int64_t hf__round_common_lease_ms(const hf__round *round)
{
    int64_t leases[HF__REDLOCK_SERVERS_MAX];
    size_t  count = 0;

    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (round->votes[i] == HF__VOTE_GRANTED)
            leases[count++] = round->requests[i].request.verdict.lease_ms;
    return hf__votes_common(leases, count, round->quorum.store->count);
}

hf__server_request *hf__server_request_init(hf__round *round, size_t i, int verb, void (*done)(hf_request *request))
{
    hf__server_request *sub = &round->requests[i];
    hf__server         *server = &round->quorum.store->servers[i];
    int64_t             now_us = hf__now_us();
    bool                late = hf__server_is_skippable(server, now_us);

    memset(sub, 0, sizeof *sub);
    sub->round = round;
    sub->server = server;
    sub->claim = round->claim;
    sub->request.verb = verb;
    sub->request.claim = &sub->claim;
    sub->request.deadline_us = hf__quorum_deadline_us(&round->quorum, server, now_us, late);
    sub->request.owner = sub;
    sub->request.done = done;
    if (round->original.deadline_us < sub->request.deadline_us)
        sub->request.deadline_us = round->original.deadline_us;
    round->votes[i] = late ? HF__VOTE_LATE : HF__VOTE_PENDING;
    round->quorum.contacted |= (uint16_t)(1u << i);
    hf__quorum_ref(&round->quorum);
    return sub;
}

void hf__server_request_begin(hf__server_request *sub, bool driven)
{
    sub->request.driven = driven;
    hf__server_on_sent(sub->server, hf__now_us());
    hf__redis_ops.begin(sub->server->redis, &sub->request);
}

void hf__round_send(hf__round *round, uint16_t servers, bool driven)
{
    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (servers & 1u << i)
            hf__server_request_begin(&round->requests[i], driven);
    pthread_mutex_lock(&round->quorum.mutex);
    round->sending = false;
    pthread_mutex_unlock(&round->quorum.mutex);
    round->quorum.decide(&round->quorum);
}

void hf__round_count_vote(hf__server_request *sub, uint8_t vote)
{
    hf__round *round = sub->round;

    pthread_mutex_lock(&round->quorum.mutex);
    round->votes[sub->server->index] = vote;
    pthread_mutex_unlock(&round->quorum.mutex);
    round->quorum.decide(&round->quorum);
    hf__quorum_unref(&round->quorum);
}

static const char *describe_vote(const hf__round *round, size_t i, char *text, size_t size)
{
    const hf__server_request *sub = &round->requests[i];

    switch (round->votes[i]) {
    case HF__VOTE_GRANTED:
        return "granted";
    case HF__VOTE_REFUSED:
        return round->original.verb == HF_VERB_ATTEMPT ? "held by another" : "not held";
    case HF__VOTE_SKIPPED:
        return "silent";
    case HF__VOTE_PENDING:
    case HF__VOTE_LATE:
        return "no answer yet";
    case HF__VOTE_VOID:
        snprintf(text, size, "could not vote yet"); /* kept if the server may vote by now */
        hf__server_votes(&round->quorum.store->servers[i], text, size);
        return text;
    default:
        return sub->request.err.text;
    }
}

/* Returns a permanent error if so many servers reported one that no majority is left, and HF_ENOQUORUM otherwise. */
static int permanent_status(const hf__round *round)
{
    size_t count = 0, servers = round->quorum.store->count;
    int    status = HF_ENOQUORUM;

    for (size_t i = 0; i < servers; i++) {
        int one = round->votes[i] == HF__VOTE_FAILED ? round->requests[i].request.status : HF_OK;
        if (one >= HF_OK || one == HF_EUNREACHABLE || one == HF_ECLOSED)
            continue;
        status = one;
        count++;
    }
    return count > servers - hf__majority(servers) ? status : HF_ENOQUORUM;
}

static bool is_full(const hf_error *err)
{
    return err->sys == ENOSPC; /* contract 31 */
}

static bool may_pass(const hf_error *err)
{
    return is_full(err) || hf__error_is_set_temporary(err);
}

/* Whether a majority is left once the unreachable servers have recovered, and those with such a refusal. */
static bool recovers_from(const hf__round *round, bool (*passes)(const hf_error *err))
{
    size_t lasting = 0, servers = round->quorum.store->count;

    for (size_t i = 0; i < servers; i++) {
        const hf_request *request = &round->requests[i].request;
        lasting += round->votes[i] == HF__VOTE_FAILED && request->status != HF_EUNREACHABLE && !passes(&request->err);
    }
    return lasting <= servers - hf__majority(servers);
}

int hf__round_no_quorum(hf__round *round, const char *what, hf_error *err)
{
    size_t servers = round->quorum.store->count, used;
    char   text[sizeof err->text], reason[160];

    used = (size_t)snprintf(text, sizeof text, "%s by a majority of %zu Redis servers:", what, servers);
    for (size_t i = 0; i < servers; i++) {
        size_t capacity = (sizeof text - used) / (servers - i);
        used += hf__redlock_server_reason(text + used, capacity, round->quorum.store->servers[i].label,
                                          describe_vote(round, i, reason, sizeof reason));
        if (i + 1 < servers && used + 1 < sizeof text)
            text[used++] = ';';
    }
    if (hf__fail(err, permanent_status(round), "%s", text) == HF_ENOQUORUM)
        return HF_ENOQUORUM;
    if (recovers_from(round, is_full))
        err->sys = ENOSPC;
    return recovers_from(round, may_pass) ? hf__error_set_temporary(err) : err->status;
}
