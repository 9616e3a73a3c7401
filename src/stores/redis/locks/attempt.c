/* SPDX-License-Identifier: MIT */
/*
 * The attempt operation. One script per lock kind decides, using the server's clock. This file writes the scripts'
 * arguments and parses their replies. The head of lua/attempt_mutex.lua describes the replies.
 */
#include "stores/redis/locks/attempt.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/id.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/locks/operation.h"
#include "stores/redis/locks/restart.h"
#include "stores/redis/protocol/reply.h"
#include "stores/shared/queue_rule.h"

#define NO_EXPIRY_RETRY_MS 5000 /* retry interval if the blocking key never expires */
#define POLL_MIN_MS 50
#define POLL_MAX_MS 1000
#define POLLS_MAX 5                          /* how often the polling interval doubles */
#define SERVER_TIME_US INT64_C(100000000000) /* a larger fence is the time of its grant */

#define LISTEN_NO_PUBLISH 4 /* flag in the reply: no script can notify this waiter */

/* The fields of a refusal. */
enum {
    REFUSED_LEFT = 1,
    REFUSED_OWNER,
    REFUSED_CLIENT_INFO,
    REFUSED_PLACE,
    REFUSED_LISTEN_ON,
    REFUSED_NOTE,
    REFUSED_FENCE,
    REFUSED_FIELDS
};

static void write_cookie(const hf__operation *op, int64_t cookie)
{
    hf_claim *claim = op->request->claim;
    int64_t   repeated =
        op->routed.repeats > 0 ? HF__REDIS_COOKIE_REPEATED : hf__redis_cookie_read(claim) & HF__REDIS_COOKIE_REPEATED;

    hf__redis_cookie_write(claim, cookie | repeated);
}

static void copy_truncated(char *to, size_t size, const redisReply *from)
{
    size_t len = from->type == REDIS_REPLY_STRING ? strnlen(from->str, from->len) : 0;

    if (len >= size)
        len = size - 1;
    if (len > 0)
        memcpy(to, from->str, len);
    to[len] = '\0';
}

static void parse_holder(hf_holder *holder, const redisReply *reply)
{
    const redisReply *client_info = reply->element[REFUSED_CLIENT_INFO], *note = reply->element[REFUSED_NOTE];
    int64_t           fence = hf__reply_number(reply->element[REFUSED_FENCE], 0);
    int64_t           left_ms = hf__reply_number(reply->element[REFUSED_LEFT], -1);

    if (client_info->type == REDIS_REPLY_STRING && client_info->len > 0)
        hf__reply_holder(holder, client_info->str, client_info->len);
    else
        copy_truncated(holder->note, sizeof holder->note, reply->element[REFUSED_OWNER]); /* a foreign client */
    if (note->type == REDIS_REPLY_STRING)
        hf__reply_note(holder, note->str, (size_t)note->len);
    if ((client_info->len > 0 || note->len > 0) && fence > SERVER_TIME_US * HF_US_PER_MS)
        holder->since_ms = fence / HF_US_PER_MS;
    holder->left_ms = left_ms >= 0 && left_ms < HF_LEASE_MAX_MS ? left_ms : HF_LEASE_MAX_MS;
}

/* A random polling interval with a growing upper bound, so that waiters do not all retry at once. */
static int64_t poll_ms(int polls)
{
    int64_t max_ms = (int64_t)POLL_MIN_MS << (polls + 1);

    if (max_ms > POLL_MAX_MS)
        max_ms = POLL_MAX_MS;
    return POLL_MIN_MS + hf__random_below(max_ms - POLL_MIN_MS + 1);
}

/* Whether fair_entries.c keeps the claim's place. Other fair claims keep it by their own attempts. That includes the
 * first waiter of a read-write lock or a semaphore, which each refresh would wake anyway. */
static bool is_refreshed(const hf__operation *op)
{
    const hf_claim *claim = op->request->claim;

    return (claim->kind == HF_KIND_MUTEX || op->request->verdict.place > 1) &&
           claim->lease_ms >= op->store->config.fair_wait_ms;
}

/* Sets when the waiter retries, and which channels it listens on until then. `listen_on` comes from the script. */
static void set_wait(hf__operation *op, int64_t left_ms, int listen_on)
{
    hf_request *request = op->request;
    hf_claim   *claim = request->claim;
    int64_t     again_ms = left_ms >= 0 && left_ms < HF_LEASE_MAX_MS ? left_ms + 1 : NO_EXPIRY_RETRY_MS;
    bool        plain = op->store->config.layout == HF__LAYOUT_PLAIN;
    int         polls = hf__redis_cookie_polls(hf__redis_cookie_read(claim));
    bool        no_publish = listen_on >= LISTEN_NO_PUBLISH;
    int64_t     place_ms = is_refreshed(op) ? claim->lease_ms : request->verdict.lease_ms;

    if (request->verdict.lease_ms > 0 && again_ms > place_ms / 3)
        again_ms = place_ms / 3;
    if (request->attempt.queue &&
        (hf__listener_unavailable(op->routed.node->listener) || no_publish || (plain && listen_on != 0))) {
        int64_t wait_ms = poll_ms(polls);
        again_ms = wait_ms < again_ms ? wait_ms : again_ms;
        polls += polls < POLLS_MAX;
    } else {
        polls = 0;
    }
    request->verdict.again_ms = again_ms;
    write_cookie(op,
                 hf__redis_cookie_make(plain ? HF__LISTEN_OWN : (enum hf__listen_on)(listen_on & 3), op->seen, polls));
}

/* Reports a grant as a refusal. The waiter's next attempts renew it, and its release removes it. */
static void withhold_grant(hf__operation *op, int64_t delay_ms)
{
    hf_verdict *verdict = &op->request->verdict;

    verdict->answer = HF_REFUSED;
    verdict->holder.left_ms = delay_ms;
    snprintf(verdict->holder.note, sizeof verdict->holder.note, "a holder from before the server's restart");
    set_wait(op, MIN(delay_ms, op->request->claim->lease_ms / 3), HF__LISTEN_OWN);
}

static void parse_grant(hf__operation *op, int64_t lease_ms, const redisReply *fence)
{
    hf_request *request = op->request;

    if (lease_ms <= 0) {
        request->status = hf__reply_unexpected(op->routed.node->mux, &request->err);
        return;
    }
    if (request->claim->fair)
        hf__fair_entries_remove(&op->store->fair_entries, &request->claim->id);
    int64_t delay_ms = hf__restart_delay_ms(op);
    if (delay_ms > 0) {
        withhold_grant(op, delay_ms);
        return;
    }
    request->verdict.answer = HF_GRANTED;
    request->verdict.lease_ms = lease_ms < HF_LEASE_MAX_MS ? lease_ms : HF_LEASE_MAX_MS;
    request->verdict.fence = hf__reply_number(fence, 0);
    write_cookie(op, 0);
}

static void parse_refusal(hf__operation *op, const redisReply *reply)
{
    hf_request *request = op->request;
    hf_verdict *verdict = &request->verdict;
    int64_t     place; /* negative: queued, but too far back to count */

    if (reply->elements < REFUSED_FIELDS) {
        request->status = hf__reply_unexpected(op->routed.node->mux, &request->err);
        return;
    }
    verdict->answer = HF_REFUSED;
    place = hf__reply_number(reply->element[REFUSED_PLACE], 0);
    verdict->place = place > 0 ? place : 0;
    verdict->lease_ms = place != 0 ? hf__redis_fair_entry_ms(op->store, request->claim) : 0;
    parse_holder(&verdict->holder, reply);
    hf__restart_note_blocker(op, reply->element[REFUSED_OWNER], hf__reply_number(reply->element[REFUSED_LEFT], -1));
    set_wait(op, hf__reply_number(reply->element[REFUSED_LEFT], -1),
             (int)hf__reply_number(reply->element[REFUSED_LISTEN_ON], 1) & 7);
    if (place != 0 && is_refreshed(op))
        hf__fair_entries_add(&op->store->fair_entries, request->claim);
}

/* Reports that the name is in use as something else (store.h, contract 13). `kind` and `detail` come from the
 * script. */
static void parse_conflict(hf__operation *op, const char *kind, const redisReply *detail)
{
    hf_request     *request = op->request;
    const hf_claim *claim = request->claim;
    char            name[120], type[24] = "";

    hf__name_show(claim->name, claim->name_len, name, sizeof name);
    if (detail->type == REDIS_REPLY_STRING)
        hf__name_show(detail->str, detail->len, type, sizeof type);
    request->verdict.answer = HF_CONFLICTED;
    if (strcmp(kind, "mutex") == 0)
        hf__answer_conflict(request, (hf__demand){.kind = HF_KIND_MUTEX});
    else if (strcmp(kind, "rw") == 0)
        hf__answer_conflict(request, (hf__demand){.kind = HF_KIND_RW});
    else if (strcmp(kind, "semaphore") == 0)
        hf__answer_conflict(request, (hf__demand){.kind = HF_KIND_SEMAPHORE, .capacity = hf__reply_number(detail, 0)});
    else if (strcmp(kind, "plain") == 0)
        hf__fail(&request->err, HF_ECONFLICT,
                 "'%s' is in use as a lock of the plain layout (?layout=plain), or as a string value", name);
    else
        hf__fail(&request->err, HF_ECONFLICT,
                 "the key of '%s' holds data (a %s) that is not a lock of this layout; choose another name, or keep "
                 "keys apart with ?prefix=",
                 name, type);
}

/* The script leaves out the result of another request. */
static void parse_marked(hf__operation *op, const redisReply *reply)
{
    hf_request       *request = op->request;
    const redisReply *result = reply->element[3];
    hf_mark           mark = {.name = request->claim->name, .name_len = request->claim->name_len};
    unsigned char     digest[HF_DIGEST_SIZE];

    if (!hf__reply_mark(&mark, reply->element[1]) || !hf__reply_digest(digest, reply->element[2]) ||
        result->type != REDIS_REPLY_STRING || result->len > HF_RESULT_MAX) {
        request->status = hf__reply_unexpected(op->routed.node->mux, &request->err);
        return;
    }
    mark.result_len = result->len;
    request->verdict.answer = HF_MARKED;
    write_cookie(op, 0);
    request->attempt.unanswered = (hf__redis_cookie_read(request->claim) & HF__REDIS_COOKIE_REPEATED) != 0;
    request->attempt.marked(request, &mark, digest, result->str);
    if (request->claim->fair)
        hf__fair_entries_remove(&op->store->fair_entries, &request->claim->id);
}

void hf__attempt_fail_if_repeated(hf__operation *op)
{
    hf_request *request = op->request;
    bool        is_forgotten =
        request->verdict.answer == HF_CONFLICTED || (request->verdict.answer == HF_REFUSED && !request->attempt.queue);
    char address[160];

    if (op->routed.repeats == 0 || request->status != HF_OK || !is_forgotten)
        return;
    request->status = hf__fail(&request->err, HF_EUNREACHABLE,
                               "the connection to the Redis server %s was lost, and the attempt may still arrive there",
                               hf__multiplexer_address(op->routed.node->mux, address, sizeof address));
}

enum hf__attempt_result hf__attempt_result(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_ARRAY && reply->elements > 0
               ? hf__reply_number(reply->element[0], HF__RESULT_INVALID)
               : HF__RESULT_INVALID;
}

void hf__attempt_parse_failure(hf__operation *op, const redisReply *reply)
{
    hf_request             *request = op->request;
    enum hf__attempt_result result = hf__attempt_result(reply);

    if (result == HF__RESULT_LATE && reply->elements >= 2) {
        hf__multiplexer_update_clock(op->routed.node->mux, hf__reply_number(reply->element[1], 0), op->sent_us);
        request->attempt.late = true;
        request->status =
            hf__fail(&request->err, HF_EUNREACHABLE,
                     "the attempt came too late by the server's clock (the network was slow, or the clock was set)");
    } else if (result == HF__RESULT_TOMBSTONE && request->attempt.place_until_us != 0) {
        request->status = hf__fail(&request->err, HF_CANCELLED, "the claim was broken while it waited");
    } else if (result == HF__RESULT_TOMBSTONE) {
        request->status = hf__fail(&request->err, HF_EUNREACHABLE, "the claim was released");
    } else {
        request->status = hf__reply_unexpected(op->routed.node->mux, &request->err);
    }
}

/* Contract 37. A fence that is a time shows if the clock was set back since the client has read it. */
static void tell_time(const hf__operation *op)
{
    int64_t now_us = hf__now_us() + hf__multiplexer_offset_us(op->routed.node->mux);
    int64_t fence = op->store->config.fence_plain_counter ? 0 : op->request->verdict.fence;

    op->request->attempt.clock_ms =
        (fence > SERVER_TIME_US * HF_US_PER_MS ? MIN(now_us, fence) : now_us) / HF_US_PER_MS;
}

static void on_reply(hf__operation *op, const redisReply *reply)
{
    hf_request             *request = op->request;
    enum hf__attempt_result result = hf__attempt_result(reply);

    memset(&request->verdict, 0, sizeof request->verdict);
    if (reply->type == REDIS_REPLY_STRING && hf__reply_number(reply, INT64_MIN) != INT64_MIN) {
        parse_grant(op, request->claim->lease_ms, reply);
    } else if (result == HF__RESULT_GRANTED && reply->elements >= 3) {
        parse_grant(op, hf__reply_number(reply->element[1], 0), reply->element[2]);
        request->attempt.tries = reply->elements > 3 ? hf__reply_number(reply->element[3], 0) : 0;
    } else if (result == HF__RESULT_MARKED && reply->elements >= 4 && request->claim->once != NULL) {
        parse_marked(op, reply);
    } else if (result == HF__RESULT_REFUSED) {
        parse_refusal(op, reply);
    } else if (result == HF__RESULT_CONFLICT && reply->elements >= 3 && reply->element[1]->type == REDIS_REPLY_STRING) {
        parse_conflict(op, reply->element[1]->str, reply->element[2]);
    } else {
        hf__attempt_parse_failure(op, reply);
    }
    if (request->claim->once != NULL)
        tell_time(op);
    hf__attempt_fail_if_repeated(op);
}

/* ARGV[4]: whether a refused claim joins the waiters. */
enum queue_mode { QUEUE_NO, QUEUE_JOIN, QUEUE_YIELD, QUEUE_STAY };

const char *hf__attempt_note(const hf__redis *store, const hf_claim *claim)
{
    const char *client_note = store->base.env->note;

    if (claim->note == NULL ||
        (client_note != NULL && strcmp(claim->note, client_note) == 0 && hf__client_info_outlasts(claim->lease_ms)))
        return "";
    return claim->note;
}

/* See lua/part_deadline.lua. */
void hf__attempt_add_deadline(hf__operation *op)
{
    char text[24];

    if (hf__operation_is_unconfirmed(op)) {
        hf__resp_number(&op->text, hf__operation_not_after(op));
        return;
    }
    snprintf(text, sizeof text, "%" PRId64 "*", hf__operation_not_after(op));
    hf__resp_text(&op->text, text);
}

/* Appends ARGV[2] to ARGV[4], which all attempt scripts share. */
static void add_common_args(hf__operation *op, enum queue_mode queue_mode)
{
    hf__resp_number(&op->text, op->request->claim->lease_ms);
    hf__attempt_add_deadline(op);
    hf__resp_number(&op->text, queue_mode);
}

void hf__attempt_add_fence_keep(hf__operation *op)
{
    if (op->store->config.forgets_fences)
        hf__resp_text(&op->text, "");
    else
        hf__resp_number(&op->text, hf__redis_keep_ms(op->store));
}

/* Appends ARGV[5] and ARGV[6]. In a cluster the note holds the whole client info. */
static void add_keep_and_note(hf__operation *op)
{
    static const char prefix[] = {HF__NOTE_CLIENT_INFO, '\0'};

    hf__attempt_add_fence_keep(op);
    if (op->store->config.cluster)
        hf__client_info_write(&op->store->client_info, &op->text, prefix, op->request->claim->note);
    else
        hf__resp_text(&op->text, hf__attempt_note(op->store, op->request->claim));
}

static enum queue_mode queue_mode_of(const hf__operation *op)
{
    if (!op->request->attempt.queue)
        return QUEUE_NO;
    return op->request->attempt.yield ? QUEUE_YIELD : QUEUE_JOIN;
}

/* For a mutex. A client without notifications stays off the wake list. A claim that was refused before is already on
 * it, which saves the script a lookup. A polling claim joins each time, to learn whether it must still poll. */
static enum queue_mode wake_list_mode(const hf__operation *op)
{
    int64_t         cookie = hf__redis_cookie_read(op->request->claim);
    enum queue_mode queue_mode = hf__listener_unavailable(op->routed.node->listener) ? QUEUE_NO : queue_mode_of(op);

    return queue_mode == QUEUE_JOIN && (cookie & ~HF__REDIS_COOKIE_REPEATED) != 0 && hf__redis_cookie_polls(cookie) == 0
               ? QUEUE_STAY
               : queue_mode;
}

/* A claim of hf_once() runs the mutex's attempt inside lua/attempt_once.lua, with more keys and arguments. */
static void begin_mutex(hf__operation *op, const hf__script *script, size_t keys, size_t args)
{
    if (op->request->claim->once != NULL)
        hf__operation_script(op, &hf__script_attempt_once, keys + 1, args + 7);
    else
        hf__operation_script(op, script, keys, args);
}

static void add_once_key(hf__operation *op)
{
    if (op->request->claim->once != NULL)
        hf__resp_mark(&op->text, op->name, op->name_len);
}

static void add_once_args(hf__operation *op, const hf__script *script)
{
    const hf_claim *claim = op->request->claim;

    if (claim->once == NULL)
        return;
    hf__resp_text(&op->text, script->name);
    hf__operation_channel(op, HF__CHANNEL_MUTEX);
    hf__resp_digest(&op->text, claim->once->digest);
    hf__resp_number(&op->text, claim->once->tries);
    hf__resp_number(&op->text, claim->once->counted ? claim->lease_ms + claim->once->keep_ms : 0);
    hf__client_info_write(&op->store->client_info, &op->text, "", claim->note);
    hf__resp_number(&op->text, op->confirms);
}

/* Whether ARGV[5] and ARGV[6] of a mutex's attempt can be left out. */
static bool has_defaults(const hf__operation *op)
{
    return op->request->claim->once == NULL && op->store->config.forgets_fences &&
           hf__attempt_note(op->store, op->request->claim)[0] == '\0';
}

static void compose_mutex(hf__operation *op)
{
    const hf_claim   *claim = op->request->claim;
    const hf__script *script = claim->fair ? &hf__script_attempt_fair : &hf__script_attempt_mutex;
    int64_t wait_ms = claim->fair ? hf__redis_fair_entry_ms(op->store, claim) : op->store->config.fair_wait_ms;
    bool    brief = has_defaults(op) && wait_ms == HF__FAIR_WAIT_MS;

    begin_mutex(op, script, 8, brief ? 4 : 7);
    hf__operation_lock_key(op);
    hf__operation_key(op, HF__TOKEN);
    hf__operation_tombstone_key(op);
    hf__operation_key(op, HF__WAKE);
    hf__operation_key(op, HF__QUEUE);
    hf__operation_key(op, HF__SCORES);
    hf__operation_suffix_key(op, HF__PERMITS);
    hf__operation_key(op, HF__HOLDERS);
    add_once_key(op);
    hf__resp_bytes(&op->text, op->owner, HF__OWNER_TEXT - 1);
    add_common_args(op, claim->fair ? queue_mode_of(op) : wake_list_mode(op));
    if (brief)
        return;
    add_keep_and_note(op);
    hf__resp_number(&op->text, wait_ms);
    add_once_args(op, script);
}

static void compose_rw(hf__operation *op)
{
    const hf_claim *claim = op->request->claim;

    hf__operation_script(op, &hf__script_attempt_rw, 9, claim->fair ? 9 : 7);
    hf__operation_lock_key(op);
    hf__operation_key(op, HF__TOKEN);
    hf__operation_tombstone_key(op);
    hf__operation_key(op, HF__WAKE);
    hf__operation_reader_key(op);
    hf__operation_suffix_key(op, HF__PERMITS);
    hf__operation_key(op, HF__HOLDERS);
    hf__operation_key(op, HF__QUEUE);
    hf__operation_key(op, HF__SCORES);
    hf__resp_bytes(&op->text, op->owner, HF__OWNER_TEXT - 1);
    add_common_args(op, queue_mode_of(op));
    add_keep_and_note(op);
    hf__resp_text(&op->text, claim->mode == HF_MODE_EXCLUSIVE ? "1" : "0");
    if (!claim->fair)
        return;
    hf__resp_number(&op->text, hf__redis_fair_entry_ms(op->store, claim));
    hf__operation_channel(op, HF__CHANNEL_RW);
}

static void compose_permits(hf__operation *op)
{
    const hf_claim *claim = op->request->claim;

    hf__operation_script(op, &hf__script_attempt_permits, 8, claim->fair ? 11 : 10);
    hf__operation_lock_key(op);
    hf__operation_suffix_key(op, HF__PERMITS);
    hf__operation_key(op, HF__TOKEN);
    hf__operation_tombstone_key(op);
    hf__operation_key(op, HF__WAKE);
    hf__operation_key(op, HF__HOLDERS);
    hf__operation_key(op, HF__QUEUE);
    hf__operation_key(op, HF__SCORES);
    hf__resp_bytes(&op->text, op->owner, HF__OWNER_TEXT - 1);
    add_common_args(op, queue_mode_of(op));
    add_keep_and_note(op);
    hf__resp_number(&op->text, claim->weight);
    hf__resp_number(&op->text, claim->limit);
    hf__operation_channel(op, HF__CHANNEL_PERMITS);
    hf__resp_bytes(&op->text, claim->id.bytes, sizeof claim->id.bytes);
    if (claim->fair)
        hf__resp_number(&op->text, hf__redis_fair_entry_ms(op->store, claim));
}

static void compose_plain(hf__operation *op)
{
    bool brief = has_defaults(op);
    char token[HF__TOKEN_TEXT];

    hf__plain_token(op->store, op->request->claim, token);
    begin_mutex(op, &hf__script_attempt_plain, 6, brief ? 5 : 7);
    hf__operation_lock_key(op);
    hf__operation_key(op, HF__TOKEN_PLAIN);
    hf__operation_tombstone_key(op);
    hf__operation_key(op, HF__WAKE);
    hf__operation_key(op, HF__HOLDERS);
    hf__operation_suffix_key(op, HF__PERMITS);
    add_once_key(op);
    hf__resp_text(&op->text, token);
    add_common_args(op, wake_list_mode(op));
    if (!brief)
        add_keep_and_note(op);
    hf__resp_bytes(&op->text, op->owner, HF__OWNER_TEXT - 1);
    add_once_args(op, &hf__script_attempt_plain);
}

/* Rejects a claim that can never be granted. */
static int check_weight(const hf_claim *claim, hf_error *err)
{
    int status = hf__claim_check_weight(claim, err);

    if (status == HF_OK && claim->kind == HF_KIND_SEMAPHORE && claim->weight > HF__WEIGHT_MAX)
        return hf__fail(err, HF_EUNSUPPORTED, "on Redis one claim takes %d permits at most, not %" PRId64,
                        HF__WEIGHT_MAX, claim->weight);
    return status;
}

/* Without notifications the server does not know about waiters, except those for permits. An attempt that should
 * yield is then refused locally, which leaves the lock to other clients for a while. Returns true in that case. */
static bool yield_locally(hf__operation *op)
{
    hf_request *request = op->request;

    if (!request->attempt.yield || request->claim->kind == HF_KIND_SEMAPHORE ||
        !hf__listener_unavailable(op->routed.node->listener))
        return false;
    request->verdict = (hf_verdict){.answer = HF_REFUSED, .again_ms = poll_ms(0)};
    hf__operation_free(op);
    hf__redis_complete(request, HF_OK, NULL);
    return true;
}

static void compose(hf__operation *op)
{
    const hf_claim *claim = op->request->claim;

    op->seen = hf__listener_event_count(op->routed.node->listener);
    if (op->store->config.layout == HF__LAYOUT_PLAIN)
        compose_plain(op);
    else if (claim->kind == HF_KIND_RW)
        compose_rw(op);
    else if (claim->kind == HF_KIND_SEMAPHORE)
        compose_permits(op);
    else
        compose_mutex(op);
}

void hf__redis_attempt(hf__redis *store, hf_request *request)
{
    int            status = check_weight(request->claim, &request->err);
    hf__operation *op;

    if (status != HF_OK) {
        hf__redis_complete(request, status, NULL);
        return;
    }
    op = hf__operation_new(store, request, on_reply, compose, 9);
    if (op != NULL && !yield_locally(op))
        hf__operation_send(op);
}
