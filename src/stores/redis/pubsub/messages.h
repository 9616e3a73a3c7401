/* SPDX-License-Identifier: MIT */
/*
 * The traffic on the listener's connection. The client sends SUBSCRIBE, UNSUBSCRIBE and PING. The server replies in
 * order, with published messages in between. An error reply names no channel, so each channel gets its own command,
 * and commands are remembered until they are answered. This module does no I/O.
 */
#ifndef HF_REDIS_MESSAGES_H
#define HF_REDIS_MESSAGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>

#include "base/buffer.h"
#include "stores/redis/pubsub/subscriptions.h"

typedef struct hf__pending_subscribe {
    hf__subscription *sub; /* NULL: PING */
    bool              subscribe;
    bool              sharded; /* SSUBSCRIBE or SUNSUBSCRIBE */
    int64_t           sent_us;
} hf__pending_subscribe;

/* A FIFO of commands that await replies. Starts zeroed. */
typedef struct hf__pending_queue {
    hf__pending_subscribe *ring;
    size_t                 first, count, capacity;
} hf__pending_queue;

/* Makes space so that the next add cannot fail. Returns false if out of memory. */
bool                         hf__pending_queue_reserve(hf__pending_queue *queue);
void                         hf__pending_queue_add(hf__pending_queue *queue, const hf__pending_subscribe *pending);
const hf__pending_subscribe *hf__pending_queue_oldest(const hf__pending_queue *queue); /* NULL if empty */
bool                         hf__pending_queue_take(hf__pending_queue *queue, hf__pending_subscribe *oldest);
void                         hf__pending_queue_clear(hf__pending_queue *queue); /* keeps the memory */
void                         hf__pending_queue_finish(hf__pending_queue *queue);

/* Appends the command in RESP. */
void hf__pending_subscribe_write(const hf__pending_subscribe *pending, hf__buffer *text);

enum hf__message_type {
    HF__MESSAGE_INVALID = 0,
    HF__MESSAGE_PUBLISHED,
    HF__MESSAGE_ACK,
    HF__MESSAGE_ERROR, /* `text` is the server's error */
};

/* A parsed reply. Its strings point into the reply. */
typedef struct hf__message {
    int         type;
    bool        subscribe; /* for HF__MESSAGE_ACK */
    bool        sharded;
    bool        pong;
    const char *channel;
    size_t      channel_len;
    const char *text;
    size_t      len;
} hf__message;

hf__message hf__message_read(const redisReply *reply);

/* Whether the message is the reply to `pending`. */
bool hf__message_matches(const hf__message *message, const hf__pending_subscribe *pending);

#endif
