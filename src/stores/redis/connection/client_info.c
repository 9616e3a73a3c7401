/* SPDX-License-Identifier: MIT */
/* The key that describes a client. See client_info.h. */
#include "stores/redis/connection/client_info.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/time/clock.h"
#include "stores/redis/protocol/resp.h"

#define TTL_MS 90000
#define REFRESH_MS (TTL_MS / 3)
#define RETRY_MS 10000

/* After a failure, other clients only see fewer details until the retry. */
static void write_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    hf__client_info *info = command->owner;

    (void)err;
    if (reply == NULL || reply->type == REDIS_REPLY_ERROR)
        atomic_store(&info->due_us, hf__after_ms(hf__now_us(), RETRY_MS));
    if (reply != NULL)
        freeReplyObject(reply);
    atomic_store(&info->in_flight, false);
}

/* Cuts the text at a line break, which would shift the following fields. */
static void add_line(hf__buffer *text, const char *line, bool last)
{
    size_t len = line != NULL ? strcspn(line, "\r\n") : 0;

    if (len > 0)
        hf__buffer_add(text, line, len);
    if (!last)
        hf__buffer_add(text, "\n", 1);
}

void hf__client_info_finish(hf__client_info *info)
{
    hf__buffer_finish(&info->text);
    hf__buffer_finish(&info->value);
}

bool hf__client_info_init(hf__client_info *info, const hf_store_env *env)
{
    hf__buffer key = {.bytes = NULL}, value = {.bytes = NULL};
    char       pid[24];
    bool       ok;

    hf__layout_uuid(&env->client, info->uuid);
    snprintf(pid, sizeof pid, "%" PRId64, env->pid);
    hf__buffer_add(&key, HF__CLIENT_PREFIX, strlen(HF__CLIENT_PREFIX));
    hf__buffer_add(&key, info->uuid, strlen(info->uuid));
    add_line(&value, env->host, false);
    add_line(&value, pid, false);
    add_line(&value, env->program, false);
    add_line(&value, env->note, true);
    hf__resp_begin(&info->text, 5);
    hf__resp_text(&info->text, "SET");
    hf__resp_bytes(&info->text, key.bytes, key.len);
    hf__resp_bytes(&info->text, value.bytes, value.len);
    hf__resp_text(&info->text, "PX");
    hf__resp_number(&info->text, TTL_MS);
    ok = !key.failed && !value.failed && !info->text.failed;
    hf__buffer_finish(&key);
    info->value = value;
    if (!ok)
        hf__client_info_finish(info);
    return ok;
}

void hf__client_info_invalidate(hf__client_info *info)
{
    atomic_store(&info->due_us, 0);
}

hf__command *hf__client_info_due(hf__client_info *info, int64_t now_us, int64_t deadline_us)
{
    bool expected = false;

    if (now_us < atomic_load_explicit(&info->due_us, memory_order_relaxed) ||
        !atomic_compare_exchange_strong(&info->in_flight, &expected, true))
        return NULL;
    atomic_store(&info->due_us, hf__after_ms(now_us, REFRESH_MS));
    info->command = (hf__command){
        .text = info->text.bytes, .len = info->text.len, .deadline_us = deadline_us, .done = write_done, .owner = info};
    return &info->command;
}

void hf__client_info_write(const hf__client_info *info, hf__buffer *text, const char *prefix, const char *note)
{
    const char *own_note = strrchr(info->value.bytes, '\n') + 1;
    char        storage[sizeof(hf_holder)];
    hf__buffer  all = {.bytes = storage, .capacity = sizeof storage, .borrowed = true};

    hf__buffer_add(&all, prefix, strlen(prefix));
    hf__buffer_add(&all, info->value.bytes, (size_t)(own_note - info->value.bytes));
    add_line(&all, note != NULL ? note : own_note, true);
    hf__resp_bytes(text, all.bytes, all.len);
    text->failed |= all.failed;
    hf__buffer_finish(&all);
}

bool hf__client_info_outlasts(int64_t lease_ms)
{
    return lease_ms <= TTL_MS - REFRESH_MS;
}
