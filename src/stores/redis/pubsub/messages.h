/* SPDX-License-Identifier: MIT */
/*
 * What goes over the news connection: SUBSCRIBE, UNSUBSCRIBE and PING on the one way, and on the other their answers,
 * in the same order, with messages in between. A refusal names no channel, so that what was asked is kept until it is
 * answered, and each channel is asked for by a command of its own. No sockets here.
 */
#ifndef HF_REDIS_MESSAGES_H
#define HF_REDIS_MESSAGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>

#include "stores/redis/protocol/buffer.h"
#include "stores/redis/pubsub/subscriptions.h"

typedef struct hf__pending_subscribe {
    hf__subscription *sub; /* NULL: PING */
    bool              subscribe;
    bool              sharded; /* as a sharded channel */
    int64_t           sent_us;
} hf__pending_subscribe;

/* First in, first out; starts zeroed. */
typedef struct hf__pending_queue {
    hf__pending_subscribe *ring;
    size_t                 first, count, capacity;
} hf__pending_queue;

/* Makes room for one more, so that the next add cannot fail. False: no memory. */
bool                         hf__pending_queue_reserve(hf__pending_queue *queue);
void                         hf__pending_queue_add(hf__pending_queue *queue, const hf__pending_subscribe *pending);
const hf__pending_subscribe *hf__pending_queue_oldest(const hf__pending_queue *queue); /* NULL: all is answered */
bool                         hf__pending_queue_take(hf__pending_queue *queue, hf__pending_subscribe *oldest);
void                         hf__pending_queue_clear(hf__pending_queue *queue); /* keeps its room */
void                         hf__pending_queue_finish(hf__pending_queue *queue);

/* The command in RESP, to be freed; NULL: no memory. */
void hf__pending_subscribe_write(const hf__pending_subscribe *pending, hf__buffer *text);

enum hf__message_type {
    HF__MESSAGE_INVALID = 0,
    HF__MESSAGE_PUBLISHED,
    HF__MESSAGE_ACK,
    HF__MESSAGE_ERROR, /* `text` is the server's */
};

/* What a reply says; points into it. */
typedef struct hf__message {
    int         type;
    bool        subscribe; /* answer */
    bool        sharded;
    bool        pong;
    const char *channel;
    size_t      channel_len;
    const char *text;
    size_t      len;
} hf__message;

hf__message hf__message_read(const redisReply *reply);

/* A whole message at the beginning of what came, known at sight: `head` is what the server writes before its length
 * ("*3", "message", the channel and the "$"). Returns how long it is; points into it. 0: something else, or not all. */
size_t hf__message_parse_fast(hf__message *message, const char *head, size_t head_len, const char *bytes, size_t len);

/* Whether the answer is the one to `asked`. */
bool hf__message_matches(const hf__message *message, const hf__pending_subscribe *pending);

#endif
