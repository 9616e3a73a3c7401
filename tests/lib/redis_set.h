/* SPDX-License-Identifier: MIT */
/*
 * Independent Redis servers, for Redlock. A test may step the clock of each, and restart each with or without its
 * data.
 *
 * redis_server.h stops, continues and kills single servers. The servers die with the thread that started them.
 */
#ifndef HF_TESTS_REDIS_SET_H
#define HF_TESTS_REDIS_SET_H

#include "lib/redis_server.h"

#define REDIS_SET_MAX 9

typedef struct redis_set redis_set;

typedef struct redis_set_setup {
    int                count;           /* 0: five */
    const char *const *args;            /* of each server, ended by NULL */
    bool               keeps;           /* each has an append-only file, so that a kill loses nothing */
    const char        *clock;           /* path of the module made from lib/skew.c; NULL: clocks cannot be stepped */
    const char *const *hosts;           /* address of each; NULL: 127.0.0.1 */
    const int         *netns;           /* network namespace of each; NULL: ours */
    const char        *user, *password; /* for the control connections */
} redis_set_setup;

redis_set *redis_set_start(const redis_set_setup *setup); /* NULL: the defaults */
void       redis_set_end(redis_set *set);                 /* NULL is allowed */

int           redis_set_count(const redis_set *set);
redis_server *redis_set_of(const redis_set *set, int i);
const char   *redis_set_hosts(const redis_set *set); /* "127.0.0.1:7001,127.0.0.1:7002,..." */

/* Restarts a server on the same port, with or without its persisted data, and waits until it replies. */
void redis_set_restart(redis_set *set, int i, bool with_data);

/* Sets the offset of a server's wall clock. */
void    redis_set_step(redis_set *set, int i, int64_t offset_us);
int64_t redis_set_offset(const redis_set *set, int i);

#endif
