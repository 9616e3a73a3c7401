/* SPDX-License-Identifier: MIT */
/* release: takes a claim out whatever its state, keeps it for a while, or turns a writer into a reader. */
#include <string.h>

#include "base/clock.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/locks/operation.h"
#include "stores/redis/protocol/reply.h"

static void take_answer(hf__verb *verb, const redisReply *reply)
{
    hf_request *request = verb->request;
    int64_t     found = hf__answer_number(reply, -1);

    memset(&request->verdict, 0, sizeof request->verdict);
    if (found < 0)
        request->status = hf__answer_odd(verb->routed.node->mux, &request->err);
    request->verdict.found = found == 1 || (found == 0 && verb->routed.repeats > 0); /* the first one removed it */
}

/* Until when an attempt may still come, by the node's clock; 0: none can. One that the store sent more than once in one
 * call, of which the core knows nothing, was to be done within a server timeout. */
static int64_t late_until_us(const hf__verb *verb)
{
    const hf_request *request = verb->request;
    int64_t           until_us = request->unanswered ? hf__verb_not_after(verb) : 0, ours_us;

    if ((hf__mark_read(request->claim) & HF__MARK_DOUBT) == 0)
        return until_us;
    ours_us =
        hf__after_ms(hf__now_us() + hf__multiplexer_offset_us(verb->routed.node->mux), verb->store->config.server_timeout_ms);
    return ours_us > until_us ? ours_us : until_us;
}

/* Also how long the grant is to be kept. */
static void add_terms(hf__verb *verb)
{
    const hf_request *request = verb->request;

    hf__resp_number(&verb->text, late_until_us(verb));
    hf__resp_number(&verb->text, request->keep_ms > 0 ? request->keep_ms : 0);
}

static void begin_mutex(hf__verb *verb)
{
    hf__verb_script(verb, &hf__script_release_mutex, 5, 5);
    hf__verb_lock(verb);
    hf__verb_key(verb, HF__WAKE);
    hf__verb_key(verb, HF__QUEUE);
    hf__verb_key(verb, HF__SCORES);
    hf__verb_dead(verb);
    hf__resp_bytes(&verb->text, verb->owner, HF__OWNER_TEXT - 1);
    hf__verb_channel(verb, HF__CHANNEL_MUTEX);
    hf__resp_number(&verb->text, hf__redis_place_ms(verb->store, verb->request->claim));
    add_terms(verb);
}

static void begin_rw(hf__verb *verb)
{
    const hf_request *request = verb->request;

    hf__verb_script(verb, &hf__script_release_rw, 5, 7);
    hf__verb_lock(verb);
    hf__verb_key(verb, HF__WAKE);
    hf__verb_reader(verb);
    hf__verb_dead(verb);
    hf__verb_key(verb, HF__TOKEN);
    hf__resp_bytes(&verb->text, verb->owner, HF__OWNER_TEXT - 1);
    hf__verb_channel(verb, HF__CHANNEL_RW);
    hf__resp_text(&verb->text, request->claim->mode == HF_MODE_EXCLUSIVE ? "1" : "0");
    add_terms(verb);
    hf__resp_text(&verb->text, request->to_shared ? "1" : "0");
    hf__resp_number(&verb->text, request->claim->lease_ms);
}

static void begin_permits(hf__verb *verb)
{
    const hf_claim *claim = verb->request->claim;

    hf__verb_script(verb, &hf__script_release_permits, 5, 6);
    hf__verb_lock(verb);
    hf__verb_suffix(verb, HF__PERMITS);
    hf__verb_key(verb, HF__WAKE);
    hf__verb_key(verb, HF__HOLDERS);
    hf__verb_dead(verb);
    hf__resp_bytes(&verb->text, verb->owner, HF__OWNER_TEXT - 1);
    hf__verb_channel(verb, HF__CHANNEL_PERMITS);
    hf__resp_number(&verb->text, claim->weight);
    add_terms(verb);
    hf__resp_bytes(&verb->text, claim->id.bytes, sizeof claim->id.bytes);
}

static void begin_plain(hf__verb *verb)
{
    char token[HF__TOKEN_TEXT];

    hf__plain_token(verb->store, verb->request->claim, token);
    hf__verb_script(verb, &hf__script_release_plain, 3, 4);
    hf__verb_lock(verb);
    hf__verb_key(verb, HF__WAKE);
    hf__verb_dead(verb);
    hf__resp_text(&verb->text, token);
    hf__resp_bytes(&verb->text, verb->owner, HF__OWNER_TEXT - 1);
    add_terms(verb);
}

static void compose(hf__verb *verb)
{
    const hf_claim *claim = verb->request->claim;

    if (verb->store->config.layout == HF__LAYOUT_PLAIN)
        begin_plain(verb);
    else if (claim->kind == HF_KIND_RW)
        begin_rw(verb);
    else if (claim->kind == HF_KIND_SEMAPHORE)
        begin_permits(verb);
    else
        begin_mutex(verb);
}

static void release(hf__redis *store, hf_request *request, bool whole)
{
    hf__verb *verb;

    /* An attempt for so many permits is never sent, so there is nothing to release. */
    if (request->claim->kind == HF_KIND_SEMAPHORE && request->claim->weight > HF__WEIGHT_MAX) {
        hf__redis_complete(request, HF_OK, NULL);
        return;
    }
    verb = hf__verb_new(store, request, take_answer, compose, 6);
    if (verb == NULL)
        return;
    if (request->claim->fair)
        hf__places_forget(&store->places, &request->claim->id);
    verb->is_whole = whole;
    hf__verb_send(verb);
}

void hf__redis_release(hf__redis *store, hf_request *request)
{
    release(store, request, false);
}

void hf__redis_release_in_order(hf_store *store, hf_request *request)
{
    release((hf__redis *)store, request, true);
}
