/* SPDX-License-Identifier: MIT */
/*
 * Takes an operation from building its command to completing its request. One allocation holds the operation, its
 * key and its command. It may complete on another thread before hf__operation_send() returns.
 */
#include "stores/redis/locks/operation.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/redis/locks/confirm.h"
#include "stores/redis/protocol/reply.h"

/* Initial space for the command, which grows if necessary. With a 20-byte name an operation stays below 1,032 bytes,
 * the largest size that malloc() caches per thread. A larger one costs a search through the heap. */
#define FIXED_BYTES 160 /* header, owner and numbers */
#define KEY_BYTES 37    /* per key, without the name */

#define RECOUNTS_MAX 4
#define FAR_US (50 * HF_US_PER_MS)

static hf__multiplexer *mux_of(const hf__operation *op)
{
    return op->wait_mux != NULL ? op->wait_mux : op->routed.node->mux;
}

void hf__operation_free(hf__operation *op)
{
    hf__routed_finish(&op->routed);
    hf__buffer_finish(&op->text);
    hf__buffer_finish(&op->eval);
    free(op);
}

/* The core may free the request, and a driver the operation, as soon as they see the completion. */
static void complete(hf__operation *op)
{
    hf_request  *request = op->request;
    atomic_bool *finished = op->driven ? &op->routed.finished : NULL;

    if (finished == NULL)
        hf__operation_free(op);
    hf__redis_complete(request, request->status, finished);
}

static void operation_done(hf__command *command, redisReply *reply, const hf_error *err);

static void set_command(hf__operation *op, const hf__buffer *text)
{
    op->routed.command = (hf__command){.text = text->bytes,
                                       .len = text->failed ? 0 : text->len,
                                       .deadline_us = op->request->deadline_us,
                                       .done = operation_done,
                                       .owner = op,
                                       .is_release = op->request->verb == HF_VERB_RELEASE,
                                       .is_undo = op->is_undo};
}

static void build_command(hf__operation *op)
{
    op->confirms = hf__confirm_is_needed(op);
    if (op->compose != NULL)
        op->compose(op);
}

/* Rebuilds the command for another node, which has a different clock, or for a confirmation. */
static void compose_again(hf__routed_command *routed)
{
    hf__operation *op = routed->command.owner;

    op->text.len = 0;
    hf__buffer_finish(&op->eval);
    build_command(op);
    set_command(op, &op->text);
    op->sent_us = hf__now_us();
}

/* Returns true if the command is being sent again. Without the source, it follows a command that has it. */
static bool resend_after_noscript(hf__operation *op)
{
    if (op->eval.len > 0)
        return false;
    if (op->met_noscript || hf__multiplexer_take_reload(mux_of(op), op->script, op->sent_us))
        hf__resp_eval(&op->eval, &op->text, op->script);
    if (op->eval.failed)
        return false;
    op->met_noscript = true;
    set_command(op, op->eval.len > 0 ? &op->eval : &op->text);
    if (op->confirm != NULL)
        hf__confirm_resend(op->confirm);
    else
        hf__routed_send(&op->routed, NULL, false);
    return true;
}

/* Returns true if the script has not ruled out replicas, and the command is being sent again. */
static bool resend_after_recount(hf__operation *op, const redisReply *reply)
{
    hf__replicas *replicas = &op->routed.node->endpoint.replicas;
    bool          are_hidden = hf__reply_cannot_see_replicas(reply);

    if (!(are_hidden || hf__reply_finds_replicas(reply)) || op->compose == NULL || op->recounts++ == RECOUNTS_MAX)
        return false;
    atomic_store(are_hidden ? &replicas->are_hidden : &replicas->are_connected, true);
    compose_again(&op->routed);
    return !op->text.failed && hf__routed_resend(&op->routed);
}

/* Returns true, and frees the reply, if the command is being sent again. */
static bool retry(hf__operation *op, redisReply *reply, const hf_error *err)
{
    bool resent = hf__reply_is_noscript(reply) && resend_after_noscript(op);

    if (!resent && op->confirm != NULL && (reply == NULL || reply->type == REDIS_REPLY_ERROR))
        hf__confirm_abandon(op);
    if (!resent && !resend_after_recount(op, reply))
        return hf__routed_retry(&op->routed, reply, err);
    freeReplyObject(reply);
    return true;
}

static void operation_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    hf__operation *op = command->owner;
    hf_request    *request = op->request;

    if (retry(op, reply, err))
        return;
    if (hf__node_confirms(op->routed.node, &op->store->config))
        atomic_store(&op->store->has_met_replicas, true);
    if (reply == NULL) {
        request->err = *err;
        request->status = err->status;
    } else if (reply->type == REDIS_REPLY_ERROR) {
        request->status = op->routed.router->ops->error(mux_of(op), reply, &request->err);
        if (request->status == HF_EREFUSED && op->on_refusal != NULL)
            op->on_refusal(op);
    } else {
        request->status = HF_OK;
        op->on_reply(op, reply);
    }
    if (reply != NULL)
        freeReplyObject(reply);
    if (op->confirm == NULL || !hf__confirm_on_reply(op->confirm))
        complete(op);
}

static hf__multiplexer *prepare(hf__routed_command *routed)
{
    hf__operation *op = routed->command.owner;

    return op->confirms ? hf__confirm_prepare(op, complete) : routed->node->mux;
}

static void fail_request(hf_request *request)
{
    hf__redis_complete(request, hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for a command"), NULL);
}

/* Whether the lock's key differs from its name. */
static bool has_key(const hf__redis *store, const hf_claim *claim)
{
    return store->prefix_len > 0 ||
           (store->config.cluster && hf__layout_needs_escape("", 0, claim->name, claim->name_len));
}

hf__operation *hf__operation_new(hf__redis *store, hf_request *request, hf__reply_handler *on_reply,
                                 void (*compose)(hf__operation *op), size_t keys)
{
    const hf_claim *claim = request->claim;
    hf__buffer      key = {.bytes = NULL};
    bool            ok = !has_key(store, claim) || hf__redis_lock_key(store, claim, &key);
    size_t          capacity = FIXED_BYTES + keys * (KEY_BYTES + (key.len > 0 ? key.len : claim->name_len));
    hf__operation  *op = ok ? malloc(sizeof *op + key.len + capacity) : NULL;

    if (op == NULL) {
        hf__buffer_finish(&key);
        fail_request(request);
        return NULL;
    }
    memset(op, 0, sizeof *op);
    op->store = store;
    op->request = request;
    op->on_reply = on_reply;
    op->compose = compose;
    op->routed.compose = compose != NULL ? compose_again : NULL;
    op->routed.prepare = prepare;
    op->driven = request->driven && !store->config.is_redlock_server;
    op->routed.driven = request->driven;
    op->name = claim->name;
    op->name_len = claim->name_len;
    if (key.len > 0) {
        memcpy(op->storage, key.bytes, key.len);
        op->name = op->storage;
        op->name_len = key.len;
    }
    hf__routed_init(&op->routed, store->router, op->name, op->name_len);
    op->text = (hf__buffer){.bytes = op->storage + key.len, .capacity = capacity, .borrowed = true};
    hf__buffer_finish(&key);
    hf__redis_owner(store, claim, op->owner);
    request->store_data = op;
    return op;
}

void hf__operation_script(hf__operation *op, const hf__script *script, size_t keys, size_t args)
{
    op->script = script;
    hf__resp_script(&op->text, script, keys, args);
}

void hf__operation_lock_key(hf__operation *op)
{
    hf__resp_bytes(&op->text, op->name, op->name_len);
}

void hf__operation_key(hf__operation *op, const char *prefix)
{
    hf__resp_prefix(&op->text, prefix, op->name, op->name_len);
}

/* A leading "+" makes the scripts use both PUBLISH and SPUBLISH. */
void hf__operation_channel(hf__operation *op, const char *word)
{
    char flagged[48];

    if (op->store->config.cluster)
        snprintf(flagged, sizeof flagged, "+%s", word);
    hf__operation_key(op, op->store->config.cluster ? flagged : word);
}

void hf__operation_suffix_key(hf__operation *op, const char *suffix)
{
    hf__resp_suffix(&op->text, op->name, op->name_len, suffix);
}

void hf__operation_tombstone_key(hf__operation *op)
{
    hf__resp_tombstone(&op->text, op->name, op->name_len, &op->request->claim->id);
}

void hf__operation_reader_key(hf__operation *op)
{
    hf__resp_reader(&op->text, op->name, op->name_len, op->owner);
}

static void write_uuid(const hf__redis *store, const hf_claim *claim, char uuid[HF__UUID_TEXT])
{
    if (claim->detached)
        hf__layout_uuid(&claim->origin, uuid);
    else
        memcpy(uuid, store->client_info.uuid, HF__UUID_TEXT);
}

void hf__redis_owner(const hf__redis *store, const hf_claim *claim, char owner[HF__OWNER_TEXT])
{
    write_uuid(store, claim, owner);
    hf__layout_owner_end(claim, owner);
}

void hf__plain_token(const hf__redis *store, const hf_claim *claim, char token[HF__TOKEN_TEXT])
{
    char *uuid = stpcpy(token, "holdfast:");

    write_uuid(store, claim, uuid);
    uuid[HF__UUID_TEXT - 1] = ':';
    hf__id_hex(&claim->id, uuid + HF__UUID_TEXT);
}

int64_t hf__redis_keep_ms(const hf__redis *store)
{
    return store->config.fence_plain_counter ? 0 : store->config.fence_keep_ms;
}

int64_t hf__redis_fair_entry_ms(const hf__redis *store, const hf_claim *claim)
{
    return claim->lease_ms < store->config.fair_wait_ms ? claim->lease_ms : store->config.fair_wait_ms;
}

/* In a cluster the key would be in another slot than the lock, so each claim carries the client info in its note. */
hf__command *hf__redis_client_info_due(hf__redis *store, int64_t now_us, int64_t deadline_us)
{
    return store->config.cluster ? NULL : hf__client_info_due(&store->client_info, now_us, deadline_us);
}

/*
 * Far from the server, a NOSCRIPT reply costs more than sending the source once. If the reply to an attempt was lost,
 * a NOSCRIPT reply to its release may be lost too. A source with each such release would swamp a slow server.
 */
static void avoid_noscript(hf__operation *op)
{
    hf__multiplexer *mux = op->routed.node->mux;
    bool             follows_loss = op->request->verb == HF_VERB_RELEASE && op->request->release.unanswered;

    if (!op->send_source && (follows_loss || hf__multiplexer_round_trip_us(mux) >= FAR_US))
        op->send_source = hf__multiplexer_take_first_use(mux, op->script);
}

void hf__operation_send(hf__operation *op)
{
    hf__command *before;

    build_command(op);
    avoid_noscript(op);
    if (op->send_source)
        hf__resp_eval(&op->eval, &op->text, op->script);
    if (op->text.failed || op->eval.failed) {
        hf_request *request = op->request;
        hf__operation_free(op);
        fail_request(request);
        return;
    }
    op->sent_us = hf__now_us();
    before = hf__redis_client_info_due(op->store, op->sent_us, op->request->deadline_us);
    set_command(op, op->send_source ? &op->eval : &op->text);
    hf__routed_send(&op->routed, before, op->request->driven);
}

bool hf__operation_is_unconfirmed(const hf__operation *op)
{
    return !op->confirms && hf__confirm_applies(op->store, op->request);
}

int64_t hf__operation_not_after(const hf__operation *op)
{
    return op->request->not_after_us + op->routed.router->ops->offset_us(op->routed.node);
}

/* store_data is NULL if begin() has already completed the request. */
void hf__operation_drive(hf_request *request)
{
    hf__operation *op = request->store_data;
    hf__router    *router;

    if (op == NULL)
        return;
    router = op->routed.router;
    router->ops->enter(router);
    do
        hf__multiplexer_drive(op->routed.driven_mux, &op->routed.finished, request->deadline_us);
    while (router->ops->resume(&op->routed));
    router->ops->exit(router);
    hf__operation_free(op);
}
