/* SPDX-License-Identifier: MIT */
/*
 * Captures Holdfast's commands with MONITOR, so that a bare blocking hiredis client can replay them. Both sides of a
 * comparison then cost the server the same, and only the client's work differs.
 */
#include <hiredis/sds.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "redis.h"

#define HOUR_US 3600000000LL
#define SKIPPED 2 /* the first pair loads the scripts and sends the client info */

static void fail(const char *what)
{
    fprintf(stderr, "bench redis: %s\n", what);
    exit(1);
}

redisContext *bare_connect(redis_server *server)
{
    redisContext *context = redisConnect("127.0.0.1", redis_port(server));

    if (context == NULL || context->err)
        fail(context != NULL ? context->errstr : "out of memory");
    return context;
}

hf_client *redis_client(redis_server *server)
{
    hf_client *client;
    hf_error   err;

    bench_must(hf_open(&client, redis_url(server), NULL, &err), &err, "open");
    return client;
}

double script_time_us(redis_server *server)
{
    const char *line = strstr(redis_text(server, "INFO commandstats"), "cmdstat_evalsha:");
    double      us = 0;

    if (line == NULL || sscanf(line, "cmdstat_evalsha:calls=%*d,usec=%lf", &us) != 1)
        fail("the server reports no EVALSHA");
    return us;
}

redisReply *bare_send(redisContext *context, const bare_command *command)
{
    redisReply *reply = redisCommandArgv(context, command->argc, command->argv, command->lens);

    if (reply == NULL || reply->type == REDIS_REPLY_ERROR)
        fail(reply != NULL ? reply->str : context->errstr);
    return reply;
}

bool bare_granted(const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_STRING) /* the fence of a new grant */
        return true;
    return reply->type == REDIS_REPLY_ARRAY && reply->elements > 0 && reply->element[0]->integer == 1;
}

double bare_loop(redisContext *context, const bare_pair *pair, int count)
{
    int64_t from_us = bench_now_us();

    for (int i = 0; i < count; i++) {
        redisReply *reply = bare_send(context, &pair->acquire);
        if (!bare_granted(reply))
            fail("the bare client's acquire was refused");
        freeReplyObject(reply);
        freeReplyObject(bare_send(context, &pair->release));
    }
    return count * 1e6 / (double)(bench_now_us() - from_us);
}

/* An attempt carries a deadline in server microseconds. Moves it an hour ahead, so that the replays are accepted. */
static void extend_deadline(bare_command *command)
{
    for (int i = 3; i < command->argc; i++) {
        char     *end;
        long long value = strtoll(command->argv[i], &end, 10);
        if (*end != '\0' || value < 1000000000000000LL)
            continue;
        char *later = malloc(32);
        command->lens[i] = (size_t)snprintf(later, 32, "%lld", value + HOUR_US);
        free((char *)command->argv[i]);
        command->argv[i] = later;
    }
}

/* Parses a MONITOR line: `1700000000.123456 [0 127.0.0.1:4711] "evalsha" "..." ...`. Returns false for other
 * commands. */
static bool parse_monitor_line(const char *line, bare_command *command)
{
    const char *rest = strchr(line, ']');
    sds        *words;
    int         count = 0;

    if (rest == NULL || strstr(line, " lua] ") != NULL)
        return false;
    words = sdssplitargs(rest + 1, &count);
    if (words == NULL || count < 3 || strcasecmp(words[0], "EVALSHA") != 0) {
        if (words != NULL)
            sdsfreesplitres(words, count);
        return false;
    }
    command->argc = count;
    command->argv = calloc((size_t)count, sizeof *command->argv);
    command->lens = calloc((size_t)count, sizeof *command->lens);
    for (int i = 0; i < count; i++) {
        command->lens[i] = sdslen(words[i]);
        char *copy = calloc(1, command->lens[i] + 1);
        memcpy(copy, words[i], command->lens[i]);
        command->argv[i] = copy;
    }
    sdsfreesplitres(words, count);
    return true;
}

static void next_evalsha(redisContext *monitor, bare_command *command)
{
    for (;;) {
        redisReply *reply;
        if (redisGetReply(monitor, (void **)&reply) != REDIS_OK)
            fail(monitor->errstr);
        bool taken = reply->type == REDIS_REPLY_STATUS && parse_monitor_line(reply->str, command);
        freeReplyObject(reply);
        if (taken)
            return;
    }
}

static void command_free(bare_command *command)
{
    for (int i = 0; i < command->argc; i++)
        free((char *)command->argv[i]);
    free(command->argv);
    free(command->lens);
}

void bare_free(bare_pair *pair)
{
    command_free(&pair->acquire);
    command_free(&pair->release);
}

static void acquire_release(hf_lock *lock)
{
    hf_error err;

    bench_must(hf_acquire(lock, HF_NOWAIT, NULL, &err), &err, "acquire");
    bench_must(hf_release(lock, &err), &err, "release");
}

bare_pair bare_capture(redis_server *server, const char *name)
{
    hf_client    *client = redis_client(server);
    hf_lock      *lock = bench_mutex(client, name, NULL);
    redisContext *monitor = bare_connect(server);
    bare_pair     pair;

    for (int i = 0; i < SKIPPED; i++)
        acquire_release(lock);
    freeReplyObject(redisCommand(monitor, "MONITOR"));
    acquire_release(lock);
    next_evalsha(monitor, &pair.acquire);
    next_evalsha(monitor, &pair.release);
    extend_deadline(&pair.acquire);
    redisFree(monitor);
    hf_free(lock);
    bench_must(hf_close(client, 1000), NULL, "close");
    return pair;
}
