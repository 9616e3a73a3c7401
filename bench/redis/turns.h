/* SPDX-License-Identifier: MIT */
/*
 * A contention workload: threads in several processes take turns on one lock. They record each release time and
 * hand-over latency in shared memory, which the lock under test protects.
 */
#ifndef HF_BENCH_REDIS_TURNS_H
#define HF_BENCH_REDIS_TURNS_H

#include "redis.h"

typedef struct turns_setup {
    int  processes, threads;
    int  wanted;   /* number of hand-overs to sample */
    int  hold_us;  /* how long a worker holds the lock */
    int  pause_us; /* pause after each release */
    bool fair;
    bool bare; /* use hiredis directly: SUBSCRIBE on one connection, the two EVALSHAs on another */
} turns_setup;

typedef struct turns_result {
    double median_us, p90_us, longest_us; /* from the call of a release until another worker acquires */
    double commands;                      /* server commands per acquire */
    double script_us;                     /* the server's time in scripts per acquire */
} turns_result;

turns_result turns_run(redis_server *server, const turns_setup *setup);

#endif
