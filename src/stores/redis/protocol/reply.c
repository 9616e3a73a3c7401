/* SPDX-License-Identifier: MIT */
/* Reads values out of replies. See reply.h. */
#include "stores/redis/protocol/reply.h"

#include <stdlib.h>
#include <string.h>

#include "stores/redis/protocol/layout.h"

/* Copies one line, truncated to `size` with its NUL, and advances *text past it. */
static void take_line(const char **text, const char *end, char *out, size_t size)
{
    const char *line = *text;
    const char *stop = line < end ? memchr(line, '\n', (size_t)(end - line)) : NULL;
    size_t      len = (size_t)((stop != NULL ? stop : end) - line);

    *text = stop != NULL ? stop + 1 : end;
    if (len >= size)
        len = size - 1;
    memcpy(out, line, len);
    out[len] = '\0';
}

void hf__reply_holder(hf_holder *holder, const char *text, size_t len)
{
    const char *end = text + len;
    char        pid[24];

    take_line(&text, end, holder->host, sizeof holder->host);
    take_line(&text, end, pid, sizeof pid);
    take_line(&text, end, holder->program, sizeof holder->program);
    take_line(&text, end, holder->note, sizeof holder->note);
    holder->pid = strtoll(pid, NULL, 10);
}

void hf__reply_note(hf_holder *holder, const char *text, size_t len)
{
    if (len > 0 && text[0] == HF__NOTE_CLIENT_INFO) {
        hf__reply_holder(holder, text + 1, len - 1);
        return;
    }
    if (len == 0)
        return;
    len = len < sizeof holder->note ? len : sizeof holder->note - 1;
    memcpy(holder->note, text, len);
    holder->note[len] = '\0';
}

bool hf__reply_note_is_detached(const char *text, size_t len)
{
    enum { CLIENT_INFO_LINES = 4 };
    const char *end = text + len;
    char        line[sizeof HF__NOTE_DETACHED + 1];

    if (len == 0 || text[0] != HF__NOTE_CLIENT_INFO)
        return false;
    for (int i = 0; i <= CLIENT_INFO_LINES; i++)
        take_line(&text, end, line, sizeof line);
    return strcmp(line, HF__NOTE_DETACHED) == 0;
}

bool hf__reply_mark(hf_mark *mark, const redisReply *reply)
{
    enum { DONE, TRIES, FENCE, SINCE, LEFT, RESULT_LEN, INFO, FIELDS };
    int64_t result_len, left_ms;

    if (reply->type != REDIS_REPLY_ARRAY || reply->elements < FIELDS ||
        reply->element[INFO]->type != REDIS_REPLY_STRING)
        return false;
    result_len = hf__reply_number(reply->element[RESULT_LEN], -1);
    left_ms = hf__reply_number(reply->element[LEFT], -1);
    mark->done = hf__reply_number(reply->element[DONE], 0) == 1;
    mark->tries = hf__reply_number(reply->element[TRIES], 0);
    mark->fence = hf__reply_number(reply->element[FENCE], 0);
    mark->result_len = (size_t)result_len;
    hf__reply_holder(&mark->holder, reply->element[INFO]->str, reply->element[INFO]->len);
    mark->holder.since_ms = hf__reply_number(reply->element[SINCE], 0);
    mark->holder.left_ms = left_ms >= 0 ? left_ms : HF_LEASE_MAX_MS;
    return result_len >= 0 && result_len <= HF_RESULT_MAX;
}

bool hf__reply_digest(unsigned char digest[HF_DIGEST_SIZE], const redisReply *reply)
{
    if (reply->type != REDIS_REPLY_STRING || strspn(reply->str, "0123456789abcdef") != 2 * HF_DIGEST_SIZE)
        return false;
    for (size_t i = 0; i < HF_DIGEST_SIZE; i++) {
        char pair[] = {reply->str[2 * i], reply->str[2 * i + 1], '\0'};
        digest[i] = (unsigned char)strtoul(pair, NULL, 16);
    }
    return true;
}

int64_t hf__reply_number(const redisReply *reply, int64_t none)
{
    char     *end;
    long long number;

    if (reply->type == REDIS_REPLY_INTEGER)
        return reply->integer;
    if (reply->type != REDIS_REPLY_STRING || reply->len == 0)
        return none;
    number = strtoll(reply->str, &end, 10);
    return *end == '\0' ? number : none;
}

static bool is_error(const redisReply *reply, const char *start)
{
    return reply != NULL && reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, start, strlen(start)) == 0;
}

bool hf__reply_is_noscript(const redisReply *reply)
{
    if (is_error(reply, "ERR unknown command") || is_error(reply, "NOPERM"))
        return strcasestr(reply->str, "EVALSHA") != NULL;
    return is_error(reply, "NOSCRIPT");
}

bool hf__reply_finds_replicas(const redisReply *reply)
{
    return is_error(reply, "REPLICAS connected");
}

bool hf__reply_cannot_see_replicas(const redisReply *reply)
{
    return is_error(reply, "REPLICAS hidden");
}

bool hf__reply_is_text(const redisReply *reply)
{
    return reply != NULL && (reply->type == REDIS_REPLY_STRING || reply->type == REDIS_REPLY_STATUS);
}

const redisReply *hf__reply_field(const redisReply *reply, const char *name)
{
    for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i + 1 < reply->elements; i += 2)
        if (hf__reply_is_text(reply->element[i]) && strcmp(reply->element[i]->str, name) == 0)
            return reply->element[i + 1];
    return NULL;
}
