/* SPDX-License-Identifier: MIT */
/*
 * A typical hand-written lock on hiredis: SET NX PX with a token, a compare-and-delete script, one connection per
 * thread, and a retry every 25 to 75 ms. It does not renew.
 */
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent.h"

#define SCRIPT "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) end return 0"

struct owner {
    char     name[544], token[64];
    unsigned seed;
};

static char host[128];
static int  port;
static char digest[64];

static _Thread_local redisContext *connection;

static redisReply *must(redisReply *reply, const char *what)
{
    if (reply == NULL || reply->type == REDIS_REPLY_ERROR)
        agent_fail(what, reply != NULL ? reply->str : "no answer");
    return reply;
}

static redisContext *redis(void)
{
    if (connection == NULL) {
        connection = redisConnect(host, port);
        if (connection == NULL || connection->err != 0)
            agent_fail("connect", host);
    }
    return connection;
}

static const char *version(void)
{
    static char text[32];

    snprintf(text, sizeof text, "%d.%d.%d", HIREDIS_MAJOR, HIREDIS_MINOR, HIREDIS_PATCH);
    return text;
}

static void open_client(const char *url)
{
    redisReply *reply;

    if (sscanf(url, "redis://%127[^:]:%d", host, &port) != 2)
        agent_fail("URL", url);
    reply = must(redisCommand(redis(), "SCRIPT LOAD %s", SCRIPT), "SCRIPT LOAD");
    snprintf(digest, sizeof digest, "%s", reply->str);
    freeReplyObject(reply);
}

static owner *owner_new(const char *name)
{
    static _Atomic unsigned count;
    owner                  *o = calloc(1, sizeof *o);

    o->seed = (unsigned)getpid() * 1000 + ++count;
    snprintf(o->name, sizeof o->name, "%s", name);
    snprintf(o->token, sizeof o->token, "%d-%u", (int)getpid(), o->seed);
    return o;
}

static void acquire(owner *o)
{
    for (;;) {
        redisReply *reply = must(redisCommand(redis(), "SET %s %s NX PX 30000", o->name, o->token), "SET");
        bool        ours = reply->type == REDIS_REPLY_STATUS;
        freeReplyObject(reply);
        if (ours)
            return;
        usleep(25000 + (useconds_t)rand_r(&o->seed) % 50000);
    }
}

static void release(owner *o)
{
    freeReplyObject(must(redisCommand(redis(), "EVALSHA %s 1 %s %s", digest, o->name, o->token), "EVALSHA"));
}

static void owner_free(owner *o)
{
    free(o);
}

const library agent_library = {version, open_client, owner_new, acquire, release, owner_free, false};
