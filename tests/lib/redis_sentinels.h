/* SPDX-License-Identifier: MIT */
/*
 * A private Redis master with replicas and Sentinels, on loopback ports and with short timeouts. When
 * redis_sentinels_start() returns, all replicas are in sync and every Sentinel knows all the servers.
 *
 * redis_server.h stops, continues and kills single servers. The servers die with the thread that started them.
 */
#ifndef HF_TESTS_REDIS_SENTINELS_H
#define HF_TESTS_REDIS_SENTINELS_H

#include "lib/redis_server.h"

#define REDIS_SENTINELS_NAME "holdfast" /* the master's name in the Sentinels */
#define REDIS_SENTINELS_DATA_MAX 5
#define REDIS_SENTINELS_MAX 5

typedef struct redis_sentinels redis_sentinels;

typedef struct redis_sentinels_setup {
    int                data;                /* servers that hold data, the first of them as master; 0: three */
    int                sentinels;           /* 0: three */
    const char        *password;            /* of the data servers; NULL: none */
    const char        *sentinel_password;   /* of the Sentinels; NULL: none */
    int                down_after_ms;       /* silent for so long: down; 0: 600 */
    int                failover_timeout_ms; /* 0: 3000 */
    const char *const *args;                /* more arguments of the data servers, ended by NULL */
    bool               tls;                 /* data servers have a port with TLS, too; certificates are in `args` */
    /* The Sentinels announce themselves and poll the servers several times a second, instead of every 2 and 10 s.
     * They then demote an old master within a few seconds instead of 20. */
    bool               fast_periods;
} redis_sentinels_setup;

redis_sentinels *redis_sentinels_start(const redis_sentinels_setup *setup); /* NULL: the defaults */
void             redis_sentinels_end(redis_sentinels *s);                   /* NULL is allowed */

redis_server *redis_sentinels_data(const redis_sentinels *s, int i); /* 0 is the first master */
redis_server *redis_sentinels_of(const redis_sentinels *s, int i);   /* a Sentinel */
const char   *redis_sentinels_hosts(const redis_sentinels *s);       /* of the Sentinels: "127.0.0.1:1,127.0.0.1:2" */

/* Which data server the Sentinels that answer name as master; -1: they do not agree, or none answers. */
int redis_sentinels_master(redis_sentinels *s);

/* Waits until a server other than `old` is the master, for the Sentinels and by its own role. Returns its index, or
 * -1 after wait_ms. */
int redis_sentinels_await(redis_sentinels *s, int old, int64_t wait_ms);

/* Starts a manual failover. False: the Sentinel refused. */
bool redis_sentinels_failover(redis_sentinels *s);

/* Waits until every data server runs and follows the master, and all Sentinels see it so; false after wait_ms. */
bool redis_sentinels_settle(redis_sentinels *s, int64_t wait_ms);

/* Continues stopped servers, restarts dead ones, points all replicas at the master, and waits until they have
 * settled. */
bool redis_sentinels_repair(redis_sentinels *s, int64_t wait_ms);

#endif
