/* SPDX-License-Identifier: MIT */
/* The benchmarks of the Redis store. Each starts its own server. */
#include "redis.h"

const bench_entry bench_table[] = {
    {"pair", bench_redis_pair},       {"threads", bench_redis_threads},
    {"handoff", bench_redis_handoff}, {"herd", bench_redis_herd},
    {"server", bench_redis_server},   {"idle", bench_redis_idle},
    {"redlock", bench_redis_redlock}, {NULL, NULL},
};
