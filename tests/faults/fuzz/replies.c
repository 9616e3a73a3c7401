/* SPDX-License-Identifier: MIT */
/*
 * Feeds arbitrary bytes, in chunks, to the reader, the handshake and the cluster parsers. The result must be a reply
 * within the reader's limits, or an error that ends the connection.
 *
 * The first input byte sets the chunk size.
 */
#include "stores/redis/protocol/reader.h"

#include <string.h>

#include "faults/fuzz/fuzz.h"
#include "stores/redis/net/handshake.h"
#include "stores/redis/routing/slots.h"

typedef struct sum {
    size_t bytes, elements;
} sum;

static void add_up(const redisReply *reply, sum *all, int depth)
{
    NEED(reply != NULL && depth < 10);
    switch (reply->type) {
    case REDIS_REPLY_ARRAY:
        all->elements += reply->elements;
        for (size_t i = 0; i < reply->elements; i++)
            add_up(reply->element[i], all, depth + 1);
        break;
    case REDIS_REPLY_STRING:
    case REDIS_REPLY_STATUS:
    case REDIS_REPLY_ERROR:
        NEED(reply->str != NULL && reply->str[reply->len] == '\0');
        all->bytes += reply->len;
        break;
    default: /* a number or nothing; hiredis 1.x also reads the doubles and booleans of RESP3 */
        NEED(reply->elements == 0 && reply->len < 400);
    }
}

/* A complete reply is within the limits, and resets the reader's counters. */
static void check_reply(const hf__reader *reader, const redisReply *reply)
{
    sum all = {0, 0};

    add_up(reply, &all, 0);
    NEED(all.bytes <= HF__READER_BYTES && all.elements <= HF__READER_ELEMENTS);
    NEED(reader->bytes == 0 && reader->elements == 0);
}

static void feed_handshake(hf__handshake *handshake, const hf__redis_config *config, const redisReply *reply,
                           bool *refused)
{
    hf_error err = {0};

    if (*refused || hf__handshake_is_done(handshake))
        return;
    if (hf__handshake_on_reply(handshake, config, reply, "server:1", &err) == HF_OK)
        return;
    NEED(err.status < 0 && err.text[0] != '\0' && memchr(err.text, '\0', sizeof err.text) != NULL);
    for (const char *p = err.text; *p != '\0'; p++)
        NEED(*p >= ' ' && *p < 0x7f);
    NEED(reply->type != REDIS_REPLY_ERROR || strstr(err.text, "s3cret") == NULL);
    *refused = true;
}

static void check_info(const hf__server_info *info)
{
    NEED(memchr(info->run_id, '\0', sizeof info->run_id) != NULL);
    NEED(memchr(info->version, '\0', sizeof info->version) != NULL);
    NEED(memchr(info->valkey, '\0', sizeof info->valkey) != NULL);
}

/* Parses the reply as a topology and as a redirection. */
static void check_cluster(const redisReply *reply)
{
    hf__redirect redirect = hf__redirect_read(reply);
    hf__slots    topology;

    NEED(redirect.slot >= 0 && redirect.slot < HF__SLOTS);
    NEED(memchr(redirect.host, '\0', sizeof redirect.host) && memchr(redirect.port, '\0', sizeof redirect.port));
    if (!hf__slots_read(&topology, reply, "asked"))
        return;
    NEED(topology.masters <= topology.count);
    for (int slot = 0; slot < HF__SLOTS; slot++)
        NEED(topology.master[slot] <= topology.masters);
    hf__slots_finish(&topology);
}

/* Returns false after a protocol error. */
static bool drain(hf__reader *reader, hf__handshake *handshake, const hf__redis_config *config, bool *refused)
{
    redisReply *reply;
    const char *reason = NULL;

    for (;;) {
        if (!hf__reader_next(reader, &reply, &reason)) {
            NEED(reason != NULL && reason[0] != '\0' && reply == NULL);
            return false;
        }
        if (reply == NULL)
            return true;
        check_reply(reader, reply);
        check_cluster(reply);
        feed_handshake(handshake, config, reply, refused);
        freeReplyObject(reply);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char             password[] = "s3cret", name[] = "fuzz";
    hf__redis_config config = {.login.password = password, .client_name = name, .db = 1};
    hf__server_info  info;
    hf__handshake    handshake;
    hf__reader       reader;
    bool             refused = false;
    size_t           len, piece = size > 0 ? 1 + data[0] % 64 : 1;
    char            *text = hf__handshake_begin(&handshake, &config, &info, &len);

    NEED(text != NULL && hf__reader_init(&reader));
    free(text);
    for (size_t at = 1; at < size; at += piece) {
        size_t some = size - at < piece ? size - at : piece;
        if (!hf__reader_feed(&reader, data + at, some) || !drain(&reader, &handshake, &config, &refused))
            break;
    }
    hf__handshake_finish(&handshake);
    check_info(&info);
    hf__reader_finish(&reader);
    return 0;
}
