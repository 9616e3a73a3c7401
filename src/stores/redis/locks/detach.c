/* SPDX-License-Identifier: MIT */
/* The detach and attach operations. A grant is not tied to a connection, so both are renewals that report the lease.
 * A renewal that replicas must confirm takes the same path. */
#include "stores/redis/connection/errors.h"
#include "stores/redis/locks/renew_command.h"
#include "stores/redis/protocol/reply.h"

static void on_reply(hf__operation *op, const redisReply *reply)
{
    hf_request *request = op->request;
    int64_t     left_ms = hf__reply_number(reply, -1);

    if (left_ms < 0) {
        request->status = hf__reply_unexpected(op->routed.node->mux, &request->err);
        return;
    }
    request->verdict.found = left_ms > 0;
    request->verdict.lease_ms = left_ms < HF_LEASE_MAX_MS ? left_ms : HF_LEASE_MAX_MS;
    if (request->verb != HF_VERB_RENEW)
        return;
    hf_renewal *renewal = request->renew.renewals;
    renewal->answer = left_ms == 0 ? HF_RENEWAL_GONE : renewal->lease_ms > 0 ? HF_RENEWAL_RENEWED : HF_RENEWAL_HELD;
}

static void compose(hf__operation *op)
{
    hf_claim                *claim = op->request->claim;
    bool                     detaches = op->request->verb == HF_VERB_DETACH;
    bool                     renews = op->request->verb == HF_VERB_RENEW;
    const hf_renewal         renewal = {.claim = claim, .lease_ms = detaches ? claim->lease_ms : 0};
    const hf__renew_command *nested = hf__renew_command_of(op->store, claim);

    hf__operation_script(op, &hf__script_detach, nested->keys, nested->args + 4);
    nested->write(&op->text, op->store, op->name, op->name_len, renews ? op->request->renew.renewals : &renewal);
    hf__resp_text(&op->text, nested->script->name);
    hf__resp_text(&op->text, detaches ? op->store->client_info.value.bytes : "");
    hf__resp_number(&op->text, renews);
    hf__resp_number(&op->text, hf__operation_is_unconfirmed(op));
}

void hf__redis_detach(hf__redis *store, hf_request *request)
{
    hf__operation *op = hf__operation_new(store, request, on_reply, compose, 6);

    if (op != NULL)
        hf__operation_send(op);
}
