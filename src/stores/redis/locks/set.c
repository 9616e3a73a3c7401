/* SPDX-License-Identifier: MIT */
/*
 * The attempts or releases of a set (store.h, contract 36), as one operation with one script. The operation has a
 * request of its own, which is a copy of the first member's, and passes its outcome on to all members.
 *
 * If the server refuses the script, the members go one by one. A proxy may refuse it because the keys belong to
 * different shards, so the store then gives up on sets. Any other cause shows again in the member that has it.
 */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/request.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/locks/attempt.h"
#include "stores/redis/locks/operation.h"
#include "stores/redis/protocol/reply.h"

#define ATTEMPT_KEYS 6
#define RELEASE_KEYS 4
#define ARGS 3 /* of each member */

typedef struct set {
    hf_request  request;
    hf__redis  *store;
    bool        is_refused; /* the server has not run the script to its end */
    size_t      count;
    hf_request *members[];
} set;

static set *set_of(const hf__operation *op)
{
    return op->request->owner;
}

/* Calls `add` with the key of each member's lock. */
static void add_each(hf__operation *op, void (*add)(hf__operation *op, const hf_claim *claim, const hf__buffer *key))
{
    const set *all = set_of(op);
    char       storage[HF_NAME_MAX + 256];
    hf__buffer key = {.bytes = storage, .capacity = sizeof storage, .borrowed = true};

    for (size_t i = 0; i < all->count && !op->text.failed; i++) {
        key.len = 0;
        if (hf__redis_lock_key(op->store, all->members[i]->claim, &key))
            add(op, all->members[i]->claim, &key);
        else
            op->text.failed = true;
    }
    hf__buffer_finish(&key);
}

static void add_owner(hf__operation *op, const hf_claim *claim)
{
    char owner[HF__OWNER_TEXT];

    hf__redis_owner(op->store, claim, owner);
    hf__resp_bytes(&op->text, owner, HF__OWNER_TEXT - 1);
}

/* ---- attempts ---- */

static void add_blocking_keys(hf__operation *op, const hf_claim *claim, const hf__buffer *key)
{
    hf__resp_bytes(&op->text, key->bytes, key->len);
    hf__resp_tombstone(&op->text, key->bytes, key->len, &claim->id);
    hf__resp_prefix(&op->text, HF__WAKE, key->bytes, key->len);
    hf__resp_prefix(&op->text, HF__QUEUE, key->bytes, key->len);
}

static void add_grant_keys(hf__operation *op, const hf_claim *, const hf__buffer *key)
{
    hf__resp_prefix(&op->text, HF__TOKEN, key->bytes, key->len);
    hf__resp_prefix(&op->text, HF__HOLDERS, key->bytes, key->len);
}

static void compose_attempts(hf__operation *op)
{
    const set *all = set_of(op);

    hf__operation_script(op, &hf__script_attempt_set, ATTEMPT_KEYS * all->count, ARGS * (1 + all->count));
    add_each(op, add_blocking_keys);
    add_each(op, add_grant_keys);
    hf__attempt_add_fence_keep(op);
    hf__resp_number(&op->text, (int64_t)all->count);
    hf__attempt_add_deadline(op);
    for (size_t i = 0; i < all->count; i++) {
        const hf_claim *claim = all->members[i]->claim;
        add_owner(op, claim);
        hf__resp_number(&op->text, claim->lease_ms);
        hf__resp_text(&op->text, hf__attempt_note(op->store, claim));
    }
}

static void parse_grants(hf__operation *op, const redisReply *reply)
{
    const set *all = set_of(op);

    op->request->verdict.answer = HF_GRANTED;
    for (size_t i = 0; i < all->count; i++) {
        hf_request *member = all->members[i];
        member->verdict = (hf_verdict){.answer = HF_GRANTED,
                                       .lease_ms = member->claim->lease_ms,
                                       .fence = hf__reply_number(reply->element[1 + i], 0)};
        if (op->routed.repeats > 0)
            hf__redis_cookie_write(member->claim, HF__REDIS_COOKIE_REPEATED);
    }
    hf__request_set_unconfirmed(all->members[0], op->confirms);
}

static void on_attempts_reply(hf__operation *op, const redisReply *reply)
{
    const set *all = set_of(op);
    int64_t    result = hf__attempt_result(reply);

    op->request->verdict = (hf_verdict){.answer = HF_REFUSED};
    for (size_t i = 0; i < all->count; i++)
        all->members[i]->verdict = op->request->verdict;
    if (result == HF__RESULT_GRANTED && reply->elements == 1 + all->count)
        parse_grants(op, reply);
    else if (result != HF__RESULT_REFUSED)
        hf__attempt_parse_failure(op, reply);
    hf__attempt_fail_if_repeated(op);
}

/* ---- releases ---- */

static void add_release_keys(hf__operation *op, const hf_claim *, const hf__buffer *key)
{
    hf__resp_bytes(&op->text, key->bytes, key->len);
    hf__resp_prefix(&op->text, HF__WAKE, key->bytes, key->len);
    hf__resp_prefix(&op->text, HF__QUEUE, key->bytes, key->len);
    hf__resp_prefix(&op->text, HF__SCORES, key->bytes, key->len);
}

static void add_release_args(hf__operation *op, const hf_claim *claim, const hf__buffer *key)
{
    int64_t wait_ms = hf__redis_fair_entry_ms(op->store, claim);

    add_owner(op, claim);
    hf__resp_prefix(&op->text, HF__CHANNEL_MUTEX, key->bytes, key->len);
    if (wait_ms == HF__FAIR_WAIT_MS)
        hf__resp_text(&op->text, "");
    else
        hf__resp_number(&op->text, wait_ms);
}

static void compose_releases(hf__operation *op)
{
    size_t count = set_of(op)->count;

    hf__operation_script(op, &hf__script_release_set, RELEASE_KEYS * count, ARGS * count);
    add_each(op, add_release_keys);
    add_each(op, add_release_args);
}

static void on_releases_reply(hf__operation *op, const redisReply *reply)
{
    const set *all = set_of(op);
    bool       repeated = op->routed.repeats > 0 || op->routed.command.copied; /* that copy may have removed them */

    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != all->count) {
        op->request->status = hf__reply_unexpected(op->routed.node->mux, &op->request->err);
        return;
    }
    for (size_t i = 0; i < all->count; i++)
        all->members[i]->verdict = (hf_verdict){.found = repeated || hf__reply_number(reply->element[i], 0) == 1};
}

/* Whether the release needs no more than the short form of lua/release_mutex.lua. */
static bool is_plain_release(const hf_request *request)
{
    const hf_claim *claim = request->claim;

    return claim->kind == HF_KIND_MUTEX && !claim->fair && claim->once == NULL && request->release.keep_ms <= 0 &&
           !request->release.unanswered && (hf__redis_cookie_read(claim) & HF__REDIS_COOKIE_REPEATED) == 0;
}

/* ---- both ---- */

static void pass_on(const hf_request *whole, hf_request *member)
{
    if (whole->status != HF_OK)
        member->err = whole->err;
    if (member->verb == HF_VERB_ATTEMPT)
        member->attempt.late = whole->attempt.late;
    hf__request_set_unconfirmed(member, hf__request_is_unconfirmed(whole));
    hf__redis_complete(member, whole->status, NULL);
}

static void set_done(hf_request *whole)
{
    set      *all = whole->owner;
    hf_store *store = &all->store->base;

    if (all->is_refused)
        atomic_store(&all->store->refuses_sets, true);
    for (size_t i = 0; i < all->count; i++) {
        if (all->is_refused)
            store->ops->begin(store, all->members[i]);
        else
            pass_on(whole, all->members[i]);
    }
    free(all);
}

static void on_refusal(hf__operation *op)
{
    set_of(op)->is_refused = op->routed.repeats == 0;
}

static void send_set(set *all)
{
    bool attempts = all->members[0]->verb == HF_VERB_ATTEMPT;

    all->request = *all->members[0];
    all->request.done = set_done;
    all->request.owner = all;
    hf__operation *op = attempts ? hf__operation_new(all->store, &all->request, on_attempts_reply, compose_attempts,
                                                     2 * ATTEMPT_KEYS * all->count)
                                 : hf__operation_new(all->store, &all->request, on_releases_reply, compose_releases,
                                                     2 * RELEASE_KEYS * all->count);
    if (op == NULL)
        return;
    op->on_refusal = on_refusal;
    hf__operation_send(op);
}

/* What cannot join a set's script is refused if it is an attempt, and is otherwise sent alone. */
void hf__redis_begin_all(hf__redis *store, hf_request *const requests[], size_t count)
{
    set *all = atomic_load(&store->refuses_sets) ? NULL : calloc(1, sizeof *all + count * sizeof all->members[0]);

    for (size_t i = 0; i < count; i++) {
        hf_request *request = requests[i];

        request->verdict = (hf_verdict){.answer = HF_REFUSED};
        if (all != NULL && (request->verb == HF_VERB_ATTEMPT || is_plain_release(request)))
            all->members[all->count++] = request;
        else if (request->verb == HF_VERB_ATTEMPT)
            hf__redis_complete(request, HF_OK, NULL);
        else
            hf__redis_release(store, request);
    }
    if (all == NULL || all->count == 0) {
        free(all);
        return;
    }
    all->store = store;
    send_set(all);
}
