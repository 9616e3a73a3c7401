/* SPDX-License-Identifier: MIT */
/*
 * Tests of the public interface, for every store. The cases use only <holdfast.h> and a URL. main.c runs groups of
 * cases on one store, and CMakeLists.txt pairs groups with stores.
 */
#ifndef HF_TESTS_API_SUITE_H
#define HF_TESTS_API_SUITE_H

#include "lib/apitest.h"

typedef struct api_group {
    const char              *name;
    const struct CMUnitTest *tests;
    size_t                   count;
} api_group;

#define API_GROUP(variable, title, list) const api_group variable = {title, list, sizeof(list) / sizeof((list)[0])}

extern const api_group group_input;     /* bad input, options, opening */
extern const api_group group_names;     /* names of locks */
extern const api_group group_basic;     /* one lock, one owner after the other */
extern const api_group group_owners;    /* threads and handles as owners */
extern const api_group group_leases;    /* leases, renewal, bounds */
extern const api_group group_loss;      /* lost grants */
extern const api_group group_callbacks; /* the lost callback */
extern const api_group group_waiting;   /* waits, their cost, and cancelling */
extern const api_group group_queues;    /* order of service */
extern const api_group group_lines;     /* many waiters of one client */
extern const api_group group_soak;      /* many threads, many rounds */
extern const api_group group_rw;        /* readers and writers */
extern const api_group group_permits;   /* semaphores */
extern const api_group group_all;       /* hf_all */
extern const api_group group_sets;      /* hf_all of members that overlap */
extern const api_group group_loop;      /* the non-blocking calls */
extern const api_group group_process;   /* fork, signals, descriptors */
extern const api_group group_children;  /* forked children with clients of their own */
extern const api_group group_operator;  /* list, break, check, stats */

/* A client whose watchdog's lease is short, so that renewals and losses fit in a test. It is renewed each third of it,
 * and that must be answered within the other two: on a busy machine a server of many threads or processes takes its
 * time. */
#define SHORT_WATCHDOG_MS (store_is("memory:") || store_is("sqlite:") || store_is("redis") ? 600 : 1200)
#define SHORT_WATCHDOG HF_CLIENT_OPTIONS(.watchdog_ms = SHORT_WATCHDOG_MS)

#endif
