/* SPDX-License-Identifier: MIT */
/* The Redis benchmarks, and the bare hiredis client that is their baseline. */
#ifndef HF_BENCH_REDIS_H
#define HF_BENCH_REDIS_H

#include <hiredis/hiredis.h>

#include "bench.h"
#include "lib/redis_server.h"

bench_fn bench_redis_pair;    /* uncontended acquire + release against a bare hiredis loop */
bench_fn bench_redis_threads; /* 16 threads of one client against 16 bare connections */
bench_fn bench_redis_handoff; /* hand-over between two processes against a bare client */
bench_fn bench_redis_herd;    /* requests for each hand-over, with many waiters */
bench_fn bench_redis_server;  /* the server's time for each kind of operation */
bench_fn bench_redis_idle;    /* the server load of idle waiters */
bench_fn bench_redis_redlock; /* Redlock on five servers against one server and five in sequence */

/* A command of Holdfast's, captured with MONITOR. A bare client can replay it any number of times. */
typedef struct bare_command {
    int          argc;
    const char **argv;
    size_t      *lens;
} bare_command;

typedef struct bare_pair {
    bare_command acquire, release;
} bare_pair;

bare_pair bare_capture(redis_server *server, const char *name);
void      bare_free(bare_pair *pair);

redisContext *bare_connect(redis_server *server);

/* Sends the command and returns its reply. Exits on an error reply. */
redisReply *bare_send(redisContext *context, const bare_command *command);

/* Returns true if this reply to bare_pair.acquire is a grant. */
bool bare_granted(const redisReply *reply);

/* Acquires and releases `count` times. Returns pairs per second. */
double bare_loop(redisContext *context, const bare_pair *pair, int count);

/* Returns the server's time in EVALSHA since redis_reset_stats(). */
double script_time_us(redis_server *server);

/* Opens a Holdfast client on this server. */
hf_client *redis_client(redis_server *server);

#endif
