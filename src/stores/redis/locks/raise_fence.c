/* SPDX-License-Identifier: MIT */
/* For Redlock: raises a server's fence to the one that another server issued for the same claim. */
#include <stdio.h>
#include <string.h>

#include "stores/redis/connection/errors.h"
#include "stores/redis/locks/operation.h"
#include "stores/redis/protocol/reply.h"

static void on_reply(hf__operation *op, const redisReply *reply)
{
    hf_request *request = op->request;
    int64_t     raised = hf__reply_number(reply, -1);

    memset(&request->verdict, 0, sizeof request->verdict);
    if (raised < 0)
        request->status = hf__reply_unexpected(op->routed.node->mux, &request->err);
    request->verdict.found = raised == 1;
}

void hf__redis_raise(hf_store *base, hf_request *request, int64_t fence)
{
    hf__redis      *store = (hf__redis *)base;
    const hf_claim *claim = request->claim;
    bool            plain = store->config.layout == HF__LAYOUT_PLAIN;
    bool            reader = claim->kind == HF_KIND_RW && claim->mode == HF_MODE_SHARED;
    hf__operation  *op = hf__operation_new(store, request, on_reply, NULL, 2);
    char            field[HF__TOKEN_TEXT + sizeof ":write"];

    if (op == NULL)
        return;
    if (plain)
        hf__plain_token(store, claim, field);
    else
        snprintf(field, sizeof field, "%s%s", op->owner, claim->kind == HF_KIND_RW && !reader ? ":write" : "");
    hf__operation_script(op, &hf__script_raise_fence, reader ? 3 : 2, 4);
    hf__operation_lock_key(op);
    hf__operation_key(op, plain ? HF__TOKEN_PLAIN : HF__TOKEN);
    if (reader)
        hf__operation_reader_key(op);
    hf__resp_text(&op->text, field);
    hf__resp_number(&op->text, fence);
    hf__resp_number(&op->text, store->config.fence_keep_ms);
    hf__resp_text(&op->text, plain ? "1" : "0");
    hf__operation_send(op);
}
