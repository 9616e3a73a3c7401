/* SPDX-License-Identifier: MIT */
/* A thread that checks every 5 ms that each lock key and each reader's key of a Redis server has an expiry. */
#ifndef HF_TESTS_TTL_WATCH_H
#define HF_TESTS_TTL_WATCH_H

#include "lib/redis_server.h"

typedef struct ttl_watch ttl_watch;

ttl_watch *ttl_watch_begin(redis_server *of);
/* Returns how often a key had no expiry. *looks receives the number of checks, and `first` such a key. Both may be
 * NULL. */
int64_t    ttl_watch_end(ttl_watch *w, int64_t *looks, char *first, size_t size);

#endif
