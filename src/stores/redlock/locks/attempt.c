/* SPDX-License-Identifier: MIT */
/*
 * The attempt operation goes to all servers at once. A majority within the validity time is a grant. Otherwise the
 * round undoes its grants before it reports the verdict. state.h explains why that leaves no tombstones.
 */
#include "stores/redlock/locks/attempt.h"

#include <string.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/redlock/locks/fence.h"
#include "stores/redlock/locks/undo.h"
#include "stores/redlock/quorum/cookie.h"
#include "stores/redlock/quorum/doubts.h"
#include "stores/redlock/quorum/quorum_request.h"
#include "stores/redlock/quorum/round.h"
#include "stores/redlock/quorum/servers.h"
#include "stores/redlock/quorum/votes.h"
#include "stores/redlock/quorum/waiters.h"

/* The allowance for clock drift, as in the description of the Redlock algorithm. */
#define DRIFT_DIVISOR 100
#define DRIFT_FIX_MS 2

#define JITTER_MIN_MS 20
#define JITTER_MAX_MS 1000
#define TRIES_MAX 20
#define NO_EXPIRY_RETRY_MS 5000
#define AGAIN_MIN_MS 50 /* delay before a grant is extended to the remaining servers */
#define AGAIN_MAX_MS 3000
#define AGAIN_DIVISOR 10 /* that delay as a fraction of the lease */

static void attempt_done(hf_request *request);

/* ---- evaluating replies ---- */

static uint16_t servers_with(const hf__round *round, uint8_t vote)
{
    uint16_t mask = 0;

    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (round->votes[i] == vote)
            mask |= (uint16_t)(1u << i);
    return mask;
}

/* When to retry the servers that did not grant. A server that has not replied yet may still refuse, so it counts
 * too. If a server said when its blocking lease ends, that time is used. */
static int64_t missing_again_ms(const hf__round *round)
{
    int64_t part_ms = round->claim.lease_ms / AGAIN_DIVISOR, again_ms = 0;

    if (part_ms > AGAIN_MAX_MS)
        part_ms = AGAIN_MAX_MS;
    for (size_t i = 0; i < round->quorum.store->count; i++) {
        int64_t one_ms = part_ms;
        if (round->votes[i] == HF__VOTE_GRANTED)
            continue;
        if (round->votes[i] == HF__VOTE_REFUSED && round->requests[i].request.verdict.again_ms < one_ms)
            one_ms = round->requests[i].request.verdict.again_ms;
        if (one_ms < AGAIN_MIN_MS)
            one_ms = AGAIN_MIN_MS;
        again_ms = again_ms == 0 || one_ms < again_ms ? one_ms : again_ms;
    }
    return again_ms;
}

/* Returns false if the lease ran out before a majority had granted it. */
static bool set_grant(hf__round *round)
{
    hf_request *request = round->quorum.request;
    int64_t     lease_ms = hf__round_common_lease_ms(round);
    int64_t     took_ms = (hf__now_us() - round->quorum.started_us + HF_US_PER_MS - 1) / HF_US_PER_MS;

    if (lease_ms - took_ms - lease_ms / DRIFT_DIVISOR - DRIFT_FIX_MS <= 0)
        return false;
    request->verdict = (hf_verdict){.answer = HF_GRANTED, .lease_ms = lease_ms - took_ms};
    request->verdict.votes = __builtin_popcount(servers_with(round, HF__VOTE_GRANTED));
    request->verdict.again_ms = missing_again_ms(round);
    request->verdict.fence = round->fence;
    request->status = HF_OK;
    return true;
}

static bool same_holder(const hf_holder *a, const hf_holder *b)
{
    return a->pid == b->pid && strcmp(a->host, b->host) == 0 && strcmp(a->note, b->note) == 0;
}

/* How many servers name the same holder as server `with`. */
static size_t agreeing(const hf__round *round, size_t with)
{
    size_t count = 0;

    for (size_t i = 0; i < round->quorum.store->count; i++)
        count += round->votes[i] == HF__VOTE_REFUSED &&
                 same_holder(&round->requests[i].request.verdict.holder, &round->requests[with].request.verdict.holder);
    return count;
}

/* If one holder has a majority, the waiter retries when its leases end, at the latest. If the votes are split, all
 * contenders will soon have undone theirs, so the waiter uses a random, growing backoff. */
static int64_t refused_again_ms(const hf__round *round, size_t agree, hf__redlock_cookie *cookie)
{
    int64_t times[HF__REDLOCK_SERVERS_MAX], again_ms, max_ms;
    size_t  count = 0, servers = round->quorum.store->count;

    for (size_t i = 0; i < servers; i++)
        if (round->votes[i] == HF__VOTE_REFUSED)
            times[count++] = round->requests[i].request.verdict.again_ms;
        else if (round->votes[i] == HF__VOTE_GRANTED)
            times[count++] = 1;
    again_ms = hf__votes_soonest(times, count, servers);
    if (again_ms > NO_EXPIRY_RETRY_MS && !round->original.attempt.queue)
        again_ms = NO_EXPIRY_RETRY_MS;
    if (agree >= hf__majority(servers)) {
        cookie->tries = 0;
        return again_ms;
    }
    max_ms = (int64_t)JITTER_MIN_MS << (cookie->tries < 6 ? cookie->tries : 6);
    max_ms = max_ms < JITTER_MAX_MS ? max_ms : JITTER_MAX_MS;
    cookie->tries += cookie->tries < TRIES_MAX;
    return 1 + hf__random_below(max_ms);
}

static void set_refusal(hf__round *round, hf__redlock_cookie *cookie)
{
    hf_request *request = round->quorum.request;
    size_t      best = HF__REDLOCK_SERVERS_MAX, max = 0;

    for (size_t i = 0; i < round->quorum.store->count; i++) {
        size_t agree = round->votes[i] == HF__VOTE_REFUSED ? agreeing(round, i) : 0;
        if (agree > max) {
            max = agree;
            best = i;
        }
    }
    request->verdict = (hf_verdict){.answer = HF_REFUSED};
    if (best < HF__REDLOCK_SERVERS_MAX)
        request->verdict.holder = round->requests[best].request.verdict.holder;
    request->verdict.again_ms = refused_again_ms(round, max, cookie);
    request->status = HF_OK;
}

static void set_conflict(hf__round *round)
{
    hf_request *request = round->quorum.request;

    request->verdict = (hf_verdict){.answer = HF_CONFLICTED};
    request->status = HF_OK;
    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (round->votes[i] == HF__VOTE_CONFLICT)
            request->err = round->requests[i].request.err;
}

/* ---- ending a round ---- */

/* Returns the servers that have granted or may still grant. *awaited gets those that have. */
static uint16_t to_undo(const hf__round *round, uint16_t *awaited)
{
    *awaited = servers_with(round, HF__VOTE_GRANTED) | servers_with(round, HF__VOTE_VOID);
    return *awaited | servers_with(round, HF__VOTE_LATE) | servers_with(round, HF__VOTE_PENDING);
}

static void undo(hf__round *round, uint16_t servers, uint16_t awaited)
{
    hf__redlock      *store = round->quorum.store;
    const hf_request *request = round->quorum.request;
    bool              last = !request->attempt.queue && request->status == HF_OK; /* the core sends no release */
    int64_t           now_us = hf__now_us();

    for (size_t i = 0; i < store->count; i++) {
        bool     awaits = (awaited & 1u << i) != 0;
        hf__undo what = {.expires_us = hf__after_ms(now_us, round->claim.lease_ms)};
        if ((servers & 1u << i) == 0)
            continue;
        if (last && !awaits)
            what.unanswered_until_us = round->requests[i].request.deadline_us;
        hf__undo_begin(&store->servers[i], &round->claim, &what, awaits ? round : NULL, last);
    }
}

/* Stores the claim's cookie for later rounds. The caller holds the mutex. */
static void note_cookie(hf__round *round, hf__redlock_cookie cookie)
{
    cookie.contacted |= round->quorum.contacted;
    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (round->votes[i] == HF__VOTE_PENDING || round->votes[i] == HF__VOTE_LATE ||
            round->votes[i] == HF__VOTE_FAILED)
            cookie.unanswered |= (uint16_t)(1u << i);
    cookie.unanswered &= cookie.contacted;
    hf__redlock_cookie_write(round->quorum.request->claim, cookie);
}

/* Whether a server rejected the attempt as late. Its clock may have been set, possibly along with all the others. */
static bool was_late(const hf__round *round)
{
    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (round->votes[i] == HF__VOTE_FAILED && round->requests[i].request.attempt.late)
            return true;
    return false;
}

static bool was_broken(const hf__round *round)
{
    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (round->votes[i] == HF__VOTE_FAILED && round->requests[i].request.status == HF_CANCELLED)
            return true;
    return false;
}

/* Writes the verdict into the request. Returns true if it can be reported now, and false if *servers must be
 * released first. The caller holds the mutex. */
static bool conclude(hf__round *round, enum hf__outcome outcome, uint16_t *servers, uint16_t *awaited)
{
    hf_request        *request = round->quorum.request;
    hf__redlock_cookie cookie = round->cookie;

    if (outcome == HF__OUTCOME_GRANTED && set_grant(round)) {
        cookie.tries = 0;
        note_cookie(round, cookie);
        return true;
    }
    if (outcome == HF__OUTCOME_REFUSED)
        set_refusal(round, &cookie);
    else if (outcome == HF__OUTCOME_CONFLICT)
        set_conflict(round);
    else if (outcome == HF__OUTCOME_GRANTED)
        request->status = hf__fail(&request->err, HF_ENOQUORUM,
                                   "a majority of the Redis servers takes longer to answer than the lease");
    else if (was_broken(round))
        request->status = hf__fail(&request->err, HF_CANCELLED, "the claim was broken while it waited");
    else
        request->status = hf__round_no_quorum(round, "not granted", &request->err);
    request->attempt.late = request->status != HF_OK && was_late(round);
    note_cookie(round, cookie);
    *servers = to_undo(round, awaited);
    round->undo_left = 1; /* held by this thread until all undos have begun */
    for (uint16_t rest = *awaited; rest != 0; rest &= (uint16_t)(rest - 1))
        round->undo_left++;
    return false;
}

static void complete(hf__round *round, enum hf__outcome outcome)
{
    hf__redlock *store = round->quorum.store;

    if (round->original.attempt.queue && outcome == HF__OUTCOME_REFUSED)
        hf__redlock_waiters_refused(round, servers_with(round, HF__VOTE_REFUSED),
                                    servers_with(round, HF__VOTE_GRANTED));
    else if (round->original.attempt.queue)
        hf__redlock_waiters_end(store, &round->claim.id);
    hf__quorum_complete(&round->quorum);
}

static void on_undone(hf__round *round)
{
    bool last;

    pthread_mutex_lock(&round->quorum.mutex);
    last = --round->undo_left == 0;
    pthread_mutex_unlock(&round->quorum.mutex);
    if (last)
        complete(round, round->quorum.request->status == HF_OK && round->quorum.request->verdict.answer == HF_REFUSED
                            ? HF__OUTCOME_REFUSED
                            : HF__OUTCOME_NO_QUORUM);
}

static void prepare_attempt(hf__round *round, size_t i)
{
    hf__server_request *sub = hf__server_request_init(round, i, HF_VERB_ATTEMPT, attempt_done);

    sub->request.attempt.queue = round->original.attempt.queue;
    sub->request.attempt.yield = round->original.attempt.yield;
    sub->request.attempt.place_until_us = round->original.attempt.place_until_us;
    sub->request.not_after_us = hf__server_not_after_us(sub->server, sub->request.deadline_us);
    if (round->original.attempt.queue)
        hf__redlock_waiters_fill(round->quorum.store, &round->claim.id, i, &sub->claim);
}

/* Prepares attempts for the skipped servers, and returns those servers. The caller holds the mutex. */
static uint16_t prepare_skipped(hf__round *round)
{
    uint16_t more = servers_with(round, HF__VOTE_SKIPPED);

    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (more & 1u << i)
            prepare_attempt(round, i);
    return more;
}

/* Only one thread calls this, without the mutex. */
static void end_round(hf__round *round, enum hf__outcome outcome)
{
    uint16_t servers = 0, awaited = 0;
    bool     completes;

    pthread_mutex_lock(&round->quorum.mutex);
    completes = conclude(round, outcome, &servers, &awaited);
    pthread_mutex_unlock(&round->quorum.mutex);
    if (completes) {
        complete(round, outcome);
        return;
    }
    undo(round, servers, awaited);
    on_undone(round);
}

static int64_t highest_fence(const hf__round *round)
{
    int64_t fence = 0;

    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (round->votes[i] == HF__VOTE_GRANTED && round->requests[i].request.verdict.fence > fence)
            fence = round->requests[i].request.verdict.fence;
    return fence;
}

static void on_raised(hf__round *round, bool raised)
{
    end_round(round, raised ? HF__OUTCOME_GRANTED : HF__OUTCOME_NO_QUORUM);
}

/* Whether to wait for more replies after a majority has granted. With fences the round waits for all responsive
 * servers, so that a repeated attempt finds the same highest fence. The caller holds the mutex. */
static bool is_worth_waiting(hf__round *round)
{
    if (servers_with(round, HF__VOTE_PENDING) == 0)
        return false;
    return round->quorum.store->fenced || hf__quorum_try_linger(&round->quorum);
}

/* Two addresses of one server may both have granted before the duplicate was detected. The caller holds the mutex. */
static void void_duplicates(hf__round *round)
{
    for (size_t i = 0; i < round->quorum.store->count; i++)
        if (round->votes[i] == HF__VOTE_GRANTED && atomic_load(&round->quorum.store->servers[i].is_duplicate))
            round->votes[i] = HF__VOTE_VOID;
}

/* Runs after each reply, and once all attempts are sent. It decides nothing before that, because a release must not
 * overtake an attempt. */
static void evaluate(hf__quorum_request *quorum)
{
    hf__round       *round = (hf__round *)quorum;
    enum hf__outcome outcome = HF__OUTCOME_WAIT;
    uint16_t         servers = 0;
    bool             raises = false;

    pthread_mutex_lock(&round->quorum.mutex);
    void_duplicates(round);
    if (!round->decided && !round->sending)
        outcome = hf__votes_outcome(round->votes, round->quorum.store->count);
    if (outcome == HF__OUTCOME_GRANTED && is_worth_waiting(round))
        outcome = HF__OUTCOME_WAIT;
    if (outcome == HF__OUTCOME_NEED_SKIPPED) {
        servers = prepare_skipped(round);
        round->sending = true;
    } else if (outcome != HF__OUTCOME_WAIT) {
        round->decided = true;
    }
    if (outcome == HF__OUTCOME_GRANTED && round->quorum.store->fenced) {
        raises = true;
        servers = servers_with(round, HF__VOTE_GRANTED);
        round->fence = highest_fence(round);
    }
    pthread_mutex_unlock(&round->quorum.mutex);
    if (outcome == HF__OUTCOME_NEED_SKIPPED)
        hf__round_send(round, servers, false);
    else if (raises)
        hf__fence_raise(round, servers, round->fence);
    else if (outcome != HF__OUTCOME_WAIT)
        end_round(round, outcome);
}

static uint8_t vote_of(const hf__server_request *sub)
{
    const hf_request *request = &sub->request;

    if (request->status != HF_OK)
        return HF__VOTE_FAILED;
    switch (request->verdict.answer) {
    case HF_GRANTED:
        if (hf__doubts_apply(sub->server, &sub->claim.id, sub->round->quorum.started_us))
            return HF__VOTE_VOID;
        return hf__server_votes(sub->server, NULL, 0) ? HF__VOTE_GRANTED : HF__VOTE_VOID;
    case HF_CONFLICTED:
        return HF__VOTE_CONFLICT;
    default:
        return HF__VOTE_REFUSED;
    }
}

static void attempt_done(hf_request *request)
{
    hf__server_request *sub = request->owner;

    hf__server_on_done(sub->server, request->status, request->deadline_us);
    hf__round_count_vote(sub, vote_of(sub));
}

/* ---- starting the operation ---- */

void hf__redlock_attempt(hf__redlock *store, hf_request *request)
{
    hf__round *round = hf__round_refuse_long_lease(store, request) ? NULL : hf__round_new(store, request, evaluate);
    int64_t    now_us;

    if (round == NULL)
        return;
    round->on_raised = on_raised;
    round->on_undone = on_undone;
    now_us = round->quorum.started_us;
    if (request->attempt.queue && !hf__redlock_waiters_begin(store, request->claim))
        round->original.attempt.queue = false; /* out of memory: the waiter polls */
    for (size_t i = 0; i < store->count; i++)
        if (hf__server_may_send(&store->servers[i], now_us))
            prepare_attempt(round, i);
    round->sending = true;
    hf__round_send(round, round->quorum.contacted, round->original.driven);
    hf__quorum_unref(&round->quorum);
}
