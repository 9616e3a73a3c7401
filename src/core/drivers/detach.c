/* SPDX-License-Identifier: MIT */
/* The requests of hf_detach() and hf_attach(), and their effect on the client's grants. */
#include "core/drivers/detach.h"

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/grants/accessors.h"
#include "core/grants/held_grant.h"
#include "core/machines/release.h"

static int fail_lost(const hf_lock *lock, hf_error *err)
{
    char name[HF_SHOWN_NAME];

    return hf__fail(err, HF_LOST,
                    "the grant of \"%s\" has ended: it expired, or was released or broken, or is not in the store %s",
                    hf__name_show(lock->name, lock->name_len, name, sizeof name), lock->client->url);
}

/* Returns HF_OK if the store has the grant, HF_LOST if not, or a failure. */
static int ask_store(const hf_lock *lock, hf_request *request, hf_error *err)
{
    hf_client *client = lock->client;
    int64_t    begun_us = hf__now_us();

    hf__client_unlock(client);
    hf__call(client, request, NULL, NULL);
    hf__client_lock(client);
    if (request->status == HF_OK)
        return request->verdict.found ? HF_OK : fail_lost(lock, err);
    client->stats.server_errors++;
    hf__client_name_timeout(client, begun_us, &request->err);
    if (err != NULL)
        *err = request->err;
    return request->status;
}

static int check_detachable(hf__held_grant *held, hf_error *err)
{
    if (hf__held_grant_is_lost(held, hf__now_us()))
        return hf__fail(err, HF_LOST, "the grant has ended");
    if (hf__held_grant_all_levels(held) > 1)
        return hf__fail(err, HF_EINVALID, "a re-entered grant cannot become a token; release its inner levels first");
    if (held->min_hold_ms > 0 || held->hold_until_us != HF_NEVER_US)
        return hf__fail(err, HF_EUNSUPPORTED,
                        "a token has no minimum or maximum hold, because no process keeps its time; use its lease");
    if (held->pending_downgrade)
        return hf__fail(err, HF_EUNREACHABLE, "the store has not confirmed the downgrade of this grant yet");
    return HF_OK;
}

/* The store has detached `claim`. Meanwhile the grant may have been lost, or released by another thread. */
static int on_detached(hf__held_grant *held, const hf_claim *claim, char token[HF_TOKEN_SIZE], hf_error *err)
{
    if (held->state == HF__GRANT_RELEASED)
        return hf__fail(err, HF_NOT_OWNER, "another thread has released the grant");
    if (!held->attached)
        held->claim.origin = held->client->env.client;
    held->claim.detached = true;
    held->claim.cookie = claim->cookie;
    held->claim.lease_ms = claim->lease_ms;
    if (hf__held_grant_is_lost(held, hf__now_us()))
        return hf__fail(err, HF_LOST, "the grant ended before the store's reply came");
    hf__token_format(token, &held->claim, held->issue, held->not_after_us);
    hf__release_forget(held);
    return HF_OK;
}

/* The request has a copy of the claim, because a renewal or a release may run beside it. */
static int detach_grant(hf__held_grant *held, hf_lock *lock, int64_t lease_ms, char token[HF_TOKEN_SIZE], hf_error *err)
{
    hf_claim   claim = held->claim;
    hf_request request = {.verb = HF_VERB_DETACH, .claim = &claim};
    int        status;

    claim.note = lock->note;
    if (lease_ms > 0)
        claim.lease_ms = lease_ms;
    request.deadline_us = hf__after_ms(hf__now_us(), lock->client->server_timeout_ms);
    hf__held_grant_note_request(held, claim.lease_ms, request.deadline_us);
    held->detaching = true;
    status = ask_store(lock, &request, err);
    held->detaching = false;
    if (status == HF_LOST)
        hf__held_grant_set_lost(held);
    return status == HF_OK ? on_detached(held, &claim, token, err) : status;
}

int hf__detach(hf_lock *lock, int64_t lease_ms, char token[HF_TOKEN_SIZE], hf_error *err)
{
    hf__held_grant *held = hf__caller_grant(lock);
    int             status;

    if (held == NULL || held->detaching)
        return hf__fail(err, HF_NOT_OWNER, "the calling owner holds nothing through this handle");
    if ((status = check_detachable(held, err)) != HF_OK)
        return status;
    status = detach_grant(hf__held_grant_ref(held), lock, lease_ms, token, err);
    hf__held_grant_unref(held);
    return status;
}

static int attach_grant(hf__held_grant *held, hf_lock *lock, hf_error *err)
{
    hf_request request = {.verb = HF_VERB_ATTACH, .claim = &held->claim};
    int64_t    sent_us = hf__now_us();
    int        status;

    request.deadline_us = hf__after_ms(sent_us, lock->client->server_timeout_ms);
    hf__held_grant_note_request(held, 0, request.deadline_us); /* only the reply tells the lease */
    if ((status = ask_store(lock, &request, err)) != HF_OK)
        return status;
    if (hf__held_grant_deadline(held, request.verdict.lease_ms, sent_us) <= hf__now_us())
        return fail_lost(lock, err);
    request.verdict.fence = held->claim.fence;
    hf__held_grant_note_request(held, request.verdict.lease_ms, request.deadline_us);
    if (!hf__held_grant_activate(held, &request.verdict, sent_us, hf__now_us()))
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a grant");
    lock->occupied = true;
    return HF_OK;
}

int hf__attach(hf_lock *lock, const hf__token *token, hf_grant *grant, hf_error *err)
{
    hf__held_grant *held = hf__held_grant_new(lock, lock->number, NULL);
    int             status;

    if (held == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a claim");
    held->attached = held->claim.detached = true;
    held->claim.id = token->claim.id;
    held->claim.origin = token->claim.origin;
    held->claim.cookie = token->claim.cookie;
    held->claim.fence = token->claim.fence;
    held->issue = token->issue;
    held->not_after_us = token->not_after_us;
    status = attach_grant(held, lock, err);
    if (status != HF_OK)
        hf__held_grant_unref(held);
    else if (grant != NULL)
        hf__held_grant_describe(held, hf__now_us(), grant);
    return status;
}
