/* SPDX-License-Identifier: MIT */
/* The release operation. It removes a claim in any state, keeps a grant for a given time, downgrades a writer, or
 * records how the work of hf_once() has ended. */
#include <string.h>

#include "base/time/clock.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/locks/operation.h"
#include "stores/redis/protocol/reply.h"
#include "stores/shared/mark_rule.h"

static void on_reply(hf__operation *op, const redisReply *reply)
{
    hf_request *request = op->request;
    int64_t     found = hf__reply_number(reply, -1);
    bool        repeated = op->routed.repeats > 0 || op->routed.command.copied;

    memset(&request->verdict, 0, sizeof request->verdict);
    if (found != 0 && found != 1)
        request->status = hf__reply_unexpected(op->routed.node->mux, &request->err);
    /* An earlier copy may have removed the claim. A completion finds that out from its mark. */
    request->verdict.found = found == 1 || (found == 0 && repeated && !request->release.complete);
}

/* Until when, on the node's clock, an attempt may still arrive; 0 if none can. The core does not know about attempts
 * that the store repeated. Those expire within one server timeout. */
static int64_t late_until_us(const hf__operation *op)
{
    const hf_request *request = op->request;
    int64_t           until_us = request->release.unanswered ? hf__operation_not_after(op) : 0, ours_us;

    if ((hf__redis_cookie_read(request->claim) & HF__REDIS_COOKIE_REPEATED) == 0)
        return until_us;
    ours_us = hf__after_ms(hf__now_us() + hf__multiplexer_offset_us(op->routed.node->mux),
                           op->store->config.server_timeout_ms);
    return ours_us > until_us ? ours_us : until_us;
}

/* Appends the tombstone's expiry and the time for which to keep the grant. */
static void add_common_args(hf__operation *op)
{
    const hf_request *request = op->request;

    hf__resp_number(&op->text, late_until_us(op));
    hf__resp_number(&op->text, request->release.keep_ms > 0 ? request->release.keep_ms : 0);
}

static bool changes_mark(const hf_request *request)
{
    return request->release.complete || request->release.try_end != HF_TRY_NONE;
}

/* Whether a mutex's release can leave out its last keys and arguments. */
static bool has_defaults(const hf__operation *op)
{
    return !changes_mark(op->request) && op->request->release.keep_ms <= 0 && late_until_us(op) == 0;
}

/* An undo, and a release that changes the mark, run `script` inside another one that has more arguments. */
static void begin_script(hf__operation *op, const hf__script *script, const hf__script *undo, size_t keys, size_t args)
{
    if (op->is_undo)
        hf__operation_script(op, undo, keys, args + 1);
    else if (changes_mark(op->request))
        hf__operation_script(op, &hf__script_release_once, keys + 1, args + 8);
    else
        hf__operation_script(op, script, keys, args);
}

static void add_last_keys(hf__operation *op)
{
    hf__operation_key(op, HF__HOLDERS);
    hf__operation_tombstone_key(op);
    if (changes_mark(op->request))
        hf__resp_mark(&op->text, op->name, op->name_len);
}

static void add_last_args(hf__operation *op, const hf__script *script)
{
    const hf_request *request = op->request;
    const hf_claim   *claim = request->claim;

    add_common_args(op);
    if (!changes_mark(request))
        return;
    hf__resp_text(&op->text, script->name);
    hf__resp_digest(&op->text, claim->once->digest);
    hf__resp_number(&op->text, claim->fence);
    hf__resp_number(&op->text, claim->once->keep_ms);
    hf__client_info_write(&op->store->client_info, &op->text, "",
                          request->release.note != NULL ? request->release.note : claim->note);
    hf__resp_bytes(&op->text, hf__mark_result(request), hf__mark_result_len(request));
    hf__resp_text(&op->text, request->release.complete                   ? "done"
                             : request->release.try_end == HF_TRY_FAILED ? "failed"
                                                                         : "unused");
    hf__resp_number(&op->text, hf__operation_is_unconfirmed(op));
}

static void compose_mutex(hf__operation *op)
{
    int64_t wait_ms = hf__redis_fair_entry_ms(op->store, op->request->claim);
    bool    brief = has_defaults(op);
    bool    with_wait = !brief || wait_ms != HF__FAIR_WAIT_MS || op->store->config.cluster;

    begin_script(op, &hf__script_release_mutex, &hf__script_undo_mutex, brief ? 4 : 6,
                 2 + (with_wait ? 1U : 0U) + (brief ? 0U : 2U));
    hf__operation_lock_key(op);
    hf__operation_key(op, HF__WAKE);
    hf__operation_key(op, HF__QUEUE);
    hf__operation_key(op, HF__SCORES);
    if (!brief)
        add_last_keys(op);
    hf__resp_bytes(&op->text, op->owner, HF__OWNER_TEXT - 1);
    hf__operation_channel(op, HF__CHANNEL_MUTEX);
    if (with_wait)
        hf__resp_number(&op->text, wait_ms);
    if (!brief)
        add_last_args(op, &hf__script_release_mutex);
}

static void compose_rw(hf__operation *op)
{
    const hf_request *request = op->request;

    begin_script(op, &hf__script_release_rw, &hf__script_undo_rw, request->claim->fair ? 6 : 5, 7);
    hf__operation_lock_key(op);
    hf__operation_key(op, HF__WAKE);
    hf__operation_reader_key(op);
    hf__operation_tombstone_key(op);
    hf__operation_key(op, HF__TOKEN);
    if (request->claim->fair)
        hf__operation_key(op, HF__SCORES);
    hf__resp_bytes(&op->text, op->owner, HF__OWNER_TEXT - 1);
    hf__operation_channel(op, HF__CHANNEL_RW);
    hf__resp_text(&op->text, request->claim->mode == HF_MODE_EXCLUSIVE ? "1" : "0");
    add_common_args(op);
    hf__resp_text(&op->text, request->release.to_shared ? "1" : "0");
    hf__resp_number(&op->text, request->claim->lease_ms);
}

static void compose_permits(hf__operation *op)
{
    const hf_claim *claim = op->request->claim;

    hf__operation_script(op, &hf__script_release_permits, claim->fair ? 6 : 5, 6);
    hf__operation_lock_key(op);
    hf__operation_suffix_key(op, HF__PERMITS);
    hf__operation_key(op, HF__WAKE);
    hf__operation_key(op, HF__HOLDERS);
    hf__operation_tombstone_key(op);
    if (claim->fair)
        hf__operation_key(op, HF__SCORES);
    hf__resp_bytes(&op->text, op->owner, HF__OWNER_TEXT - 1);
    hf__operation_channel(op, HF__CHANNEL_PERMITS);
    hf__resp_number(&op->text, claim->weight);
    add_common_args(op);
    hf__resp_bytes(&op->text, claim->id.bytes, sizeof claim->id.bytes);
}

static void compose_plain(hf__operation *op)
{
    bool brief = has_defaults(op);
    char token[HF__TOKEN_TEXT];

    hf__plain_token(op->store, op->request->claim, token);
    begin_script(op, &hf__script_release_plain, &hf__script_undo_plain, brief ? 2 : 4, brief ? 2 : 4);
    hf__operation_lock_key(op);
    hf__operation_key(op, HF__WAKE);
    if (!brief)
        add_last_keys(op);
    hf__resp_text(&op->text, token);
    hf__resp_bytes(&op->text, op->owner, HF__OWNER_TEXT - 1);
    if (!brief)
        add_last_args(op, &hf__script_release_plain);
}

static void compose(hf__operation *op)
{
    const hf_claim *claim = op->request->claim;

    if (op->store->config.layout == HF__LAYOUT_PLAIN)
        compose_plain(op);
    else if (claim->kind == HF_KIND_RW)
        compose_rw(op);
    else if (claim->kind == HF_KIND_SEMAPHORE)
        compose_permits(op);
    else
        compose_mutex(op);
    if (op->is_undo)
        hf__resp_number(&op->text, hf__operation_not_after(op));
}

static void release(hf__redis *store, hf_request *request, bool send_source, bool is_undo)
{
    hf__operation *op;

    /* An attempt for so many permits is never sent, so there is nothing to release. */
    if (request->claim->kind == HF_KIND_SEMAPHORE && request->claim->weight > HF__WEIGHT_MAX) {
        hf__redis_complete(request, HF_OK, NULL);
        return;
    }
    op = hf__operation_new(store, request, on_reply, compose, 8);
    if (op == NULL)
        return;
    if (request->claim->fair)
        hf__fair_entries_remove(&store->fair_entries, &request->claim->id);
    op->send_source = send_source;
    op->is_undo = is_undo;
    hf__operation_send(op);
}

void hf__redis_release(hf__redis *store, hf_request *request)
{
    release(store, request, false, false);
}

void hf__redis_undo(hf_store *store, hf_request *request, bool in_order)
{
    release((hf__redis *)store, request, in_order, true);
}
