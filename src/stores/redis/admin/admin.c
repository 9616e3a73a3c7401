/* SPDX-License-Identifier: MIT */
/* Helpers that list, break and check share: the keys of a lock, and blocking calls. */
#include "stores/redis/admin/admin.h"

#include <string.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/redis/connection/errors.h"
#include "stores/redis/protocol/reply.h"

#define TRIES 3

/* The lock's key: the URL's prefix plus its name. */
static bool key_of(const hf__admin *admin, hf__buffer *key, const char *name, size_t len)
{
    const hf__redis_config *config = admin->config;

    return hf__layout_key(key, config->prefix, strlen(config->prefix), name, len, config->cluster);
}

void hf__admin_keys(const hf__admin *admin, hf__buffer *text, const char *name, size_t len)
{
    hf__buffer key = {.bytes = NULL};

    if (key_of(admin, &key, name, len)) {
        hf__resp_bytes(text, key.bytes, key.len);
        hf__resp_prefix(text, admin->config->layout == HF__LAYOUT_PLAIN ? "holdfast_fence" : "redisson_lock_token",
                        key.bytes, key.len);
        hf__resp_prefix(text, "redisson_lock_queue", key.bytes, key.len);
        hf__resp_prefix(text, "redisson_lock_timeout", key.bytes, key.len);
        hf__resp_suffix(text, key.bytes, key.len, "timeout");
        hf__resp_prefix(text, "holdfast_wake", key.bytes, key.len);
        hf__resp_prefix(text, "holdfast_holders", key.bytes, key.len);
    } else {
        text->failed = true;
    }
    hf__buffer_finish(&key);
}

void hf__admin_mark_key(const hf__admin *admin, hf__buffer *text, const char *name, size_t len)
{
    hf__buffer key = {.bytes = NULL};

    if (key_of(admin, &key, name, len))
        hf__resp_mark(text, key.bytes, key.len);
    else
        text->failed = true;
    hf__buffer_finish(&key);
}

void hf__admin_tombstone_key(const hf__admin *admin, hf__buffer *text, const char *name, size_t len, const hf_id *claim)
{
    hf__buffer key = {.bytes = NULL};

    if (key_of(admin, &key, name, len))
        hf__resp_tombstone(text, key.bytes, key.len, claim);
    else
        text->failed = true;
    hf__buffer_finish(&key);
}

/* Retries after a lost connection. A break is not retried, because its count of removed claims would be wrong. */
static redisReply *send_text(const hf__admin *admin, const hf__buffer *text, int *status)
{
    hf_request *request = admin->request;
    redisReply *reply;
    int         tries = request->verb == HF_VERB_BREAK ? 1 : TRIES;

    if (text->failed) {
        *status = hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for a command");
        return NULL;
    }
    do
        reply = hf__multiplexer_call(admin->node->mux, text->bytes, text->len, request->deadline_us, &request->err);
    while (reply == NULL && request->err.status == HF_EUNREACHABLE && --tries > 0 &&
           hf__now_us() < request->deadline_us);
    if (reply != NULL)
        request->deadline_us = hf__after_ms(hf__now_us(), admin->config->server_timeout_ms);
    *status = reply != NULL ? HF_OK : request->err.status;
    return reply;
}

redisReply *hf__admin_call_raw(const hf__admin *admin, const hf__script *script, hf__buffer *text, int *status)
{
    hf__buffer  eval = {.bytes = NULL};
    redisReply *reply = send_text(admin, text, status);

    if (script != NULL && hf__reply_is_noscript(reply)) {
        freeReplyObject(reply);
        hf__resp_eval(&eval, text, script);
        reply = send_text(admin, &eval, status);
    }
    hf__buffer_finish(text);
    hf__buffer_finish(&eval);
    return reply;
}

redisReply *hf__admin_call(const hf__admin *admin, const hf__script *script, hf__buffer *text, int *status)
{
    return hf__admin_fail_on_error(admin, hf__admin_call_raw(admin, script, text, status), status);
}

redisReply *hf__admin_fail_on_error(const hf__admin *admin, redisReply *reply, int *status)
{
    if (reply != NULL && reply->type == REDIS_REPLY_ERROR) {
        *status = hf__reply_error(admin->node->mux, reply, &admin->request->err);
        if (admin->redirect != NULL)
            *admin->redirect = hf__redirect_read(reply);
        freeReplyObject(reply);
        reply = NULL;
    }
    return reply;
}

redisReply *hf__admin_command(const hf__admin *admin, const char *const words[], int *status)
{
    hf__buffer text = {.bytes = NULL};

    hf__resp_command(&text, words);
    return hf__admin_call_raw(admin, NULL, &text, status);
}

void hf__admin_report_refusal(const hf__admin *admin, hf__findings *findings, int severity, const char *topic,
                              const redisReply *reply)
{
    hf_error err;

    if (reply->type == REDIS_REPLY_ERROR)
        hf__reply_error(admin->node->mux, reply, &err);
    else
        hf__reply_unexpected(admin->node->mux, &err);
    hf__report(findings, severity, topic, "%.240s%s", err.text,
               severity == HF_DANGER ? "; mend this on the server, as docs/stores/redis.md says" : "");
}
