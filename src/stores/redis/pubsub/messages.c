/* SPDX-License-Identifier: MIT */
/* Pub/sub commands and replies. See messages.h. */
#include "stores/redis/pubsub/messages.h"

#include <stdlib.h>
#include <string.h>

#include "stores/redis/protocol/reply.h"
#include "stores/redis/protocol/resp.h"

#define INITIAL_CAPACITY 16

bool hf__pending_queue_reserve(hf__pending_queue *queue)
{
    size_t                 capacity = queue->capacity > 0 ? queue->capacity * 2 : INITIAL_CAPACITY;
    hf__pending_subscribe *ring;

    if (queue->count < queue->capacity)
        return true;
    ring = calloc(capacity, sizeof *ring);
    if (ring == NULL)
        return false;
    for (size_t i = 0; i < queue->count; i++)
        ring[i] = queue->ring[(queue->first + i) % queue->capacity];
    free(queue->ring);
    queue->ring = ring;
    queue->first = 0;
    queue->capacity = capacity;
    return true;
}

void hf__pending_queue_add(hf__pending_queue *queue, const hf__pending_subscribe *pending)
{
    queue->ring[(queue->first + queue->count++) % queue->capacity] = *pending;
}

const hf__pending_subscribe *hf__pending_queue_oldest(const hf__pending_queue *queue)
{
    return queue->count > 0 ? &queue->ring[queue->first] : NULL;
}

bool hf__pending_queue_take(hf__pending_queue *queue, hf__pending_subscribe *oldest)
{
    if (queue->count == 0)
        return false;
    *oldest = queue->ring[queue->first];
    queue->first = (queue->first + 1) % queue->capacity;
    queue->count--;
    return true;
}

void hf__pending_queue_clear(hf__pending_queue *queue)
{
    queue->first = queue->count = 0;
}

void hf__pending_queue_finish(hf__pending_queue *queue)
{
    free(queue->ring);
    memset(queue, 0, sizeof *queue);
}

void hf__pending_subscribe_write(const hf__pending_subscribe *pending, hf__buffer *text)
{
    const char *plain = pending->subscribe ? "SUBSCRIBE" : "UNSUBSCRIBE";
    const char *sharded = pending->subscribe ? "SSUBSCRIBE" : "SUNSUBSCRIBE";

    if (pending->sub == NULL) {
        hf__resp_command(text, HF__WORDS("PING"));
        return;
    }
    hf__resp_begin(text, 2);
    hf__resp_text(text, pending->sharded ? sharded : plain);
    hf__resp_bytes(text, pending->sub->text, pending->sub->len);
}

static bool equals(const redisReply *reply, const char *word)
{
    return hf__reply_is_text(reply) && (size_t)reply->len == strlen(word) &&
           memcmp(reply->str, word, strlen(word)) == 0;
}

/* Parses ["subscribe", channel, count], ["message", channel, payload] or ["pong", ""]. Sharded forms start with "s". */
static hf__message read_array(const redisReply *reply)
{
    hf__message        message = {0};
    const redisReply **parts = (const redisReply **)reply->element;

    if (reply->elements < 2 || !hf__reply_is_text(parts[1]))
        return message;
    message.channel = parts[1]->str;
    message.channel_len = (size_t)parts[1]->len;
    message.sharded = equals(parts[0], "ssubscribe") || equals(parts[0], "sunsubscribe");
    message.subscribe = equals(parts[0], "subscribe") || equals(parts[0], "ssubscribe");
    message.pong = equals(parts[0], "pong");
    if (message.subscribe || message.pong || message.sharded || equals(parts[0], "unsubscribe"))
        message.type = HF__MESSAGE_ACK;
    if (reply->elements == 3 && (equals(parts[0], "message") || equals(parts[0], "smessage")) &&
        hf__reply_is_text(parts[2])) {
        message.type = HF__MESSAGE_PUBLISHED;
        message.text = parts[2]->str;
        message.len = (size_t)parts[2]->len;
    }
    return message;
}

/* Without any subscription, the reply to PING is a status. */
hf__message hf__message_read(const redisReply *reply)
{
    hf__message message = {0};

    if (reply->type == REDIS_REPLY_ARRAY)
        return read_array(reply);
    if (reply->type == REDIS_REPLY_ERROR)
        message = (hf__message){.type = HF__MESSAGE_ERROR, .text = reply->str, .len = (size_t)reply->len};
    if (equals(reply, "PONG"))
        message = (hf__message){.type = HF__MESSAGE_ACK, .pong = true};
    return message;
}

bool hf__message_matches(const hf__message *message, const hf__pending_subscribe *pending)
{
    const hf__subscription *sub = pending->sub;

    if (sub == NULL || message->pong)
        return sub == NULL && message->pong;
    return message->subscribe == pending->subscribe && message->sharded == pending->sharded &&
           message->channel_len == sub->len && memcmp(message->channel, sub->text, sub->len) == 0;
}
