/* SPDX-License-Identifier: MIT */
/* Confirms a grant with WAIT. See confirm.h. */
#include "stores/redis/locks/confirm.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/request.h"
#include "base/time/clock.h"
#include "stores/redis/locks/wait_batch.h"

#define REPEATS_MAX 4
#define RECOUNT_MIN_MS 500 /* the time that a request must have left to be repeated after a whole wait */

struct hf__confirm {
    hf__wait_member  member;
    hf__operation   *op; /* NULL if it has completed and only the batch is pending */
    hf__redis       *store;
    hf__node        *node;       /* this reference keeps the wait pool alive */
    atomic_int       pending;    /* the command's reply, and the outcome of a batch that it has joined */
    uint64_t         generation; /* the connection that delivered that reply */
    bool             resend;     /* the command must be sent again */
    bool             has_waited; /* one batch has sat out most of this operation's timeout */
    unsigned         repeats;
    int64_t          waited_ms;
    hf__wait_outcome outcome;
    hf_request       undo;

    void (*complete)(hf__operation *op);
};

bool hf__confirm_applies(const hf__redis *store, const hf_request *request)
{
    if (store->config.replicas == 0)
        return false;
    if (request->verb == HF_VERB_RENEW) /* the caller of hf_renew() drives its request, and the renewer does not */
        return (request->driven || request->claim != NULL) && request->renew.renewals[0].lease_ms > 0 &&
               (store->config.replicas > 0 || atomic_load(&store->has_met_replicas));
    return request->verb == HF_VERB_ATTEMPT || request->verb == HF_VERB_DETACH || hf__request_completes(request);
}

bool hf__confirm_is_needed(const hf__operation *op)
{
    return hf__confirm_applies(op->store, op->request) && hf__node_confirms(op->routed.node, &op->store->config);
}

static void confirm_free(hf__confirm *confirm)
{
    hf__wait_entry_put(confirm->member.entry);
    confirm->store->router->ops->unref(confirm->node);
    free(confirm);
}

static void finish(hf__confirm *confirm)
{
    hf__operation *op = confirm->op;
    void (*complete)(hf__operation *op) = confirm->complete;

    hf__request_set_unconfirmed(op->request, op->request->status == HF_ENOQUORUM);
    confirm_free(confirm);
    complete(op);
}

/* ---- the rule ---- */

static bool takes_census(const hf__confirm *confirm)
{
    return confirm->store->config.replicas == HF__REPLICAS_REPORTED;
}

static int awaited(const hf__confirm *confirm)
{
    return takes_census(confirm) ? hf__census_awaited(&confirm->outcome.census) : confirm->store->config.replicas;
}

static int least(const hf__confirm *confirm)
{
    return takes_census(confirm) ? hf__census_least(&confirm->outcome.census) : confirm->store->config.replicas;
}

static bool has_timed_out(const hf__confirm *confirm)
{
    return confirm->outcome.confirmed < confirm->outcome.asked;
}

/* Another member of the batch has had less time. */
static bool was_cut_short(const hf__confirm *confirm)
{
    return confirm->outcome.wait_ms < confirm->member.limit_ms / 2;
}

/* A replica may have died since the census. A caller that waits repeats its attempt anyway. */
static bool is_worth_recounting(const hf__confirm *confirm)
{
    const hf_request *request = confirm->op->request;

    return takes_census(confirm) && !confirm->has_waited &&
           !(request->verb == HF_VERB_ATTEMPT && request->attempt.queue) &&
           hf__ms_until(request->deadline_us, hf__now_us()) >= RECOUNT_MIN_MS;
}

/* Whether another batch may bring the confirmations that are missing. */
static bool is_worth_repeating(const hf__confirm *confirm)
{
    int64_t now_us = hf__now_us();

    if (confirm->repeats == REPEATS_MAX || now_us >= confirm->op->request->deadline_us)
        return false;
    if (confirm->outcome.err.status != HF_OK)
        return now_us >= confirm->outcome.deadline_us;
    return !has_timed_out(confirm) || was_cut_short(confirm) || is_worth_recounting(confirm);
}

/* ---- unconfirmed grants ---- */

static const char *change_of(const hf_request *request)
{
    if (request->verb == HF_VERB_ATTEMPT)
        return request->verdict.answer == HF_MARKED ? "found marked" : "granted";
    if (request->verb == HF_VERB_RENEW)
        return "renewed";
    return request->verb == HF_VERB_RELEASE ? "marked done" : "detached";
}

static const char *advice_of(const hf__confirm *confirm)
{
    if (!takes_census(confirm))
        return "check the replicas, or change replicas-timeout= or replicas= in the URL";
    if (confirm->outcome.census.is_bound)
        return "without INFO, a replica or a backup that has left counts for an hour, so give the user +info, or set "
               "replicas= in the URL";
    return "check the replicas and any tool that copies the data, or set replicas-timeout= or replicas= in the URL";
}

/* `fate` says what happens to the grant. */
static void fail(hf__confirm *confirm, const char *fate)
{
    const hf__wait_outcome *outcome = &confirm->outcome;
    hf_request             *request = confirm->op->request;
    const char             *what = change_of(request);
    char                    address[160];

    memset(&request->verdict, 0, sizeof request->verdict);
    hf__multiplexer_address(confirm->member.entry->mux, address, sizeof address);
    if (outcome->err.status != HF_OK)
        request->status = hf__fail(&request->err, outcome->err.status, "%s by %s, but not confirmed by replicas: %s",
                                   what, address, outcome->err.text);
    else
        request->status = hf__fail(&request->err, HF_ENOQUORUM,
                                   "%s by %s, but only %d of %d replicas confirmed it in %" PRId64 " ms; %s; %s", what,
                                   address, outcome->confirmed, MAX(awaited(confirm), outcome->census.online),
                                   confirm->waited_ms, fate, advice_of(confirm));
    finish(confirm);
}

static void undone(hf_request *undo)
{
    fail(undo->owner, undo->status == HF_OK ? "undone" : "it will be undone later");
}

/* The attempt already has its reply, so a release on another connection cannot overtake it. */
static void undo(hf__confirm *confirm)
{
    hf_request          *request = confirm->op->request;
    const hf_once_terms *once = request->claim->once;
    hf_store            *store = &confirm->store->base;

    confirm->undo = (hf_request){.verb = HF_VERB_RELEASE,
                                 .deadline_us = request->deadline_us,
                                 .claim = request->claim,
                                 .release.try_end = once != NULL && once->counted ? HF_TRY_UNUSED : HF_TRY_NONE,
                                 .done = undone,
                                 .owner = confirm};
    store->ops->begin(store, &confirm->undo);
}

static void give_up(hf__confirm *confirm)
{
    const hf_request *request = confirm->op->request;

    if (request->verb != HF_VERB_ATTEMPT || request->verdict.answer != HF_GRANTED ||
        confirm->outcome.err.status == HF_EUNREACHABLE)
        fail(confirm, "a failover may lose it");
    else if (request->attempt.queue) /* the caller retries, and a late release would remove its next grant */
        fail(confirm, "released after the wait");
    else
        undo(confirm);
}

/* ---- replies ---- */

static void repeat(hf__confirm *confirm)
{
    confirm->repeats++;
    confirm->has_waited |= has_timed_out(confirm) && !was_cut_short(confirm);
    confirm->member.at_least = has_timed_out(confirm) ? 0 : awaited(confirm);
    hf__routed_send(&confirm->op->routed, NULL, false);
}

static void judge(hf__confirm *confirm)
{
    hf__wait_outcome *outcome = &confirm->outcome;

    if (outcome->err.status == HF_OK && outcome->generation != confirm->generation)
        hf__fail(&outcome->err, HF_EUNREACHABLE, "the connection was lost");
    bool is_valid = outcome->err.status == HF_OK;
    bool suffices = is_valid && outcome->confirmed >= least(confirm);

    confirm->waited_ms += has_timed_out(confirm) ? outcome->wait_ms : 0;
    if (suffices && (outcome->confirmed >= awaited(confirm) || !is_worth_repeating(confirm)))
        finish(confirm);
    else if (is_worth_repeating(confirm))
        repeat(confirm);
    else
        give_up(confirm);
}

static void count_reply(hf__confirm *confirm)
{
    if (atomic_fetch_sub(&confirm->pending, 1) > 1)
        return;
    if (confirm->op == NULL) {
        confirm_free(confirm);
    } else if (confirm->resend) {
        confirm->resend = false;
        hf__routed_send(&confirm->op->routed, NULL, false);
    } else {
        judge(confirm);
    }
}

static void on_outcome(hf__wait_member *member, const hf__wait_outcome *outcome)
{
    hf__confirm *confirm = (hf__confirm *)member;

    confirm->outcome = *outcome;
    count_reply(confirm);
}

bool hf__confirm_on_reply(hf__confirm *confirm)
{
    const hf_request *request = confirm->op->request;
    bool written = request->status == HF_OK && (request->verdict.answer == HF_GRANTED ||
                                                request->verdict.answer == HF_MARKED || request->verdict.found);

    confirm->generation = hf__multiplexer_generation(confirm->member.entry->mux);
    hf__request_set_unconfirmed(confirm->op->request, written);
    if (!written)
        confirm->op = NULL;
    count_reply(confirm);
    return written;
}

void hf__confirm_resend(hf__confirm *confirm)
{
    confirm->resend = true;
    count_reply(confirm);
}

void hf__confirm_abandon(hf__operation *op)
{
    hf__confirm *confirm = op->confirm;

    op->confirm = NULL;
    op->wait_mux = NULL;
    confirm->op = NULL;
    count_reply(confirm);
}

/* ---- sending ---- */

/* Leaves time for the reply, and to release the grant if it is not confirmed. */
static void on_join(hf__wait_member *member)
{
    hf__confirm *confirm = (hf__confirm *)member;
    int64_t      reply_us = hf__now_us() + hf__multiplexer_round_trip_us(confirm->node->mux);
    int64_t      left_ms = hf__ms_until(confirm->op->request->deadline_us, reply_us) * 3 / 4;
    int64_t      limit_ms = MIN(left_ms, confirm->store->config.replicas_timeout_ms);

    member->limit_ms = MAX(confirm->has_waited ? limit_ms / 3 : limit_ms, 1); /* WAIT treats 0 as no timeout */
    atomic_fetch_add(&confirm->pending, 1);
}

static hf__confirm *confirm_new(hf__operation *op, void (*complete)(hf__operation *op))
{
    hf__confirm    *confirm = calloc(1, sizeof *confirm);
    hf__wait_entry *entry = confirm != NULL ? hf__wait_pool_get(op->routed.node->wait_pool) : NULL;

    if (entry == NULL) {
        free(confirm);
        return NULL;
    }
    confirm->member = (hf__wait_member){.entry = entry, .on_join = on_join, .on_outcome = on_outcome};
    confirm->op = op;
    confirm->complete = complete;
    confirm->store = op->store;
    confirm->node = op->routed.node;
    confirm->store->router->ops->ref(confirm->node);
    return confirm;
}

hf__multiplexer *hf__confirm_prepare(hf__operation *op, void (*complete)(hf__operation *op))
{
    if (op->confirm == NULL && (op->confirm = confirm_new(op, complete)) == NULL)
        return NULL;
    atomic_store(&op->confirm->pending, 1);
    hf__wait_batch_enlist(&op->routed.command, &op->confirm->member);
    return op->wait_mux = op->confirm->member.entry->mux;
}
