/* SPDX-License-Identifier: MIT */
/*
 * The functions that create replies check the limits first, and return NULL to reject a reply. Most replies consist
 * of arrays and integers. Those are allocated here with malloc(), because hiredis uses calloc(), which bypasses the
 * allocator's cache of recently freed blocks.
 */
#include "stores/redis/protocol/reader.h"

#include <stdlib.h>
#include <string.h>

static const char too_large[] = "the reply exceeds the size limits, or memory ran out";

/* Allocates a reply and links it into its parent array, if any. */
static redisReply *reply_new(const redisReadTask *task, int type)
{
    redisReply *reply = malloc(sizeof *reply);

    if (reply == NULL)
        return NULL;
    *reply = (redisReply){.type = type};
    if (task->parent != NULL)
        ((redisReply *)task->parent->obj)->element[task->idx] = reply;
    return reply;
}

static void *create_integer(const redisReadTask *task, long long value)
{
    redisReply *reply = reply_new(task, REDIS_REPLY_INTEGER);

    if (reply != NULL)
        reply->integer = value;
    return reply;
}

static void *create_array(const redisReadTask *task, size_t more)
{
    hf__reader *reader = task->privdata;
    redisReply *reply;

    if (more > HF__READER_ELEMENTS - reader->elements || reader->reader->ridx >= HF__READER_DEPTH)
        return NULL;
    reader->elements += more;
    reply = reply_new(task, REDIS_REPLY_ARRAY);
    if (reply == NULL || more == 0)
        return reply;
    reply->element = malloc((more + 1) * sizeof(redisReply *)); /* + 1 keeps the compiler from using calloc() */
    if (reply->element == NULL) {
        if (task->parent != NULL)
            ((redisReply *)task->parent->obj)->element[task->idx] = NULL;
        free(reply);
        return NULL;
    }
    memset(reply->element, 0, more * sizeof(redisReply *));
    reply->elements = more;
    return reply;
}

typedef void *create_int_fn(const redisReadTask *task, int count);

/* hiredis before 1.0 passes the length as an int. */
static void *create_array_of_int(const redisReadTask *task, int count)
{
    return create_array(task, count > 0 ? (size_t)count : 0);
}

/* Selects the signature that this version of hiredis expects. */
#define CREATE_ARRAY_FOR(member) _Generic((member), create_int_fn *: create_array_of_int, default: create_array)

static void *create_string(const redisReadTask *task, char *text, size_t len)
{
    hf__reader *reader = task->privdata;

    if (len > HF__READER_BYTES - reader->bytes)
        return NULL;
    reader->bytes += len;
    return reader->defaults.createString(task, text, len);
}

bool hf__reader_init(hf__reader *reader)
{
    memset(reader, 0, sizeof *reader);
    reader->reader = redisReaderCreate();
    if (reader->reader == NULL)
        return false;
    reader->defaults = reader->functions = *reader->reader->fn;
    reader->functions.createArray = CREATE_ARRAY_FOR(reader->functions.createArray);
    reader->functions.createString = create_string;
    reader->functions.createInteger = create_integer;
    reader->reader->fn = &reader->functions;
    reader->reader->privdata = reader;
    return true;
}

void hf__reader_finish(hf__reader *reader)
{
    if (reader->reader != NULL)
        redisReaderFree(reader->reader);
    reader->reader = NULL;
}

bool hf__reader_feed(hf__reader *reader, const void *bytes, size_t len)
{
    return redisReaderFeed(reader->reader, bytes, len) == REDIS_OK;
}

bool hf__reader_next(hf__reader *reader, redisReply **reply, const char **reason)
{
    void *object = NULL;

    *reply = NULL;
    if (redisReaderGetReply(reader->reader, &object) != REDIS_OK) {
        *reason = reader->reader->err == REDIS_ERR_OOM ? too_large : reader->reader->errstr;
        return false;
    }
    if (object != NULL) {
        reader->bytes = reader->elements = 0;
        *reply = object;
        return true;
    }
    /* A long bulk string stays in hiredis's buffer until it is complete. */
    if (reader->reader->len - reader->reader->pos > HF__READER_BYTES) {
        *reason = too_large;
        return false;
    }
    return true;
}
