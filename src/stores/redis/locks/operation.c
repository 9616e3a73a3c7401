/* SPDX-License-Identifier: MIT */
/*
 * A verb: one command with a script, from its text to the completion of its request. It is one piece of memory, with
 * room for the command and the name. It may be done on another thread before hf__verb_send() returns.
 */
#include "stores/redis/locks/operation.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/id.h"
#include "stores/redis/locks/confirm.h"
#include "stores/redis/protocol/reply.h"

/* Mostly enough; the text takes more when it must. With a name of 20 bytes a verb is then below 1,032 bytes, the most
 * that malloc() keeps lists by size for: above that each one is a search through the heap. */
#define ROOM_FIXED 160 /* the head, owner, numbers */
#define ROOM_KEY 37    /* of a key, beside the name */

static hf__multiplexer *mux_of(const hf__verb *verb)
{
    return verb->wait_mux != NULL ? verb->wait_mux : verb->routed.node->mux;
}

void hf__verb_drop(hf__verb *verb)
{
    hf__routed_finish(&verb->routed);
    hf__text_finish(&verb->text);
    hf__text_finish(&verb->whole);
    free(verb);
}

/* The request is its owner's again; he may free it, and a driver the verb, as soon as he sees it. */
void hf__verb_complete(hf__verb *verb)
{
    hf_request  *request = verb->request;
    atomic_bool *finished = verb->driven ? &verb->routed.finished : NULL;

    if (finished == NULL)
        hf__verb_drop(verb);
    hf__redis_complete(request, request->status, finished);
}

static void verb_done(hf__command *command, redisReply *reply, const hf_error *err);

static void set_command(hf__verb *verb, const hf__text *text)
{
    verb->routed.command = (hf__command){.text = text->bytes,
                                       .len = text->failed ? 0 : text->len,
                                       .deadline_us = verb->request->deadline_us,
                                       .done = verb_done,
                                       .owner = verb,
                                       .is_release = verb->request->verb == HF_VERB_RELEASE};
}

/* For another node: its clock is another one. */
static void compose_again(hf__routed_command *routed)
{
    hf__verb *verb = routed->command.owner;

    verb->text.len = 0;
    hf__text_finish(&verb->whole);
    verb->compose(verb);
    set_command(verb, &verb->text);
    verb->sent_us = hf__now_us();
}

/* True: on its way again, with the script's text. */
static bool send_whole(hf__verb *verb)
{
    if (verb->whole.len > 0)
        return false;
    hf__resp_whole(&verb->whole, &verb->text, verb->script);
    if (verb->whole.failed)
        return false;
    if (verb->confirm != NULL)
        hf__confirm_again(verb->confirm);
    else
        hf__verb_resend(verb);
    return true;
}

void hf__verb_resend(hf__verb *verb)
{
    set_command(verb, &verb->whole);
    if (verb->confirm != NULL)
        hf__confirm_submit(verb->confirm, NULL, false);
    else
        hf__routed_send(&verb->routed, NULL, false);
}

static void verb_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    hf__verb   *verb = command->owner;
    hf_request *request = verb->request;

    if (hf__reply_is_noscript(reply) && send_whole(verb)) {
        freeReplyObject(reply);
        return;
    }
    if (verb->confirm != NULL)
        verb->routed.router->ops->learn(&verb->routed, reply); /* WAIT is on the same connection: it stays there */
    else if (hf__routed_retry(&verb->routed, reply, err))
        return;
    if (reply == NULL) {
        request->err = *err;
        request->status = err->status;
    } else if (reply->type == REDIS_REPLY_ERROR) {
        request->status = verb->routed.router->ops->error(mux_of(verb), reply, &request->err);
    } else {
        request->status = HF_OK;
        verb->answer(verb, reply);
    }
    if (reply != NULL)
        freeReplyObject(reply);
    if (verb->confirm == NULL || !hf__confirm_answered(verb->confirm))
        hf__verb_complete(verb);
}

static void fail_request(hf_request *request)
{
    hf__redis_complete(request, hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for a command"), NULL);
}

/* Whether the lock's key is not just its name. */
static bool has_key(const hf__redis *store, const hf_claim *claim)
{
    return store->prefix_len > 0 || (store->config.cluster && hf__layout_is_odd("", 0, claim->name, claim->name_len));
}

static bool key_of(const hf__redis *store, const hf_claim *claim, hf__text *key)
{
    return hf__layout_key(key, store->config.prefix, store->prefix_len, claim->name, claim->name_len,
                          store->config.cluster);
}

hf__verb *hf__verb_new(hf__redis *store, hf_request *request, hf__verb_answer *answer, void (*compose)(hf__verb *verb),
                       size_t keys)
{
    const hf_claim *claim = request->claim;
    hf__text        key = {.bytes = NULL};
    bool            whole = !has_key(store, claim) || key_of(store, claim, &key);
    size_t          room = ROOM_FIXED + keys * (ROOM_KEY + (key.len > 0 ? key.len : claim->name_len));
    hf__verb       *verb = whole ? malloc(sizeof *verb + key.len + room) : NULL;

    if (verb == NULL) {
        hf__text_finish(&key);
        fail_request(request);
        return NULL;
    }
    memset(verb, 0, sizeof *verb);
    verb->store = store;
    verb->request = request;
    verb->answer = answer;
    verb->compose = compose;
    verb->routed.compose = compose != NULL ? compose_again : NULL;
    verb->driven = request->driven && !store->config.is_member;
    verb->routed.driven = request->driven;
    verb->name = claim->name;
    verb->name_len = claim->name_len;
    if (key.len > 0) {
        memcpy(verb->room, key.bytes, key.len);
        verb->name = verb->room;
        verb->name_len = key.len;
    }
    hf__routed_init(&verb->routed, store->router, verb->name, verb->name_len);
    verb->text = (hf__text){.bytes = verb->room + key.len, .room = room, .borrowed = true};
    hf__text_finish(&key);
    memcpy(verb->owner, store->client_info.uuid, HF__UUID_TEXT - 1);
    hf__layout_owner_end(claim, verb->owner);
    request->store_data = verb;
    return verb;
}

void hf__verb_script(hf__verb *verb, const hf__script *script, size_t keys, size_t args)
{
    verb->script = script;
    hf__resp_script(&verb->text, script, keys, args);
}

void hf__verb_lock(hf__verb *verb)
{
    hf__resp_bytes(&verb->text, verb->name, verb->name_len);
}

void hf__verb_key(hf__verb *verb, const char *prefix)
{
    hf__resp_prefix(&verb->text, prefix, verb->name, verb->name_len);
}

/* The scripts publish in both ways where there is a "+" before it. */
void hf__verb_channel(hf__verb *verb, const char *word)
{
    char marked[48];

    snprintf(marked, sizeof marked, "+%s", word);
    hf__verb_key(verb, verb->store->config.cluster ? marked : word);
}

void hf__verb_suffix(hf__verb *verb, const char *suffix)
{
    hf__resp_suffix(&verb->text, verb->name, verb->name_len, suffix);
}

void hf__verb_dead(hf__verb *verb)
{
    hf__resp_dead(&verb->text, verb->name, verb->name_len, &verb->request->claim->id);
}

void hf__verb_reader(hf__verb *verb)
{
    hf__resp_reader(&verb->text, verb->name, verb->name_len, verb->owner);
}

void hf__plain_token(const hf__redis *store, const hf_claim *claim, char token[HF__TOKEN_TEXT])
{
    char hex[HF_ID_HEX];

    hf__id_hex(&claim->id, hex);
    snprintf(token, HF__TOKEN_TEXT, "holdfast:%s:%s", store->client_info.uuid, hex);
}

int64_t hf__redis_keep_ms(const hf__redis *store)
{
    return store->config.fence_plain_counter ? 0 : store->config.fence_keep_ms;
}

int64_t hf__redis_place_ms(const hf__redis *store, const hf_claim *claim)
{
    return claim->lease_ms < store->config.fair_wait_ms ? claim->lease_ms : store->config.fair_wait_ms;
}

/* In a cluster that key would be in a slot of its own: there a claim says itself who has it. */
hf__command *hf__redis_client_info_due(hf__redis *store, int64_t now_us, int64_t deadline_us)
{
    return store->config.cluster ? NULL : hf__client_info_due(&store->client_info, now_us, deadline_us);
}

void hf__verb_send(hf__verb *verb)
{
    hf__command *before;
    bool         confirmed = verb->request->verb == HF_VERB_ATTEMPT && verb->routed.node->wait_pool != NULL;

    if (verb->compose != NULL)
        verb->compose(verb);
    if (verb->is_whole)
        hf__resp_whole(&verb->whole, &verb->text, verb->script);
    if (verb->text.failed || verb->whole.failed || (confirmed && !hf__confirm_begin(verb))) {
        hf_request *request = verb->request;
        hf__verb_drop(verb);
        fail_request(request);
        return;
    }
    verb->sent_us = hf__now_us();
    before = hf__redis_client_info_due(verb->store, verb->sent_us, verb->request->deadline_us);
    set_command(verb, verb->is_whole ? &verb->whole : &verb->text);
    if (verb->confirm != NULL)
        hf__confirm_submit(verb->confirm, before, verb->driven);
    else
        hf__routed_send(&verb->routed, before, verb->request->driven);
}

int64_t hf__verb_not_after(const hf__verb *verb)
{
    return verb->request->not_after_us + verb->routed.router->ops->offset_us(verb->routed.node);
}

/* A verb that was completed in begin() for want of memory has left nothing to drive. */
void hf__verb_drive(hf_request *request)
{
    hf__verb   *verb = request->store_data;
    hf__router *router;

    if (verb == NULL)
        return;
    router = verb->routed.router;
    router->ops->enter(router);
    do
        hf__multiplexer_drive(mux_of(verb), &verb->routed.finished, request->deadline_us);
    while (router->ops->resume(&verb->routed));
    router->ops->exit(router);
    hf__verb_drop(verb);
}
