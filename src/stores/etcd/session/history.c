/* SPDX-License-Identifier: MIT */
/* See history.h. */
#include "stores/etcd/session/history.h"

#include "base/time/clock.h"

enum { REQUEST_CREATE = 1, CREATE_KEY = 1, CREATE_END = 2, CREATE_FROM = 3, CREATE_FILTERS = 5, FILTER_NO_DELETE = 1 };
enum { REPLY_CANCELED = 4, REPLY_EVENTS = 11, EVENT_KV = 2 };

static bool all_new_at(hf__etcd_op *op, const char *guards, int64_t revision)
{
    hf__etcd_kv kv;

    hf__etcd_get_range(&op->call.request, HF__THEN, &(hf__etcd_range){.prefix = guards, .revision = revision});
    if (hf__etcd_commit(op) != HF_OK)
        return false;
    for (hf__bytes range = hf__etcd_next_range(&op->call.reply); hf__etcd_range_next(&range, &kv);)
        if (kv.value.len == 0)
            return false;
    return true;
}

/* A watch does not tell when it has reached the present, so this guard of no client ends the replay. */
static bool write_last_guard(hf__etcd_op *op, int64_t lease, int64_t *revision)
{
    hf__etcd_key key;

    hf__etcd_put_guard(&op->call.request, hf__etcd_guard_key(&key, op->etcd->config.folder, &(hf_id){{0}}), lease);
    if (hf__etcd_commit(op) != HF_OK)
        return false;
    *revision = hf__etcd_revision(op->call.reply);
    return true;
}

static bool all_new_until(hf__etcd_call *call, hf__grpc_stream *watch, int64_t last)
{
    while (hf__grpc_receive(watch, &call->reply_buffer, call->deadline_us) == HF__GRPC_OK) {
        hf__bytes reply = {call->reply_buffer.bytes, call->reply_buffer.len}, event;

        if (hf__pb_int(reply, REPLY_CANCELED) != 0)
            return false;
        while (hf__pb_next(&reply, REPLY_EVENTS, &event)) {
            hf__etcd_kv kv = hf__etcd_kv_read(hf__pb_bytes(event, EVENT_KV));
            if (kv.value.len == 0)
                return false;
            if (kv.modified >= last)
                return true;
        }
    }
    return false;
}

static bool all_new_during(hf__etcd_op *op, const char *guards, hf__etcd_span span)
{
    hf__buffer     *request = &op->call.request;
    hf__grpc_stream watch;
    bool            all_new;

    if (!hf__etcd_channel_start(&op->etcd->channel, &watch, HF__ETCD_METHOD("Watch/Watch"), false))
        return false;
    hf__pb_add_bytes(request, CREATE_KEY, hf__bytes_of(guards));
    hf__etcd_add_prefix_end(request, CREATE_END, guards);
    hf__pb_add_int(request, CREATE_FROM, span.first);
    hf__pb_add_int(request, CREATE_FILTERS, FILTER_NO_DELETE);
    hf__pb_wrap(request, REQUEST_CREATE, 0);
    hf__grpc_send(&watch, request);
    all_new = all_new_until(&op->call, &watch, span.last);
    hf__grpc_end(&watch);
    return all_new;
}

/* The operation keeps half of its time for its own calls. */
static bool all_new_since(hf__etcd_op *op, int64_t revision, int64_t lease)
{
    int64_t       now_us = hf__now_us();
    hf_error      err;
    hf__etcd_op   search = hf__etcd_op_make(op->etcd, now_us + (op->call.deadline_us - now_us) / 2, &err);
    hf__etcd_span span = {.first = revision};
    hf__etcd_key  key;
    const char   *guards = hf__etcd_guard_key(&key, op->etcd->config.folder, NULL);
    bool          all_new;

    all_new = all_new_at(&search, guards, revision) && write_last_guard(&search, lease, &span.last) &&
              all_new_during(&search, guards, span);
    hf__etcd_op_finish(&search);
    if (all_new)
        op->all_new = span;
    return all_new;
}

bool hf__etcd_old_client_may_hold(hf__etcd_op *op, const hf__etcd_entry *token)
{
    int64_t written = token->value.token_at != 0 ? token->value.token_at : token->modified;

    if (op->all_new.first <= written && token->modified <= op->all_new.last)
        return false;
    if (written <= atomic_load(&op->etcd->unproven))
        return true;
    if (all_new_since(op, written, token->lease))
        return false;
    atomic_store(&op->etcd->unproven, written);
    return true;
}
