/* SPDX-License-Identifier: MIT */
/* Confirms a grant with WAIT. See confirm.h. */
#include "stores/redis/locks/confirm.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/connection/wait_pool.h"

#define RECOUNT_MIN_MS 500 /* the time that a request must have left to be repeated */

struct hf__confirm {
    hf__operation   *op; /* NULL if it has completed and only WAIT is pending */
    hf__wait_pool   *wait_pool;
    hf__multiplexer *mux;
    hf__command      wait;
    hf__redis       *store;
    hf__node        *node; /* this reference keeps the wait pool alive */
    char             text[HF__RESP_SHORT];
    int64_t          wait_ms;
    atomic_int       pending;      /* outstanding replies */
    uint64_t         generation;   /* the connection that delivered the attempt's reply */
    bool             resend;       /* the attempt must be sent again */
    bool             is_repeat;    /* an earlier WAIT has counted too few replicas */
    bool             wait_replied; /* WAIT got a reply on that same connection */
    int64_t          confirmed;    /* number of replicas; -1 after an error */
    hf_error         err;          /* why WAIT failed */
    hf_request       undo;

    void (*complete)(hf__operation *op);
};

bool hf__confirm_applies(const hf__redis *store, const hf_request *request)
{
    if (store->config.replicas == 0)
        return false;
    if (request->verb == HF_VERB_RENEW) /* the caller of hf_renew() drives its request, and the renewer does not */
        return request->driven && request->count == 1 && request->renewals[0].lease_ms > 0 &&
               (store->config.replicas > 0 || atomic_load(&store->has_met_replicas));
    return request->verb == HF_VERB_ATTEMPT || request->verb == HF_VERB_DETACH || request->complete;
}

int hf__confirm_replicas(const hf__operation *op)
{
    return hf__confirm_applies(op->store, op->request) ? hf__node_replicas(op->routed.node, &op->store->config) : 0;
}

bool hf__confirm_begin(hf__operation *op, void (*complete)(hf__operation *op))
{
    hf__confirm *confirm = calloc(1, sizeof *confirm);

    if (confirm == NULL)
        return false;
    confirm->op = op;
    confirm->complete = complete;
    confirm->store = op->store;
    confirm->node = op->routed.node;
    confirm->wait_pool = confirm->node->wait_pool;
    confirm->mux = hf__wait_pool_get(confirm->wait_pool);
    if (confirm->mux == NULL) {
        free(confirm);
        return false;
    }
    confirm->store->router->ops->ref(confirm->node);
    op->confirm = confirm;
    op->wait_mux = confirm->mux;
    return true;
}

static void confirm_free(hf__confirm *confirm)
{
    hf__wait_pool_put(confirm->wait_pool, confirm->mux);
    confirm->store->router->ops->unref(confirm->node);
    free(confirm);
}

static void finish(hf__confirm *confirm)
{
    hf__operation *op = confirm->op;
    void (*complete)(hf__operation * op) = confirm->complete;

    confirm_free(confirm);
    complete(op);
}

/* ---- unconfirmed grants ---- */

static const char *change_of(const hf_request *request)
{
    if (request->verb == HF_VERB_ATTEMPT)
        return request->verdict.answer == HF_MARKED ? "found marked" : "granted";
    if (request->verb == HF_VERB_RENEW)
        return "renewed";
    return request->complete ? "marked done" : "detached";
}

/* `outcome` says what happened to the grant. */
static void fail(hf__confirm *confirm, const char *outcome)
{
    hf__operation *op = confirm->op;
    hf_request    *request = op->request;
    hf_error       cause = confirm->err;
    const char    *what = change_of(request);
    char           address[160];

    memset(&request->verdict, 0, sizeof request->verdict);
    hf__multiplexer_address(confirm->mux, address, sizeof address);
    if (confirm->confirmed < 0 && cause.status == HF_EREFUSED)
        request->status = hf__fail(&request->err, cause.status,
                                   "%s by %s, but not confirmed by replicas, because the server refuses the command "
                                   "WAIT; give the user +wait, or add replicas=0 to the URL to accept that a failover "
                                   "may lose locks and marks",
                                   what, address);
    else if (confirm->confirmed < 0)
        request->status = hf__fail(&request->err, cause.status, "%s by %s, but not confirmed by replicas: %s", what,
                                   address, cause.text);
    else
        request->status = hf__fail(&request->err, HF_ENOQUORUM,
                                   "%s by %s, but only %" PRId64 " of %d replicas confirmed it in %" PRId64
                                   " ms; %s; check the replicas, or set replicas-timeout= or replicas= in the URL",
                                   what, address, confirm->confirmed, op->replicas, confirm->wait_ms, outcome);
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
                                 .try_end = once != NULL && once->counted ? HF_TRY_UNUSED : HF_TRY_NONE,
                                 .done = undone,
                                 .owner = confirm};
    store->ops->begin(store, &confirm->undo);
}

/* ---- replies ---- */

/* A replica may have died since the script counted it. A caller that waits repeats its attempt anyway. */
static bool is_worth_recounting(const hf__confirm *confirm)
{
    const hf_request *request = confirm->op->request;

    return confirm->store->config.replicas == HF__REPLICAS_REPORTED && !confirm->is_repeat && confirm->confirmed >= 0 &&
           !(request->verb == HF_VERB_ATTEMPT && request->queue) &&
           hf__ms_until(request->deadline_us, hf__now_us()) >= RECOUNT_MIN_MS;
}

static void conclude(hf__confirm *confirm)
{
    hf__operation *op = confirm->op;
    hf_request    *request = op != NULL ? op->request : NULL;

    if (op == NULL) {
        confirm_free(confirm);
    } else if (!confirm->wait_replied) { /* the outcome is unknown */
        request->err = confirm->err;
        request->status = confirm->err.status;
        finish(confirm);
    } else if (confirm->resend) {
        confirm->resend = false;
        hf__routed_send(&op->routed, NULL, false);
    } else if (confirm->confirmed >= op->replicas) {
        finish(confirm);
    } else if (is_worth_recounting(confirm)) {
        confirm->is_repeat = true;
        hf__routed_send(&op->routed, NULL, false);
    } else if (request->verdict.answer != HF_GRANTED) {
        fail(confirm, "a failover may lose it");
    } else if (request->queue) { /* the caller retries, and a late release would remove its next grant */
        fail(confirm, "released after the wait");
    } else {
        undo(confirm);
    }
}

static void count_reply(hf__confirm *confirm)
{
    if (atomic_fetch_sub(&confirm->pending, 1) == 1)
        conclude(confirm);
}

static void wait_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    hf__confirm *confirm = command->owner;

    /* On a new connection, WAIT does not cover the attempt's write. */
    confirm->wait_replied = reply != NULL && confirm->generation == hf__multiplexer_generation(confirm->mux);
    if (reply == NULL)
        confirm->err = *err;
    else if (!confirm->wait_replied)
        hf__fail(&confirm->err, HF_EUNREACHABLE, "the connection was lost before replicas had confirmed");
    else if (reply->type == REDIS_REPLY_INTEGER)
        confirm->confirmed = reply->integer;
    else if (reply->type == REDIS_REPLY_ERROR)
        hf__reply_error(confirm->mux, reply, &confirm->err);
    else
        hf__reply_unexpected(confirm->mux, &confirm->err);
    if (reply != NULL)
        freeReplyObject(reply);
    count_reply(confirm);
}

bool hf__confirm_on_reply(hf__confirm *confirm)
{
    const hf_request *request = confirm->op->request;
    bool              written = request->status == HF_OK && (request->verdict.answer == HF_GRANTED ||
                                                request->verdict.answer == HF_MARKED || request->verdict.found);

    confirm->generation = hf__multiplexer_generation(confirm->mux);
    if (!written)
        confirm->op = NULL;
    count_reply(confirm);
    return written;
}

void hf__confirm_resend(hf__confirm *confirm)
{
    confirm->generation = hf__multiplexer_generation(confirm->mux);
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
static int64_t wait_ms(const hf__confirm *confirm)
{
    int64_t reply_us = hf__now_us() + hf__multiplexer_round_trip_us(confirm->node->mux);
    int64_t left_ms = hf__ms_until(confirm->op->request->deadline_us, reply_us) * 3 / 4;
    int64_t max_ms = confirm->op->store->config.replicas_timeout_ms;

    if (left_ms > max_ms)
        left_ms = max_ms;
    if (confirm->is_repeat)
        left_ms /= 3;
    return left_ms > 1 ? left_ms : 1; /* WAIT treats 0 as no timeout */
}

hf__command *hf__confirm_wait_command(hf__confirm *confirm)
{
    char    count[12], ms[24];
    int64_t limit_ms = wait_ms(confirm);

    confirm->wait_ms = (confirm->is_repeat ? confirm->wait_ms : 0) + limit_ms;
    snprintf(count, sizeof count, "%d", confirm->op->replicas);
    snprintf(ms, sizeof ms, "%" PRId64, limit_ms);
    confirm->wait = (hf__command){.text = confirm->text,
                                  .deadline_us = confirm->op->request->deadline_us,
                                  .done = wait_done,
                                  .owner = confirm,
                                  .blocks = true};
    confirm->wait.len = hf__resp_short(confirm->text, HF__WORDS("WAIT", count, ms));
    confirm->wait_replied = false;
    confirm->confirmed = -1;
    atomic_store(&confirm->pending, 2);
    return &confirm->wait;
}
