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

bool hf__reply_is_noscript(const redisReply *reply)
{
    return reply != NULL && reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, "NOSCRIPT", 8) == 0;
}
